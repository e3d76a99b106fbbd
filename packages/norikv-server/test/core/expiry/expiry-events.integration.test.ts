// Expiry events of one group, on a real store with a simulated disk and clock.
import { WriteBatch } from 'nori-lsm';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { afterEach, expect, test, vi } from 'vitest';
import { indexRangeOf } from '../../../src/adapters/storage/lsm-expiry-index.js';
import { ChangeReader } from '../../../src/core/watch/change-reader.js';
import { NO_RANGES } from '../../../src/domain/watch/key-ranges.js';
import { startOf } from '../../../src/ports/expiry-index.js';
import { watchKeyStreams } from '../../key-streams.js';
import {
  batchOf,
  deleteOf,
  GROUP,
  incrementOf,
  putOf,
  RecordedGroup,
  summaryOf,
  txnOf,
} from '../changes/recorded-group.js';
import { text, utf8 } from '../fixture.js';

const DAY_MS = 86_400_000;
let group: RecordedGroup;
let start: RecordedGroup['applied'];

const activate = async () => {
  start = (await group.complete(group.history.barrier(GROUP, Infinity))).position;
};
const open = async (options = {}) => {
  group = await RecordedGroup.open({ historyBytes: 2 ** 26, ...options });
  await activate();
};
afterEach(() => group.close());

const storage = () => group.fixture.store.storage;
const machine = () => group.fixture.store.settledMachine(GROUP);
const append = (...commands) => group.append(commands, 4);
const changes = async () => summaryOf(await group.readAll(start));
const expiries = async () => (await changes()).filter((change) => change.startsWith('expire'));
const flush = () => group.complete(storage().flush());
const indexed = async () => (await storage().expiryIndex.read(GROUP, startOf(0), Infinity, Infinity)).entries;
const putsOf = (count, ttlMs, value = '') =>
  batchOf(...Array.from({ length: count }, (_, i) => putOf(`k${i}`, value, { ttlMs })));
const touchOf = (key, ttlMs) => ({ kind: 'touch', key: utf8(key), ttlMs });
const keepingPutOf = (key, value) => ({ kind: 'put', key: utf8(key), value: utf8(value), ttlMs: 0, keepTtl: true });
/** Lets the time pass, and waits for the sweeps. */
const pass = async (durationMs) => {
  await group.pass(durationMs);
  do await group.complete(group.history.barrier(GROUP, Infinity));
  while (group.history.areExpiriesLate(GROUP));
};
/** Keeps sweeps out of the log. The test's own entries bypass the queue. */
const pauseSweeps = () => group.fixture.store.writes.pause();

test('an idle group logs one event at the expiry, and then nothing', async () => {
  await open();
  const { term, index, timeMs } = await append(batchOf(putOf('a', '1', { ttlMs: 2500 })));
  await group.until(() => group.applied.index > index, 5);
  const expiresAtMs = timeMs + 2500;
  expect(group.applied.timeMs - expiresAtMs).toBeLessThan(20);
  await group.pass(70_000);
  expect((await group.readAll(start)).slice(1)).toMatchObject([
    { changes: [{ kind: 'expire', key: utf8('a'), version: { term, index }, expiresAtMs }] },
  ]);
});

test('a renewed, overwritten or deleted key costs neither an event nor an entry', async () => {
  await open();
  await append(putsOf(3, 2000));
  const { index } = await append(txnOf(touchOf('k0', DAY_MS)), batchOf(putOf('k1', '')), batchOf(deleteOf('k2')));
  await pass(5000);
  expect(group.applied.index).toBe(index);
});

test.each([
  ['a put', batchOf(putOf('k0', 'new')), ['put k0=new']],
  ['a batch that writes it twice', batchOf(putOf('k0', 'x'), putOf('k0', 'y')), ['put k0=y']],
  ['a delete', batchOf(deleteOf('k0')), []],
  ['a touch', txnOf(touchOf('k0', 1000)), []],
  ['an increment', txnOf(incrementOf('k0')), ['put k0=1']],
  ['a put that keeps the TTL', txnOf(keepingPutOf('k0', 'new')), ['put k0=new']],
  [
    'a check',
    { ...batchOf(), txn: { checks: [{ kind: 'absent', key: utf8('k0') }], reads: [], writes: [incrementOf('n')] } },
    ['put n=1'],
  ],
  ['a read', { ...batchOf(), txn: { checks: [], reads: [utf8('k0')], writes: [incrementOf('n')] } }, ['put n=1']],
])('the event precedes %s that overtakes the sweep', async (_, command, after) => {
  await open();
  await append(putsOf(1, 5000));
  const resume = pauseSweeps();
  await group.pass(7000);
  expect(group.history.areExpiriesLate(GROUP)).toBe(true);
  await append(command);
  resume();
  await pass(3000);
  expect(await changes()).toEqual(['put k0=', 'expire k0', ...after]);
});

