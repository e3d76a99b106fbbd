// Compares what a `transact` function reads between its own writes, and what it commits, with a sorted map.
import fc from 'fast-check';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts, roundsFromEnv } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';

const HOUR_MS = 3_600_000;
/** Two of these fill a page. */
const LARGE = 'x'.repeat(600_000);

let node: RunningNode;
let db: NoriClient;
beforeAll(async () => {
  const [rpc, http, peer, gossip] = await freePorts(4);
  const config = { ...testConfig([{ rpc, http, peer, gossip }], 0, 'n1', '/data', undefined), replicationGroups: 4 };
  const fs = new MemoryFileSystem();
  node = await startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
  db = await NoriClient.connect({ endpoints: `127.0.0.1:${rpc}`, timeoutMs: 60_000 });
});
afterAll(async () => {
  await db?.close();
  await node?.stop('the test has ended');
});

const bytes = (text) => Buffer.from(text, 'latin1');
const textOf = (value) => Buffer.from(value).toString('latin1');

const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\xff'), maxLength: 2 });
const value = fc.oneof({ arbitrary: fc.string({ maxLength: 2 }), weight: 7 }, fc.constant('large'));
const optional = (arbitrary) => fc.option(arbitrary, { nil: undefined, freq: 2 });
const hours = fc.constantFrom(0, 1, 2);
const bounds = {
  prefix: fc.constantFrom('', '', 'a', '\xff'),
  low: optional(fc.tuple(fc.constantFrom('gt', 'gte'), key)),
  high: optional(fc.tuple(fc.constantFrom('lt', 'lte'), key)),
};
const listing = {
  ...bounds,
  limit: optional(fc.integer({ min: 1, max: 4 })),
  reverse: fc.boolean(),
  keysOnly: fc.boolean(),
  withExpiry: fc.boolean(),
};
const step = (op, fields) => fc.record({ op: fc.constant(op), ...fields });
const put = step('put', { key, value, hours: fc.constantFrom(0, 1, 2, 'keep') });
const steps = fc.array(
  fc.oneof(
    put,
    put,
    step('delete', { key }),
    step('touch', { key, hours }),
    step('get', { key, withExpiry: fc.boolean() }),
    step('count', bounds),
    step('scan', listing),
    step('pages', listing),
    step('rewrite', bounds),
  ),
  { maxLength: 14, size: 'max' },
);

const seen = ({ value, expiresAtMs }) => ({
  value: value && (value.length === LARGE.length ? 'large' : textOf(value)),
  hours: expiresAtMs ? Math.round((expiresAtMs - Date.now()) / HOUR_MS) : 0,
});

const keysIn = (model, { prefix, low, high }) =>
  [...model.keys()]
    .filter((key) => key.startsWith(prefix))
    .filter((key) => !low || key > low[1] || (low[0] === 'gte' && key === low[1]))
    .filter((key) => !high || key < high[1] || (high[0] === 'lte' && key === high[1]))
    .sort();

/** Applies a step to `tx` and to the model, and compares what they return. */
const apply = async (tx, root, model, step) => {
  const { op, key, value, hours, limit, reverse, keysOnly, withExpiry } = step;
  const full = (key) => bytes(root + key);
  const short = (entry) => textOf(entry.key).slice(root.length);
  const expected = (key) => ({
    value: keysOnly ? undefined : model.get(key).value,
    hours: withExpiry ? model.get(key).hours : 0,
  });
  if (op === 'put') {
    const expiry = hours === 'keep' ? { keepTtl: true } : { ttlMs: hours * HOUR_MS || undefined };
    tx.put(full(key), value === 'large' ? LARGE : value, expiry);
    model.set(key, { value, hours: hours === 'keep' ? (model.get(key)?.hours ?? 0) : hours });
  } else if (op === 'delete') {
    tx.delete(full(key));
    model.delete(key);
  } else if (op === 'touch') {
    if (!model.has(key)) return;
    tx.touch(full(key), { ttlMs: hours * HOUR_MS || null });
    model.set(key, { ...model.get(key), hours });
  } else if (op === 'get') {
    const entry = await tx.get(full(key), { withExpiry });
    expect(entry && seen(entry)).toEqual(model.get(key) && expected(key));
  } else {
    const edges = [step.low, step.high].filter(Boolean).map(([name, key]) => [name, full(key)]);
    const range = { prefix: full(step.prefix), ...Object.fromEntries(edges) };
    const keys = reverse ? keysIn(model, step).reverse() : keysIn(model, step);
    if (op === 'count') return expect(await tx.count(range)).toBe(keys.length);
    const options = { ...range, limit, reverse, keysOnly, withExpiry };
    const wanted = keys.slice(0, op === 'scan' ? limit : undefined).map((key) => [key, expected(key)]);
    const found = [];
    if (op === 'pages') {
      for (let cursor = ''; cursor !== undefined; ) {
        const page = await tx.page({ ...options, cursor });
        found.push(...page.entries);
        cursor = page.cursor;
      }
    } else {
      for await (const entry of tx.scan(options)) {
        found.push(entry);
        // The running scan must not see these.
        if (op === 'rewrite') await apply(tx, root, model, { op: 'put', key: `${short(entry)}a`, value: '', hours: 0 });
      }
    }
    expect(found.map((entry) => [short(entry), seen(entry)])).toEqual(wanted);
  }
};

test('transact reads and commits what a sorted map would', { timeout: 600_000 }, async () => {
  let round = 0;
  const isSmall = (all) => all.filter(({ value }) => value === 'large').length <= 3;
  const initial = fc.array(put, { maxLength: 12, size: 'max' }).filter(isSmall);
  const property = fc.asyncProperty(initial, steps.filter(isSmall), fc.boolean(), async (first, second, isTagged) => {
    const root = isTagged ? `{${++round}}:` : `${++round}:`;
    const all = { op: 'scan', prefix: '', withExpiry: true };
    let committed = new Map();
    for (const program of [first, second, [all]]) {
      committed = await db.transact(async (tx) => {
        const model = new Map(committed);
        for (const each of program) await apply(tx, root, model, each);
        return model;
      });
    }
    await db.deletePrefix(root);
  });
  await fc.assert(property, { numRuns: roundsFromEnv(60, 1500) });
});
