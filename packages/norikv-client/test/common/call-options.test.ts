// Gives every public call of both clients an unknown option, and every condition and prefix an absent value.
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { BaseClient } from '../../src/common/base-client.js';
import { CLIENT_READS, checkCall, PUT, WATCH } from '../../src/common/call-options.js';
import { rowBuilders, unpooledRows } from '../../src/common/rows.js';
import { Transactions } from '../../src/common/transactions.js';
import { txnConverter } from '../../src/common/txn-request.js';
import { Credentials, formatVersion, NoriClient, parseVersion } from '../../src/index.js';
import { KeyvNori } from '../../src/keyv.js';
import { NoriClient as WebClient } from '../../src/web.js';
import { connect, failure, startNode } from '../support/harness.js';
import { ScriptedClient, utf8 } from '../support/scripted-client.js';

const version = { term: 1, index: 2 };
const EMPTY = [undefined, null, '', new Uint8Array(0)];
const PREFIX = { prefix: EMPTY };
const VERSION = { ifVersion: [undefined, null, '', {}] };
const CONDITIONS = { ...VERSION, ifAbsent: [undefined, null, ''] };
const BOUNDS = { by: [null], min: [undefined, null], max: [undefined, null] };
const RANGE = { ...PREFIX, gt: EMPTY, gte: EMPTY, lt: EMPTY, lte: EMPTY };
const READ_RANGE = { ...PREFIX, gt: [null], gte: [null], lt: [null], lte: [null] };
const WATCHED = {
  ...PREFIX,
  key: EMPTY,
  keys: [undefined, null, [], ['']],
  prefixes: [undefined, null, [], ['a', '']],
};
const put = { type: 'put', key: 'k', value: 'v' };
const updater = () => 'v';

/** For each method: its arguments around an options object, and the absent values of its conditions and prefixes. */
const last = (absent, ...leading) => [[(options) => [...leading, options], absent]];
const READS = {
  get: last({}, 'k'),
  getString: last({}, 'k'),
  getJson: last({}, 'k'),
  getMany: last({}, ['k']),
  scan: last(READ_RANGE),
  page: last(READ_RANGE),
  count: last(READ_RANGE),
};
const touch = (absent) => [[(options) => ['k', { ttlMs: 1, ...options }], absent]];
const CLIENT = {
  ...READS,
  put: last(CONDITIONS, 'k', 'v'),
  putJson: last(CONDITIONS, 'k', 1),
  delete: last(VERSION, 'k'),
  touch: touch(VERSION),
  increment: last(BOUNDS, 'k'),
  update: last({}, 'k', updater),
  updateJson: last({}, 'k', updater),
  transact: last({}, updater),
  snapshot: last(PREFIX),
  deletePrefix: [...last({}, 'k'), [({ prefix, ...options }) => [prefix, options], PREFIX, 'only absent']],
  deleteRange: [[(options) => [{ prefix: 'k', ...options }], RANGE]],
  watch: last(WATCHED),
  liveMap: last(WATCHED),
  lock: last({}, 'k'),
  tryLock: last({}, 'k'),
  txn: [
    ...last({}, { writes: [put] }),
    [(options) => [{ writes: [put], ...options }], { checks: [undefined, null, [undefined], [{ key: 'k' }]] }],
    [(options) => [{ checks: [{ key: 'k', version, ...options }] }], { version: VERSION.ifVersion }],
    ...[put, { type: 'delete' }, { type: 'increment' }, { type: 'touch', ttlMs: 1 }].map((write) => [
      (options) => [{ writes: [{ key: 'k', ...write, ...options }] }],
      {},
    ]),
  ],
  outside: [],
  close: [],
};
const NODE_CLIENT = {
  ...CLIENT,
  batch: [
    ...last({}, [put]),
    [(options) => [[put, { ...put, ...options }], { atomic: false }], CONDITIONS],
    [(options) => [[{ type: 'delete', key: 'k', ...options }]], VERSION],
  ],
  watchCluster: last({}),
  connectionError: [],
  sendTxn: [],
  skipToSequence: [],
  stats: [],
};
/** The last three are protected. */
const SNAPSHOT = { ...READS, close: [], read: [], source: [], track: [] };
const { close: _, ...VIEW } = SNAPSHOT;
const TX = {
  ...VIEW,
  put: last({}, 'k', 'v'),
  putJson: last({}, 'k', 1),
  delete: last({}, 'k'),
  increment: last(BOUNDS, 'k'),
  touch: touch({}),
  check: [[(options) => [{ key: 'k', version, ...options }], { version: VERSION.ifVersion }]],
};