test('a put reports an expiry that lies beyond the loaded due keys (rule 16)', async () => {
  await open();
  const { timeMs } = await append(putsOf(1, DAY_MS));
  pauseSweeps();
  await group.append([batchOf(putOf('k0', 'new'))], 4, timeMs + DAY_MS);
  expect(await changes()).toEqual(['put k0=', 'expire k0', 'put k0=new']);
});

test('a put leaves the horizon, although no key is due', async () => {
  await open();
  await pass(2000);
  const { horizonMs } = machine();
  await append(putsOf(1, 0));
  expect(machine().timeMs).toBeGreaterThan(horizonMs);
  expect(machine().horizonMs).toBe(horizonMs);
});

test('a put that keeps the TTL has a new version and the old expiry', async () => {
  await open();
  const { timeMs } = await append(putsOf(1, 3000));
  const { index } = await append(txnOf(keepingPutOf('k0', 'new'), keepingPutOf('absent', 'x')));
  await pass(4000);
  expect((await group.readAll(start)).flatMap((entry) => entry.changes).slice(1)).toMatchObject([
    { kind: 'put', value: utf8('new'), version: { index }, expiresAtMs: timeMs + 3000 },
    { kind: 'put', expiresAtMs: 0 },
    { kind: 'expire', key: utf8('k0'), version: { index } },
  ]);
});

test('activation covers the keys of older formats that have not expired yet (rule 16)', async () => {
  group = await RecordedGroup.open();
  await group.append(
    [
      batchOf(
        putOf('gone', '', { ttlMs: 500 }),
        putOf('stored', '', { ttlMs: 4000 }),
        putOf('kept', '', { ttlMs: 4000 }),
      ),
    ],
    1,
  );
  await flush();
  await group.append([batchOf(putOf('kept', ''))], 2);
  await flush();
  await group.append([batchOf(putOf('recent', '', { ttlMs: 5000 }))], 3);
  await group.pass(1000);
  await activate();
  expect(group.history.expiriesSince(GROUP)).toBe(start.index);
  await group.append([batchOf(putOf('late-leader', '', { ttlMs: 6000 }))], 2);
  await pass(8000);
  expect(await expiries()).toEqual(['expire stored', 'expire recent', 'expire late-leader']);
});

test('a get reports a key as expired only once the log has reached its expiry (rule 8)', async () => {
  group = await RecordedGroup.open();
  const { timeMs } = await group.append([batchOf(putOf('k0', '', { ttlMs: 2000 }))], 3);
  await group.pass(3000);
  expect(group.applied.timeMs).toBe(timeMs);
  const absent = Promise.withResolvers();
  const sink = { absent: () => absent.resolve(group.applied.timeMs), value: absent.reject, failed: absent.reject };
  group.fixture.store.reads.get(GROUP, utf8('k0'), 'linearizable', Infinity, sink, 0);
  expect(await group.complete(absent.promise)).toBeGreaterThanOrEqual(timeMs + 2000);
});

test('a watch with expiries resumes only after their activation (rule 16)', async () => {
  group = await RecordedGroup.open();
  const before = await group.append([batchOf(putOf('k0', '', { ttlMs: 500 }))], 3);
  await group.pass(1000);
  await activate();
  const { store } = group.fixture;
  const log = { lastPosition: () => start, termAt: () => start.term };
  const reader = new ChangeReader({ store, history: store.history, log, clock: group.clock });
  const request = { caller: 'n1', ranges: NO_RANGES, bytesMax: 1024, waitMs: 0 };
  const groups = [before, start].map((after) => ({ group: GROUP, after, confirm: true }));
  const results = await group.complete(reader.read({ ...request, groups }));
  expect(results.map(({ status }) => status)).toEqual(['ok', 'ok']);
});

test('compactions and snapshots keep a key until its event', async () => {
  await open();
  await append(putsOf(1, 1000));
  pauseSweeps();
  await group.pass(2000);
  for (let i = 0; i < 10; i++) {
    await append(batchOf(putOf('a', ''), putOf('z', '')));
    await flush();
  }
  await group.until(() => storage().stats().levelTables[0] < 8);
  await group.repair(group.snapshot());
  start = group.applied;
  group = await group.reopen();
  await pass(2000);
  expect(await changes()).toEqual(['expire k0']);
});

