// Compares what a `transact` function reads and checks between its own writes, and what it commits, with a model.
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
    if (hours === 'keep' && !model.has(key)) return;
    const expiry = hours === 'keep' ? { keepTtl: true } : { ttlMs: hours * HOUR_MS || undefined };
    tx.put(full(key), value === 'large' ? LARGE : value, expiry);
    model.set(key, { value, hours: hours === 'keep' ? model.get(key).hours : hours });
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
    const { prefix, low, high } = step;
    const isEndValid = !high || high[1].startsWith(prefix) || (prefix === 'a' && high[1] === 'b');
    if ((low && !low[1].startsWith(prefix)) || !isEndValid)
      return expect(tx.count(range)).rejects.toThrow('lacks the prefix');
    const keys = reverse ? keysIn(model, step).reverse() : keysIn(model, step);
    if (op === 'count') return expect(await tx.count(range)).toBe(keys.length);
    const options = { ...range, limit, reverse, keysOnly, withExpiry };
    const wanted = keys.slice(0, op === 'scan' ? limit : undefined).map((key) => [key, expected(key)]);
    const found = [];
    if (op === 'pages') {
      for (let cursor = ''; cursor !== undefined;) {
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
  const property = fc.property(initial, steps.filter(isSmall), fc.boolean(), async (first, second, isTagged) => {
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

const smallKey = fc.constantFrom('a', 'b');
const conditional = fc.array(
  fc.oneof(
    {
      arbitrary: step('check', {
        key: smallKey,
        kind: fc.constantFrom('fitting', 'fitting', 'absent', 'present', 'version'),
      }),
      weight: 3,
    },
    step('put', { key: smallKey, value: fc.constantFrom('1', '7') }),
    step('delete', { key: smallKey }),
    step('increment', { key: smallKey }),
    step('get', { key: smallKey }),
    step('clientGet', { key: smallKey }),
  ),
  { maxLength: 12, size: 'max' },
);

/** The model of one key: its value, and what the function has done with it so far. */
const keyModel = (value) => ({
  stored: value,
  value,
  isChecked: false,
  isWrittenSince: false,
  isKnown: false,
  isBlind: false,
});

/** Applies a step to `tx` and to the model. Returns the code with which it must fail the call, if any. */
const applyConditional = async (tx, key, version, model, { op, kind, value }) => {
  if (op === 'check') {
    const isOwn = model.isChecked && model.isWrittenSince;
    const exists = (isOwn ? model.value : model.stored) !== undefined;
    const chosen = kind === 'fitting' ? (exists ? 'present' : 'absent') : kind;
    tx.check({ key, [chosen]: chosen === 'version' ? version : true });
    Object.assign(model, { isChecked: true, isWrittenSince: false });
    if (chosen === 'absent') return exists ? 'ALREADY_EXISTS' : undefined;
    return exists && !(isOwn && chosen === 'version') ? undefined : 'VERSION_MISMATCH';
  }
  if (op === 'clientGet') {
    expect(await db.outside(() => db.getString(key))).toBe(model.stored);
  } else if (op === 'get' && model.isBlind) await expect(tx.get(key)).rejects.toThrow(/Read first/);
  else if (op === 'get') {
    expect(await tx.getString(key)).toBe(model.value);
    model.isKnown = true;
  } else if (op === 'increment') {
    tx.increment(key);
    Object.assign(model, { value: `${Number(model.value ?? 0) + 1}`, isWrittenSince: true, isBlind: !model.isKnown });
  } else {
    if (op === 'put') tx.put(key, value);
    else tx.delete(key);
    Object.assign(model, { value, isWrittenSince: true, isKnown: true, isBlind: false });
  }
  return undefined;
};

test('transact judges checks and computes increments as a model does', { timeout: 600_000 }, async () => {
  let round = 0;
  const initial = fc.record({ a: optional(fc.constant('3')), b: optional(fc.constant('5')) });
  const property = fc.property(initial, conditional, async (values, program) => {
    const root = `checks ${++round}:`;
    const versions = { a: { term: 1, index: 1 }, b: { term: 1, index: 1 } };
    for (const key of 'ab') if (values[key]) versions[key] = (await db.put(root + key, values[key])).version;
    let models: object;
    let expected: string | undefined;
    const work = async (tx) => {
      [models, expected] = [{ a: keyModel(values.a), b: keyModel(values.b) }, undefined];
      for (const each of program) {
        const code = await applyConditional(tx, root + each.key, versions[each.key], models[each.key], each);
        expected ??= code;
      }
    };
    const outcome = await db.transact(work).catch((error) => error.code ?? Promise.reject(error));
    expect(outcome).toBe(expected);
    for (const key of 'ab') expect(await db.getString(root + key)).toBe(expected ? values[key] : models[key].value);
  });
  await fc.assert(property, { numRuns: roundsFromEnv(80, 3000) });
});