const methodsOf = (object) => {
  const prototype = Object.getPrototypeOf(object);
  if (prototype === Object.prototype) return [];
  return [...Object.getOwnPropertyNames(prototype).filter((name) => name !== 'constructor'), ...methodsOf(prototype)];
};

const expectRefusals = async (owner, table) => {
  expect([...new Set(methodsOf(owner))].sort()).toEqual(Object.keys(table).sort());
  for (const [method, rows] of Object.entries(table)) {
    const refusal = async (args) => {
      const { code, message } = await failure((async () => owner[method](...args))());
      expect(code, `${method}: ${message}`).toBe('INVALID_ARGUMENT');
      return message;
    };
    for (const [argsOf, absent, isOnlyAbsent] of rows) {
      for (const [name, values] of Object.entries(absent)) {
        for (const value of values) await refusal(argsOf({ [name]: value }));
      }
      if (isOnlyAbsent) continue;
      for (const mode of ['NX', false, undefined])
        expect(await refusal(argsOf({ mode }))).toContain('no option "mode"');
      await refusal([...argsOf({}), {}, 1]);
    }
  }
};

describe('every call refuses an unknown option, and a condition or prefix without a value', () => {
  test('in the Node.js client', async () => {
    const node = await startNode();
    await expectRefusals(await connect(node), NODE_CLIENT);
    expect(node.rows).toEqual([]);
  });

  test('in the web client', async () => {
    const fetch = vi.fn();
    const db = await WebClient.connect({ endpoints: 'http://127.0.0.1', fetch });
    onTestFinished(() => db.close());
    await expectRefusals(db, CLIENT);
    expect(fetch).not.toHaveBeenCalled();
  });

  test('in a snapshot and a transaction', async () => {
    const sendTxn = vi.fn(async () => ({ ok: true, reads: [], writes: [], view: utf8('view') }));
    const { scope } = new ScriptedClient();
    const backend = {
      scope,
      rows: unpooledRows,
      traceparent: () => '',
      transactions: new Transactions(sendTxn, unpooledRows, scope),
    };
    const db = Reflect.construct(BaseClient, [backend]);
    await db.transact((tx) => expectRefusals(tx, TX));
    expect(sendTxn).not.toHaveBeenCalled();
    await expectRefusals(await db.snapshot(), SNAPSHOT);
    expect(sendTxn).toHaveBeenCalledOnce();
  });

  test('in the calls that connect', async () => {
    const { address } = await startNode();
    const options = { endpoints: `http://${address}`, cluster_id: undefined };
    for (const call of [
      () => NoriClient.connect(options),
      () => WebClient.connect(options),
      async () => new Credentials(options),
      async () => new KeyvNori(options),
    ]) {
      await expect(call()).rejects.toThrow('Did you mean clusterId?');
    }
  });
});

test.each([
  ['ttl', 'ttlMs'],
  ['if_absent', 'ifAbsent'],
  ['ifVerison', 'ifVersion'],
  ['expectedVersion', 'ifVersion'],
  ['timeout', 'timeoutMs'],
])('the refusal of %s names %s', (name, nearest) => {
  expect(() => checkCall({ [name]: 1 }, PUT)).toThrow(`Did you mean ${nearest}?`);
});

test.each(['ttlMs', 'limit'])('the refusal of %s offers no option of another meaning', (name) => {
  expect(() => checkCall({ [name]: 1 }, CLIENT_READS.count)).toThrow(`no option "${name}". It takes`);
});

test('a refusal escapes the name, and lists the options', () => {
  expect(() => checkCall({ '\n\x1b\x9b': 1 }, PUT)).toThrow(
    'put has no option "\\n\\u001b\\u009b". It takes ttlMs, expiresAtMs, keepTtl, ifAbsent, ifVersion, timeoutMs, signal.',
  );
});

test('options may be any object that shows its properties', () => {
  const withGetter = (name, value) => {
    class Options {}
    Object.defineProperty(Options.prototype, name, { get: () => value });
    return new (class extends Options {})();
  };
  const bare = Object.assign(Object.create(null), { ttlMs: 1 });
  for (const options of [bare, runInNewContext('({ ttlMs: 1 })'), withGetter('ttlMs', 1), { ttlMs: undefined }]) {
    expect(checkCall(options, PUT)).toBe(options);
  }
  const opaque = [60, 'EX', true, null, [], new Date(), new Map(), utf8(''), () => {}, AbortSignal.abort()];
  const hidden = [version, Object.create({ ttl: 1 }), withGetter('nx', true), withGetter('ifVersion', undefined)];
  for (const options of [...opaque, ...hidden]) expect(() => checkCall(options, PUT)).toThrow('Nothing was sent');
});