test.each([
  { count: 2500, valueBytes: 0, perEntry: 1000 },
  { count: 12, valueBytes: 300_000, perEntry: 4 },
])('$count keys of $valueBytes bytes with one expiry take bounded entries', async ({ count, valueBytes, perEntry }) => {
  await open({ memtableBytes: 2 ** 23, logSegmentBytes: 2 ** 23 });
  const written = await append(putsOf(count, 2000, 'x'.repeat(valueBytes)));
  start = written;
  await pass(4000);
  const events = await expiries();
  expect([events.length, new Set(events).size]).toEqual([count, count]);
  for (const entry of await group.readAll(start)) expect(entry.changes.length).toBeLessThanOrEqual(perEntry);
});

test('a late or repeated sweep repeats no event, also after a restart (rule 16)', async () => {
  await open();
  const { timeMs } = await append(putsOf(1, 1000));
  pauseSweeps();
  await flush();
  const sweep = (horizonMs) =>
    group.append([{ ...batchOf(), sweep: { keys: [utf8('k0')], horizonMs } }], 4, timeMs + 1000);
  for (const horizonMs of [timeMs + 1000, timeMs, timeMs]) await sweep(horizonMs);
  await flush();
  group = await group.reopen();
  expect(machine().horizonMs).toBe(timeMs + 1000);
  await sweep(timeMs);
  expect(await expiries()).toEqual(['expire k0']);
});

test('after a burst of writes, one sweep of 1,000 keys is in flight', async () => {
  await open({ memtableBytes: 2 ** 23, logSegmentBytes: 2 ** 23 });
  const proposals = vi.spyOn(group.fixture.store.writes, 'propose');
  pauseSweeps();
  await append(putsOf(1100, 10));
  await group.until(() => proposals.mock.calls.length > 0);
  await group.pass(10_000);
  expect(proposals.mock.calls.map((call) => call[1].sweep.keys.length)).toEqual([1000]);
});

test('sweeps count as late while the leader has no confirmed time', async () => {
  const time = { now: () => DAY_MS, isConfirmed: () => true, confirming: () => undefined };
  await open({ time });
  await group.append([putsOf(1, DAY_MS)], 4, DAY_MS);
  await group.pass(2000);
  expect(group.history.areExpiriesLate(GROUP)).toBe(false);
  time.isConfirmed = () => false;
  expect(group.history.areExpiriesLate(GROUP)).toBe(true);
});

test('an index that loses entries, also during its build, lets no sweep pass them (rule 16)', async () => {
  await open();
  await append(putsOf(1, DAY_MS));
  const index = storage().expiryIndex;
  const build = () => index.build(GROUP, 0, new AbortController().signal);
  const from = startOf(machine().timeMs);
  const building = build();
  index.onDiscard([indexRangeOf(GROUP)]);
  await building;
  expect(await index.read(GROUP, from, Infinity, 10)).toEqual({ entries: [], next: from });
  await build();
  expect(await indexed()).toHaveLength(1);
});

test('a build does not miss the writes after its start (rule 16)', async () => {
  await open();
  const index = storage().expiryIndex;
  index.onDiscard([indexRangeOf(GROUP)]);
  const building = index.build(GROUP, 0, new AbortController().signal);
  storage().stagePut(GROUP, utf8('late'), utf8(''), 1, 1, group.clock.now() + DAY_MS);
  storage().commit();
  await building;
  expect(await indexed()).toHaveLength(1);
});

test('plain puts read nothing while other keys are due', async () => {
  await open();
  await append(putsOf(10, 5000));
  const resume = pauseSweeps();
  await group.pass(6000);
  const get = vi.spyOn(storage(), 'get');
  await append(batchOf(putOf('a', ''), putOf('b', '', { ttlMs: 100 }), putOf('k3', '')));
  expect(get.mock.calls.map(([, key]) => text(key))).toEqual(['k3']);
  resume();
});

test('the index loses its swept entries, and those of keys that are renewed often', async () => {
  await open({ memtableBytes: 2 ** 23, logSegmentBytes: 2 ** 23 });
  await append(putsOf(1500, 1000));
  await pass(2000);
  const rng = new Rng(1);
  const keys = Array.from({ length: 100 }, () => Buffer.from(rng.bytes(750)).toString('base64'));
  for (let i = 0; i < 60; i++) await append(batchOf(...keys.map((key) => putOf(key, '', { ttlMs: DAY_MS }))));
  await append(batchOf(putOf('last', '', { ttlMs: 1 })));
  await flush();
  expect((await indexed()).length).toBeGreaterThan(7500);
  await pass(130_000);
  const stage = vi.spyOn(WriteBatch.prototype, 'put');
  await append(batchOf(...keys.map((key) => putOf(key, '', { ttlMs: DAY_MS }))));
  expect(stage.mock.calls.filter(([key]) => key[0] === indexRangeOf(GROUP).gte[0])).toEqual([]);
  stage.mockRestore();
  await pass(600_000);
  expect((await indexed()).filter(({ key }) => text(key) !== 'last')).toHaveLength(100);
  start = await group.append([], 4, group.clock.now() + DAY_MS);
  await pass(2000);
  expect(await expiries()).toHaveLength(100);
});

