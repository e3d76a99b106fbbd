// The conformance driver of norikv-client (see clients/README.md). The first argument selects `index` or `web`.
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { inspect } from 'node:util';
import { formatVersion as toText } from '../../packages/norikv-client/dist/index.js';
import {
  date,
  float,
  int64,
  integer,
  keyFormat,
  tag,
  text as textPart,
} from '../../packages/norikv-client/dist/keys.js';

const [entry, ...endpoints] = process.argv.slice(2);
const { NoriClient, DELETE, KEEP } = await import(`../../packages/norikv-client/dist/${entry}.js`);

const bytes = (text) => (text === undefined ? undefined : new Uint8Array(Buffer.from(text, 'base64')));
const base64 = (value) => Buffer.from(value).toString('base64');
const withBytes = ({ op, id, key, value, json, ...rest }) => ({
  ...rest,
  ...(op === undefined ? {} : { type: op }),
  key: bytes(key),
  ...(value === undefined ? {} : { value: bytes(value) }),
  ...(json === undefined ? {} : { value: json }),
});

const toEntry = ({ value, version, expiresAtMs }) => ({
  value: value && base64(value),
  version: version && toText(version),
  expiresAtMs,
});
const withBounds = ({ prefix, start, after, end, ...options }) => ({
  ...options,
  ...(prefix === undefined ? {} : { prefix: bytes(prefix) }),
  ...(start === undefined ? {} : { gte: bytes(start) }),
  ...(after === undefined ? {} : { gt: bytes(after) }),
  ...(end === undefined ? {} : { lt: bytes(end) }),
});
/** A bigint as `by` selects the full 64-bit range. */
const counter = ({ by = '1', min, max, ...rest }) => ({
  ...rest,
  by: BigInt(by),
  ...(min !== undefined && { min: BigInt(min) }),
  ...(max !== undefined && { max: BigInt(max) }),
});
const toCheck = ({ key, ...rest }) => ({ ...rest, key: bytes(key) });
const toWrite = (write) => {
  if (write.type === 'increment') return counter(withBytes(write));
  return write.type === 'touch' ? { ttlMs: null, ...withBytes(write) } : withBytes(write);
};

/** By name. The client of the arguments has none. */
const clients = new Map(
  endpoints.length === 0 ? [] : [[undefined, await NoriClient.connect({ endpoints, timeoutMs: 60_000 })]],
);
const tokens = new Map();
/** By name: an iterator, and the error of opening it. */
const watches = new Map();
/** By name: a lock and its client. */
const locks = new Map();
/** By the `cancelAs` of their calls. */
const controllers = new Map();

/** The steps of `snapshot` and `transact` that are not reads. */
const actions = {
  put: ({ key, value, ...options }, tx) => tx.put(bytes(key), bytes(value), options),
  delete: ({ key }, tx) => tx.delete(bytes(key)),
  increment: ({ key, ...options }, tx) => void tx.increment(bytes(key), counter(options)),
  touch: ({ key, ttlMs = null }, tx) => tx.touch(bytes(key), { ttlMs }),
  check: (check, tx) => tx.check(toCheck(check)),
  add: async ({ key, by }, tx) => tx.putJson(bytes(key), ((await tx.getJson(bytes(key))) ?? 0) + Number(by)),
  async number({ key, as }, tx) {
    const id = await tx.increment(bytes(key));
    if (as === 'json') tx.putJson(`${atob(key)}:record`, { id });
    else tx.put(`${atob(key)}:${id}`, '');
  },
  close: (_, snapshot) => snapshot.close(),
  fail: () => Promise.reject(Object.assign(new Error('The function failed'), { code: 'CALLBACK' })),
  async outside({ request: { op, ...request }, always, inRuns = [1] }, _, db, run) {
    if (always || inRuns.includes(run)) await db.outside(() => operations[op](request, db));
  },
  async client({ request: { op, ...request } }, _, db) {
    await operations[op](request, db);
    if (op === 'watchOpen') await operations.watchNext(request);
  },
};

const runSteps = async (steps, target, db, run) => {
  const results = [];
  for (const { op, catch: isCaught, ...step } of steps) {
    try {
      results.push((await (actions[op] ?? operations[op])(step, target, db, run)) ?? {});
    } catch (error) {
      if (!isCaught) throw error;
      results.push({ caught: error.code });
    }
  }
  return results;
};

const KEY_PARTS = {
  '<text>': textPart,
  '<tag>': tag,
  '<integer>': integer,
  '<int64>': int64,
  '<float>': float,
  '<date>': date,
};

