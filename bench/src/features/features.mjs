// What each feature does through each kind of interface. The functions check their results.
import { equal, ok } from 'node:assert/strict';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { json, text } from 'node:stream/consumers';
import { base64 } from '../sdks/drivers.mjs';

/**
 * @typedef {object} Data
 * @property {string[]} keys those below {@link PREFIX}
 * @property {string} value of {@link KEY}
 * @property {number} watchers
 * @property {string} file has the keys, for an import
 * @property {() => Promise<unknown>} fill writes the keys
 * @typedef {(call: Function, data: Data) => Promise<number | void>} Use May return its own time in milliseconds.
 *
 * @typedef {object} Feature
 * @property {'value' | 'keys' | 'watchers'} size what differs between the two sizes
 * @property {[string, number]} [like] The feature that does the same work, and how often. Default: itself, once.
 * @property {string[]} [without] interfaces
 * @property {Use} [sdk]
 * @property {Use} [rest]
 * @property {Use} [cli]
 * @property {(data: Data) => unknown} [after] is not timed
 */

export const KEY = 'one';
export const PREFIX = 'many:';
export const SMALL_VALUE = 'v'.repeat(32);
const [key, prefix, counter] = [KEY, PREFIX, 'counter'].map(base64);
const BATCH = 1000;
const PAGE = 10_000;

/** @type {(keys: string[], use: (batch: string[]) => Promise<unknown>) => Promise<void>} */
export const inBatches = async (keys, use) => {
  for (let at = 0; at < keys.length; at += BATCH) await use(keys.slice(at, at + BATCH));
};

/** @type {(output: string) => number} */
const linesOf = (output) => output.split('\n').length - 1;

/** @type {(call: Function, operations: object[]) => Promise<void>} */
const restBatch = async (call, operations) =>
  ok((await json(await call('POST', '/kv/', JSON.stringify(operations)))).every(({ status }) => status === 200));

/** @type {(query: string, count: (body: string) => number) => Use} */
const restScan =
  (query, count) =>
  async (call, { keys }) => {
    let found = 0;
    for (let path = `/kv/?prefix=${PREFIX}&limit=${PAGE}${query}`; path !== undefined;) {
      const response = await call('GET', path);
      found += count(await text(response));
      path = /<(.*)>/.exec(response.headers.link ?? '')?.[1];
    }
    equal(found, keys.length);
  };

/** @type {(args: string[], count: (output: string) => number) => Use} */
const cliListing =
  (args, count) =>
  async (call, { keys }) =>
    equal(count(await call(...args, '--prefix', PREFIX)), keys.length);