test('the options of a put also serve a get, and its TTL a delete', async () => {
  const db = await connect(await startNode());
  const options = { ttlMs: 60_000, timeoutMs: 1000 };
  await db.put('k', 'v', { ...options, ifAbsent: true });
  expect(await db.getString('k', { ...options, ifAbsent: true })).toBe('v');
  await expect(db.delete('k', { ...options, ifAbsent: true })).rejects.toThrow('no option "ifAbsent"');
  expect(await db.delete('k', options)).toMatchObject({ deleted: true });
});

test('an option may be undefined beside another one that restricts the call', () => {
  for (const options of [
    { ifVersion: undefined, ifAbsent: true },
    { ifVersion: version, ifAbsent: undefined },
  ])
    expect(checkCall(options, PUT)).toBe(options);
  for (const ifAbsent of [undefined, false])
    expect(() => checkCall({ ifVersion: undefined, ifAbsent }, PUT)).toThrow('undefined');
  new ScriptedClient().watch(checkCall({ key: undefined, keys: [], prefix: 'a' }, WATCH));
  expect(() => checkCall({ key: undefined, prefix: undefined }, WATCH)).toThrow('undefined');
});

test('a computed duration may have a fraction, and a limit may be infinite', async () => {
  const node = await startNode();
  const db = await connect(node);
  for (const timeoutMs of [5000.5, Number.POSITIVE_INFINITY]) await db.put('k', 'v', { ttlMs: 1500.25, timeoutMs });
  expect(node.rows.map(({ ttlMs }) => ttlMs)).toEqual([1501, 1501]);
  const unbounded = { by: undefined, min: Number.NEGATIVE_INFINITY, max: Number.POSITIVE_INFINITY };
  const convert = (options) => txnConverter(unpooledRows)({ writes: [{ type: 'increment', key: 'n', ...options }] });
  expect(convert(unbounded)).toEqual(convert({}));
  expect(convert({ min: -0.5, max: 22.5 })).toEqual(convert({ min: 0, max: 22 }));
  for (const never of [{ ttlMs: Number.POSITIVE_INFINITY }, { expiresAtMs: Number.POSITIVE_INFINITY }])
    expect(unpooledRows.putRow('k', 'v', never)).toEqual(unpooledRows.putRow('k', 'v', {}));
  expect(() => convert({ max: Number.NEGATIVE_INFINITY })).toThrow('max is');
});

test('an oversized call is refused before its values are copied', async () => {
  const db = await connect(await startNode());
  const megabyte = new Uint8Array(2 ** 20);
  let reads = 0;
  const writes = Array.from({ length: 1000 }, (_, at) => ({
    type: 'put',
    key: `k${at}`,
    get value() {
      reads++;
      return megabyte;
    },
  }));
  for (const [call, message, readsMax] of [
    [() => db.batch(writes), 'request limit', 10],
    [() => db.txn({ writes }), 'request limit', 10],
    [() => db.transact((tx) => writes.map(({ key, value }) => tx.put(key, value))), 'request limit', 10],
    [() => db.batch(writes, { atomic: false }), 'pendingBytesMax', 300],
    [() => db.batch(new Array(1_000_000).fill(writes[0])), '1000000 operations', 2],
  ]) {
    reads = 0;
    await expect(call()).rejects.toThrow(message);
    expect(reads).toBeLessThanOrEqual(readsMax);
  }
  const copy = vi.fn();
  const { toValue } = rowBuilders({ copy, encode: copy });
  for (const value of [new Uint8Array(2 ** 22), 'x'.repeat(2 ** 22)])
    expect(() => toValue(value)).toThrow('4194304 bytes');
  expect(copy).not.toHaveBeenCalled();
});

test('surplus arguments that ask for nothing are accepted', async () => {
  const db = await connect(await startNode());
  await db.put('k', 'v', undefined, null as never);
  expect(await Promise.all(['k', 'absent'].map(db.getString as never, db))).toEqual(['v', undefined]);
});

test('a version survives its text form', async () => {
  const part = fc.maxSafeNat();
  const property = fc.property(part, part, (term, index) => {
    expect(parseVersion(formatVersion({ term, index }))).toEqual({ term, index });
  });
  await fc.assert(property, { seed: 54 });
  for (const parsed of [[3, 10], { term: '3', index: '10' }]) expect(formatVersion(parsed)).toBe('3.10');
  expect(parseVersion(' "3.10"\n')).toEqual({ term: 3, index: 10 });
  for (const text of ['', '3', '3.', '-3.1', '3.1.4', '"3.1', '1.9007199254740993', 3.1, undefined]) {
    expect(() => parseVersion(text as string)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }));
  }
});