const operations = {
  async keyFormat({ layout, parts = [], text, bounds, delete: isDelete, ...options }, db) {
    const types = layout.flatMap((each) => /^<(.*)>$/.exec(each)?.[1] ?? []);
    const format = keyFormat(...layout.map((each) => KEY_PARTS[each] ?? each));
    const converters = { integer: Number, int64: BigInt, float: Number, date: (part) => new Date(Number(part)) };
    const convert = (part, at) => (converters[types[at]] ?? String)(part);
    if (bounds === undefined)
      return { text: format.key(...(text === undefined ? parts.map(convert) : format.parse(text))) };
    const limits = Object.entries(bounds).map(([name, part]) => [name, convert(part, parts.length)]);
    const range = { ...format.range(parts.map(convert), Object.fromEntries(limits)), ...options };
    return isDelete ? { deleted: await db.deleteRange(range) } : { count: await db.count(range) };
  },
  async connect({ tls, caFile, caPem: ca, serverName, token, callback, consistency, ...options }, _, client) {
    if (options.endpoints?.[0]?.startsWith('file:///')) {
      const { openStore } = await import('../../packages/norikv-server/dist/embedded.js');
      clients.set(client, await openStore(options.endpoints[0], { timeoutMs: options.timeoutMs }));
      return;
    }
    tokens.set(client, token);
    options.token = callback ? async () => tokens.get(client) : token;
    // The web client has no TLS options. Its process trusts the CA.
    if (entry !== 'web') options.tls = (caFile ?? ca ?? serverName) === undefined ? tls : { ca, caFile, serverName };
    clients.set(client, await NoriClient.connect(options));
  },
  async close(_, db) {
    await db.close();
  },
  async setToken({ token }, _, client) {
    tokens.set(client, token);
  },
  async get({ key, ...options }, db) {
    const found = await db.get(bytes(key), options);
    return found === undefined ? { value: null } : toEntry(found);
  },
  async getMany({ keys, ...options }, db) {
    const found = await db.getMany(keys.map(bytes), options);
    return {
      values: found.map((each) => (each === undefined ? null : base64(each.value))),
      entries: found.map((each) => (each === undefined ? null : toEntry(each))),
    };
  },
  async put(request, db) {
    const { key, value, ...options } = withBytes(request);
    return { version: toText((await db.put(key, value, options)).version) };
  },
  async delete(request, db) {
    const { key, ...options } = withBytes(request);
    const { deleted, version } = await db.delete(key, options);
    return { deleted, version: toText(version) };
  },
  async update({ key, fail, action, outside, direct, ...options }, db) {
    const failure = new Error('The function failed');
    const increment = async (found) => {
      if (outside !== undefined) await actions.outside({ request: outside }, undefined, db, 1);
      if (direct !== undefined) await actions.client({ request: direct }, undefined, db);
      if (fail) throw failure;
      if (action !== undefined) return action === 'keep' ? KEEP : DELETE;
      return String(found === undefined ? 1 : Number(Buffer.from(found.value).toString()) + 1);
    };
    const stored = await db.update(bytes(key), increment, options).catch((error) => {
      throw error === failure ? Object.assign(error, { code: 'CALLBACK' }) : error;
    });
    return stored === undefined ? { value: null } : toEntry(stored);
  },
  async batch({ operations: each, ...options }, db) {
    const results = await db.batch(each.map(withBytes), options);
    return { results: results.map(({ version, deleted }) => ({ version: toText(version), deleted })) };
  },
  async scan(request, db) {
    const entries = [];
    for await (const entry of db.scan(withBounds(request))) entries.push({ key: base64(entry.key), ...toEntry(entry) });
    return { entries };
  },
  async count(request, db) {
    return { count: await db.count(withBounds(request)) };
  },
  async page(request, db) {
    const { entries, cursor, previous } = await db.page(withBounds(request));
    return { entries: entries.map((entry) => ({ key: base64(entry.key), ...toEntry(entry) })), cursor, previous };
  },
  async putJson({ key, json, ...options }, db) {
    return { version: toText((await db.putJson(bytes(key), json, options)).version) };
  },
  async getJson({ key, ...options }, db) {
    return { json: await db.getJson(bytes(key), options) };
  },
  async setJson({ key: encoded, field, to, via, ...options }, db) {
    const key = bytes(encoded);
    const set = (record) => ({ ...record, [field]: to === 'nan' ? [1, Number.NaN] : to });
    const rewrite = async (target, ...rest) => target.putJson(key, set(await target.getJson(key, ...rest)), ...rest);
    if (via === 'update') await db.updateJson(key, set, options);
    else await (via === 'transact' ? db.transact((tx) => rewrite(tx), options) : rewrite(db, options));
  },
  async scanJson(request, db) {
    const json = [];
    for await (const { value } of db.scan({ ...withBounds(request), as: 'json' })) json.push(value);
    return { json };
  },
  async watchJson({ prefix }, db) {
    const all = [];
    for await (const { changes, synced } of db.watch({ prefix: bytes(prefix), initial: true, as: 'json' })) {
      all.push(...changes);
      if (synced) break;
    }
    return { json: all.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ value }) => value) };
  },
  async snapshot({ steps, ...options }, db) {
    const snapshot = await db.snapshot(withBounds(options));
    return { results: await runSteps(steps, snapshot, db, 1).finally(() => snapshot.close()) };
  },
  async transact({ steps, versionsOf, ...options }, db) {
    let runs = 0;
    try {
      const work = (tx) => runSteps(steps, tx, db, ++runs);
      if (versionsOf === undefined) return { results: await db.transact(work, options), runs };
      const { result, versionOf } = await db.transact(work, { ...options, withVersions: true });
      const versions = versionsOf.map((key) => versionOf(bytes(key))).map((each) => (each ? toText(each) : null));
      return { results: result, runs, versions };
    } catch (error) {
      throw Object.assign(error, { runs });
    }
  },
  async deletePrefix({ prefix, ...options }, db) {
    return { deleted: await db.deletePrefix(bytes(prefix), options) };
  },
  async deleteRange(request, db) {
    return { deleted: await db.deleteRange(withBounds(request)) };
  },
  async cancel({ name }) {
    controllers.get(name).abort();
  },
  async txn({ checks = [], reads = [], writes = [], ...options }, db) {
    const txn = { checks: checks.map(toCheck), reads: reads.map(bytes), writes: writes.map(toWrite) };
    const result = await db.txn(txn, options);
    if (!result.ok) {
      const { failed, current } = result;
      return { committed: false, ...failed, key: base64(failed.key), current: current && toText(current) };
    }
    return {
      committed: true,
      reads: result.reads.map((each) => (each === undefined ? null : toEntry(each))),
      writes: result.writes.map((each) => ({ ...each, version: toText(each.version), value: each.value?.toString() })),
    };
  },
  async watchOpen({ name, keys, prefixes, ...options }, db) {
    try {
      if (keys !== undefined) options.keys = keys.map(bytes);
      if (prefixes !== undefined) options.prefixes = prefixes.map(bytes);
      watches.set(name, { feed: db.watch(options) });
    } catch (error) {
      watches.set(name, { error });
    }
  },
  async watchNext({ name }) {
    const watch = watches.get(name);
    if (watch.error !== undefined) throw watch.error;
    const { done, value: batch } = await watch.feed.next();
    if (done)
      throw Object.assign(new Error('The watch ended'), { code: watch.isClosed ? 'CANCELLED' : 'CLIENT_CLOSED' });
    const changes = batch.changes.map(({ key, value, version, ...rest }) => ({
      ...rest,
      key: base64(key),
      value: value && base64(value),
      version: toText(version),
    }));
    return { ...batch, changes, whole: batch.whole || undefined };
  },
  async watchClose({ name }) {
    const watch = watches.get(name);
    watch.isClosed = true;
    await watch.feed?.return();
  },
  async lock({ name, key, value, try: isTry, ...options }, db) {
    const lock = await db[isTry ? 'tryLock' : 'lock'](bytes(key), { ...options, value: bytes(value) });
    if (lock === undefined) return { acquired: false };
    locks.set(name, { lock, db });
    return { acquired: true, token: toText(lock.token) };
  },
  async lockWrite({ name, key, value }) {
    const { lock, db } = locks.get(name);
    const { ok } = await db.txn({
      checks: [lock.check],
      writes: [{ type: 'put', key: bytes(key), value: bytes(value) }],
    });
    return { committed: ok };
  },
  async lockLost({ name }) {
    const { signal } = locks.get(name).lock;
    if (!signal.aborted) await once(signal, 'abort');
  },
  async unlock({ name }) {
    await locks.get(name).lock.release();
  },
  async increment({ key, ...options }, db) {
    const result = await db.increment(bytes(key), counter(options));
    return { value: String(result.value ?? result), expiresAtMs: result.expiresAtMs };
  },
  async touch(request, db) {
    const { key, ...options } = withBytes(request);
    return { found: await db.touch(key, { ttlMs: null, ...options }) };
  },
};