test('a lost index table is rebuilt from the keys', async () => {
  await open();
  await append(putsOf(50, 20_000));
  await flush();
  const { fs } = group.fixture;
  await group.close();
  const tables = (await fs.readdir('/data/tables')).filter((name) => name.endsWith('.sst')).sort();
  expect(tables).toHaveLength(2);
  await fs.unlink(`/data/tables/${tables[1]}`);
  group = await RecordedGroup.open({ fs, historyBytes: 2 ** 20 });
  await pass(25_000);
  expect(storage().integrity.damage()).toEqual([]);
  expect(await expiries()).toHaveLength(50);
});

test('an unreadable key holds the horizon, but not the events of other keys', async () => {
  await open();
  const { timeMs } = await append(putsOf(1, 5000));
  await flush();
  const { fs } = group.fixture;
  await group.close();
  const [table] = (await fs.readdir('/data/tables')).filter((name) => name.endsWith('.sst')).sort();
  await fs.unlink(`/data/tables/${table}`);
  group = await RecordedGroup.open({ fs, historyBytes: 2 ** 20 });
  await append(batchOf(putOf('x', '', { ttlMs: 6000 }), putOf('y', '', { ttlMs: 15_000 })));
  await group.pass(30_000);
  expect(await expiries()).toEqual(['expire x', 'expire y']);
  expect([machine().horizonMs, group.history.areExpiriesLate(GROUP)]).toEqual([timeMs + 4999, true]);
  await append(batchOf(putOf('k0', 'replaced')));
  await group.until(() => !group.history.areExpiriesLate(GROUP), 100);
  expect(await expiries()).toHaveLength(2);
});

const KEYS = [...'abcdefgh'];

const randomCommand = (rng, key) => {
  const ttlMs = rng.pick([0, 1, 20, 900, 4000, 9000]);
  const put = batchOf(putOf(key, '1', { ttlMs }));
  const writes = [touchOf(key, ttlMs), keepingPutOf(key, '2'), incrementOf(key, 1n, undefined, ttlMs)];
  return rng.pick([put, put, batchOf(deleteOf(key)), txnOf(rng.pick(writes))]);
};

/** Follows the changes as a consumer without a clock does, and checks each against the time of its entry. */
const follow = async (state) => {
  for (const entry of await group.complete(group.readAll(start))) {
    for (const { kind, key, version, expiresAtMs } of entry.changes) {
      const before = state.get(text(key));
      expect(kind === 'expire').toBe(before?.expiresAtMs > 0 && before.expiresAtMs <= entry.timeMs);
      if (kind === 'expire') expect({ ...version, expiresAtMs }).toEqual(before);
      if (kind === 'put' || kind === 'touch') state.set(text(key), { ...version, expiresAtMs });
      else state.delete(text(key));
    }
    start = entry;
  }
};

const seeds = Array.from({ length: roundsFromEnv(2, 30, 'NORI_RUNS') }, (_, i) => seedFromEnv() + i);

test.each(seeds)('each expired value has one event, across power losses (seed %i)', async (seed) => {
  const rng = new Rng(seed);
  const keyStreams = seed % 4 >= 2 ? watchKeyStreams() : undefined;
  await open({ keyStreams, memtableBytes: 16_384, tableReads: { diskReads: seed % 2 === 0 ? 'async' : 'sync' } });
  const state = new Map();
  for (let step = 0; step < 120; step++) {
    const choice = rng.int(20);
    if (choice < 2) await flush();
    else if (choice < 3) group = await group.reopen(group.fixture.fs.crash(rng.fork()));
    else if (choice < 6) await group.pass(1000);
    else {
      const commands = rng
        .shuffle([...KEYS])
        .slice(0, 3)
        .map((key) => randomCommand(rng, key));
      await group.append(commands, 4, machine().timeMs + rng.pick([-5, 1, 30, 1000, 5000]));
    }
    await follow(state);
  }
  await pass(25_000);
  await follow(state);
  expect([...state.keys()].sort()).toEqual(KEYS.filter((key) => storage().get(GROUP, utf8(key))));
  expect([...state.values()].filter(({ expiresAtMs }) => expiresAtMs > 0)).toEqual([]);
});