/** @type {Record<string, Feature>} Those that only read come first, so that they see no old versions. */
export const FEATURES = {
  scan: {
    size: 'keys',
    sdk: async (call, { keys }) => equal((await call({ op: 'scan', prefix })).entries.length, keys.length),
    rest: restScan('', (body) => JSON.parse(body).entries.length),
    cli: cliListing(['scan', '-o', 'json'], (output) => JSON.parse(output).length),
  },
  'scan-text': {
    size: 'keys',
    like: ['scan', 1],
    rest: restScan('&format=text', linesOf),
    cli: cliListing(['scan'], linesOf),
  },
  'scan-table': {
    size: 'keys',
    like: ['scan', 1],
    cli: cliListing(['scan', '-o', 'table'], (output) => linesOf(output) - 1),
  },
  count: {
    size: 'keys',
    sdk: async (call, { keys }) => equal((await call({ op: 'count', prefix })).count, keys.length),
    rest: async (call, { keys }) =>
      equal((await json(await call('GET', `/kv/?prefix=${PREFIX}&count=true`))).count, keys.length),
    cli: cliListing(['scan', '--count'], Number),
  },
  'get-many': {
    size: 'keys',
    sdk: (call, { keys }) =>
      inBatches(keys, async (batch) =>
        ok((await call({ op: 'getMany', keys: batch.map(base64) })).values.every(Boolean)),
      ),
    rest: (call, { keys }) =>
      inBatches(keys, (batch) =>
        restBatch(
          call,
          batch.map((key) => ({ op: 'get', key })),
        ),
      ),
  },
  'initial-state': {
    size: 'keys',
    like: ['scan', 1],
    async sdk(call, { keys }) {
      const name = crypto.randomUUID();
      await call({ op: 'watchOpen', name, prefixes: [prefix], initial: true });
      for (let left = keys.length; left > 0;) left -= (await call({ op: 'watchNext', name })).changes.length;
      await call({ op: 'watchClose', name });
    },
    async rest(call, { keys }) {
      const input = await call('GET', `/watch?prefix=${PREFIX}&initial=true`);
      let left = keys.length;
      for await (const line of createInterface({ input })) {
        if (line.startsWith('data: ')) left -= JSON.parse(line.slice('data: '.length)).changes.length;
        if (left === 0) break;
      }
      input.on('error', () => {}).destroy();
      equal(left, 0);
    },
  },
  export: { size: 'keys', like: ['scan', 1], cli: cliListing(['export'], linesOf) },
  usage: { size: 'keys', like: ['scan', 1], cli: async (call) => void (await call('usage', '--max-mb-per-s', '0')) },
  check: { size: 'keys', like: ['scan', 1], cli: async (call) => void (await call('check', '--max-mb-per-s', '0')) },
  backup: {
    size: 'keys',
    like: ['scan', 1],
    cli: async (call, { file }) => {
      // What `norikv backup init` writes, without the time of a second process.
      mkdirSync(`${file}.backup/notes`, { recursive: true });
      writeFileSync(`${file}.backup/notes/initialized`, '');
      await call('backup', `${file}.backup`, '--max-mb-per-s', '0');
    },
    after: ({ file }) => rmSync(`${file}.backup`, { recursive: true, force: true }),
  },
  status: { size: 'keys', like: ['get', 1], cli: async (call) => void (await call('status')) },
  get: {
    size: 'value',
    sdk: async (call) => ok((await call({ op: 'get', key })).value),
    rest: async (call, { value }) => equal(await text(await call('GET', `/kv/${KEY}`)), value),
    cli: async (call, { value }) => equal(await call('get', KEY, '--raw'), value),
  },
  snapshot: {
    size: 'value',
    like: ['get', 3],
    sdk: async (call) => ok((await call({ op: 'snapshot', steps: [{ op: 'get', key }] })).results[0].value),
  },
  put: {
    size: 'value',
    sdk: async (call, { value }) => ok((await call({ op: 'put', key, value: base64(value) })).version),
    rest: async (call, { value }) => ok((await json(await call('PUT', `/kv/${KEY}`, value))).version),
    cli: async (call, { value }) => void (await call('put', KEY, value)),
  },
  txn: {
    size: 'value',
    like: ['put', 1],
    sdk: async (call, { value }) =>
      ok((await call({ op: 'txn', writes: [{ type: 'put', key, value: base64(value) }] })).committed),
    rest: async (call, { value }) =>
      ok((await json(await call('POST', '/txn', JSON.stringify({ writes: [{ type: 'put', key: KEY, value }] })))).ok),
    cli: async (call, { value }) =>
      void (await call('txn', JSON.stringify({ writes: [{ type: 'put', key: KEY, value }] }))),
  },
  transact: {
    size: 'value',
    like: ['put', 2],
    sdk: async (call, { value }) =>
      equal(
        (
          await call({
            op: 'transact',
            steps: [
              { op: 'get', key },
              { op: 'put', key, value: base64(value) },
            ],
          })
        ).runs,
        1,
      ),
  },
  increment: {
    size: 'keys',
    sdk: async (call) => ok((await call({ op: 'increment', key: counter })).value),
    rest: async (call) => ok((await json(await call('POST', '/increment/counter'))).value),
    cli: async (call) => ok(Number(await call('increment', 'counter'))),
  },
  update: {
    size: 'keys',
    like: ['increment', 2],
    sdk: async (call) => ok((await call({ op: 'update', key: counter })).value),
  },
  lock: {
    size: 'keys',
    like: ['increment', 2],
    async sdk(call) {
      const name = crypto.randomUUID();
      ok((await call({ op: 'lock', name, key: base64('lock') })).acquired);
      await call({ op: 'unlock', name });
    },
    cli: async (call) => void (await call('lock', 'lock', '--', 'true')),
  },
  'fan-out': {
    size: 'watchers',
    // Each of its watches has a connection of its own.
    without: ['web'],
    async sdk(call, { watchers }) {
      const names = Array.from({ length: watchers }, () => crypto.randomUUID());
      const forAll = (op, fields) => Promise.all(names.map((name) => call({ op, name, ...fields })));
      await forAll('watchOpen', { keys: [counter] });
      await forAll('watchNext');
      const startMs = performance.now();
      const [batches] = await Promise.all([forAll('watchNext'), call({ op: 'increment', key: counter })]);
      const ms = performance.now() - startMs;
      ok(batches.some(({ changes }) => changes.length === 1));
      await forAll('watchClose');
      return ms;
    },
  },
  'put-many': {
    size: 'keys',
    without: ['web'],
    sdk: (call, { keys }) =>
      inBatches(keys, (batch) => {
        const value = base64(SMALL_VALUE);
        return call({
          op: 'batch',
          atomic: false,
          operations: batch.map((each) => ({ op: 'put', key: base64(each), value })),
        });
      }),
    rest: (call, { keys }) =>
      inBatches(keys, (batch) =>
        restBatch(
          call,
          batch.map((key) => ({ op: 'put', key, value: SMALL_VALUE })),
        ),
      ),
  },
  import: { size: 'keys', like: ['put-many', 1], cli: async (call, { file }) => void (await call('import', file)) },
  'delete-prefix': {
    size: 'keys',
    like: ['put-many', 1],
    sdk: async (call, { keys }) => equal((await call({ op: 'deletePrefix', prefix })).deleted, keys.length),
    rest: async (call, { keys }) =>
      equal((await json(await call('DELETE', `/kv/?prefix=${PREFIX}`))).deleted, keys.length),
    cli: cliListing(['delete', '-o', 'json'], (output) => JSON.parse(output).deleted),
    after: ({ fill }) => fill(),
  },
};