let openTelemetry;
/** Runs `call` with the span of `traceparent` active. OpenTelemetry is loaded by the first traced request. */
const inSpan = async (traceparent, call) => {
  if (traceparent === undefined) return call();
  openTelemetry ??= import('../../packages/norikv-client/test/support/active-span.mjs');
  return (await openTelemetry).withSpan(traceparent, call);
};

const running = new Set();
for await (const line of createInterface({ input: process.stdin })) {
  const { id, op, client, cancelled, cancelAs, traceparent, ...request } = JSON.parse(line);
  if (cancelled) request.signal = AbortSignal.abort();
  if (cancelAs !== undefined) {
    controllers.set(cancelAs, new AbortController());
    request.signal = controllers.get(cancelAs).signal;
  }
  const response = inSpan(traceparent, () => operations[op](request, clients.get(client), client)).then(
    (result) => ({ id, ...result }),
    (error) => {
      const { code, message, details, runs } = error;
      const { current, deleted, expiresAtMs, key, lastKey } = details ?? {};
      const keyed = {
        key: key && base64(key),
        current: current && toText(current),
        lastKey: lastKey && base64(lastKey),
      };
      return {
        id,
        error: { code, message, logged: inspect(error, { depth: 9 }), deleted, expiresAtMs, runs, ...keyed },
      };
    },
  );
  const written = response.then((result) => process.stdout.write(`${JSON.stringify(result)}\n`));
  // These may never end by themselves.
  if (!['watchNext', 'lock', 'lockLost'].includes(op)) running.add(written);
  written.finally(() => running.delete(written));
}
await Promise.all(running);
for (const db of clients.values()) await db.close();
