// The change history of one replica: where it starts, what it costs, and what ends it.
import type { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { Rng, seedFromEnv } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import type { Command } from '../../../src/domain/kv/command.js';
import { watchKeyStreams } from '../../key-streams.js';
import { text, utf8 } from '../fixture.js';
import { batchOf, deleteOf, GROUP, incrementOf, putOf, RecordedGroup, summaryOf, txnOf } from './recorded-group.js';

const NEVER = Number.POSITIVE_INFINITY;
/** Fails once `a` exists. */
const CREATE = batchOf(putOf('a', 'first', { ifAbsent: true }));
const RECREATE = batchOf(putOf('a', 'rejected', { ifAbsent: true }));

let group: RecordedGroup;
afterEach(() => group.close());

const barrier = async () => (await group.complete(group.history.barrier(GROUP, NEVER))).position;
const flush = () => group.complete(group.fixture.store.storage.flush());
const records = async (): Promise<number[]> => [...(await group.effects.read(GROUP, 0, 2 ** 40)).keys()];

const tables = async (): Promise<string[]> =>
  (await group.fixture.fs.readdir('/data/tables'))
    .filter((name) => name.endsWith('.sst'))
    .sort()
    .map((name) => `/data/tables/${name}`);

const removalOf = async (table: string): Promise<void> => {
  while ((await tables()).includes(table)) await new Promise((resolve) => setImmediate(resolve));
};

test('records nothing before the first entry of format 3, which a barrier commits once', async () => {
  group = await RecordedGroup.open();
  const early = await group.append([CREATE], 2);
  await group.append([RECREATE], 2);
  await flush();
  expect([await records(), group.effects.floor(GROUP), (await tables()).length]).toEqual([[], undefined, 1]);
  expect(await group.readAll(group.applied)).toBeUndefined();
  const start = await barrier();
  expect([start.index, await barrier()]).toEqual([early.index + 2, start]);
  const late = await group.append([RECREATE], 2);
  expect([await records(), summaryOf(await group.readAll(start))]).toEqual([[late.index], []]);
  for (const position of [early, { ...start, term: 99 }, { ...late, term: 99 }, { ...late, index: late.index + 1 }]) {
    expect(await group.readAll(position)).toBeUndefined();
  }
});

test('only entries whose effect differs from their content have a record', async () => {
  group = await RecordedGroup.open();
  const start = await barrier();
  await group.append([CREATE, batchOf(putOf('b', '1'), putOf('b', '2', { ttlMs: 5000 }))]);
  await group.append([batchOf(deleteOf('b')), txnOf({ kind: 'put', key: utf8('c'), value: utf8('3'), ttlMs: 0 })]);
  await group.append([batchOf(putOf('d', '4'))], 3, group.clock.now() - 1000);
  expect(await records()).toEqual([]);
  await group.append([batchOf(putOf('e', '5', { ttlMs: 5000 }))], 3, group.clock.now() - 1000);
  await group.append([batchOf(putOf('f', '6'), deleteOf('f'))]);
  await group.append([RECREATE, txnOf(incrementOf('c'), { kind: 'touch', key: utf8('d'), ttlMs: 1 })]);
  expect(await records()).toHaveLength(3);
  const changes = ['put a=first', 'put b=2', 'delete b', 'put c=3', 'put d=4', 'put e=5', 'put c=4', 'touch d'];
  expect(summaryOf(await group.readAll(start))).toEqual(changes);
});

test('without log history, a listener and a pin still get every change, and records go with the log', async () => {
  group = await RecordedGroup.open({ historyBytes: 0 });
  const start = await barrier();
  const heard: string[] = [];
  group.history.listen(GROUP, {
    onEntry: (_, entry) => heard.push(...summaryOf([entry])!),
    onMoved: () => heard.push('moved'),
    onReplaced: () => heard.push('replaced'),
  });
  const pin = group.history.pin(GROUP, start.index)!;
  const first = await group.append([txnOf(incrementOf('n'))]);
  const second = await group.append([txnOf(incrementOf('n'))]);
  await flush();
  await group.pass(61_000);
  expect(summaryOf(await group.readAll(start))).toEqual(['put n=1', 'put n=2']);
  pin.advance(first.index);
  await group.pass(61_000);
  expect(summaryOf(await group.readAll(first))).toEqual(['put n=2']);
  pin.release();
  await group.pass(121_000);
  expect([await records(), group.effects.floor(GROUP), await group.readAll(first)]).toEqual([
    [],
    second.index,
    undefined,
  ]);
  expect(await group.readAll(second)).toEqual([]);
  await group.complete(group.fixture.log.retire(GROUP));
  expect(heard).toEqual(['put n=1', 'put n=2', 'replaced']);
});

test('trimmed records stay refused when a restart brings their entries back', async () => {
  group = await RecordedGroup.open();
  const start = await barrier();
  await group.append([CREATE]);
  const rejected = await group.append([RECREATE]);
  expect(group.effects.trim(new Map([[GROUP, rejected.index]]))).toBe(true);
  await flush();
  group = await group.reopen();
  expect(group.fixture.history.termAt(GROUP, start.index)).toBe(start.term);
  expect([await group.readAll(start), summaryOf(await group.readAll(rejected))]).toEqual([undefined, []]);
});

test('an idle replica reports a growing window, and does not touch the disk', async () => {
  const meter = new RecordingMeter();
  group = await RecordedGroup.open({ meter });
  await group.append([txnOf(incrementOf('n'))]);
  await flush();
  await group.pass(61_000);
  const operations: string[] = [];
  group.fixture.fs.onOperation = ({ kind, path }) => void operations.push(`${kind} ${path}`);
  await group.pass(130_000);
  expect([operations, group.fixture.store.storage.stats().memtableBytes]).toEqual([[], 0]);
  expect(meter.value('kv_history_seconds')).toBeGreaterThan(180);
  expect(meter.value('kv_history_seconds')).toBeLessThan(200);
});

test('a removed replica leaves neither records nor a floor', async () => {
  let replicaId = 1;
  group = await RecordedGroup.open({ replicaIdOf: () => replicaId });
  await group.append([CREATE]);
  await group.append([RECREATE]);
  await group.complete(group.fixture.log.retire(GROUP));
  expect([group.history.applied(GROUP), await tables()]).toEqual([undefined, []]);
  replicaId = 2;
  group = await group.reopen();
  expect(group.effects.floor(GROUP)).toBeUndefined();
  const start = await barrier();
  await group.append([CREATE]);
  expect(summaryOf(await group.readAll(start))).toEqual(['put a=first']);
});

test.each(['plaintext', 'encrypted'])('a crashed repair never turns failed writes into changes (%s)', async (mode) => {
  const rng = new Rng(seedFromEnv());
  const entries: Command[][] = [[CREATE], [RECREATE], [RECREATE]];
  const source = await RecordedGroup.open();
  for (const commands of entries) await source.append(commands);
  group = await RecordedGroup.open({ keyStreams: mode === 'encrypted' ? watchKeyStreams() : undefined });
  const start = await group.append(entries[0]!);
  await group.append(entries[1]!);
  const snapshot = source.snapshot();
  const { fs, store, history, rebuild } = group.fixture;
  // The last entry reaches the log, but not the state machine.
  let persist = (): void => {};
  const persisted = new Promise<void>((resolve) => {
    persist = resolve;
  });
  fs.onOperation = () => persisted;
  group.propose(entries[2]!);
  await group.until(() => history.termAt(GROUP, snapshot.index) === snapshot.term);
  const pausing = rebuild.pause(GROUP);
  persist();
  const paused = await group.complete(pausing);
  expect(paused!.appliedIndex).toBe(snapshot.index - 1);
  const staged = await source.complete(store.snapshots.stage(GROUP, snapshot.read(0)));
  snapshot.release();
  await source.close();
  const crashes: MemoryFileSystem[] = [];
  fs.onOperation = ({ kind }) => void (kind.includes('sync') && crashes.push(fs.crash(rng)));
  await group.complete(paused!.replace(snapshot, staged));
  fs.onOperation = undefined;
  expect(history.termAt(GROUP, start.index)).toBe(start.term);
  expect([await records(), await group.readAll(start)]).toEqual([[], undefined]);
  const outcomes = new Set<string>();
  for (const crashed of [...crashes, fs.crash(rng)]) {
    group = await group.reopen(crashed);
    outcomes.add(JSON.stringify(summaryOf(await group.readAll(start)) ?? 'refused'));
    const resumed = group.applied;
    await group.append([RECREATE, batchOf(putOf('b', '1'))]);
    expect(summaryOf(await group.readAll(resumed))).toEqual(['put b=1']);
  }
  expect([...outcomes]).toEqual(['[]', '"refused"']);
});

test.each(['read', 'scrub', 'compaction', 'start'])(
  'corrupt records that a %s finds end the history, and damage no group',
  async (finder) => {
    group = await RecordedGroup.open({ blockCacheBytes: 0 });
    const start = await group.append([CREATE]);
    const last = await group.append([RECREATE]);
    await flush();
    const [, recordsTable] = (await tables()) as [string, string];
    const { fs } = group.fixture;
    const damaged: unknown[] = [];
    if (finder === 'start') {
      await group.close();
      await fs.unlink(recordsTable);
      group = await RecordedGroup.open({ fs });
    } else fs.openSync(recordsTable, 'write').writeSync(Uint8Array.of(0xee), 5);
    const { storage } = group.fixture.store;
    storage.integrity.onChange(() => damaged.push(...storage.integrity.damage()));
    if (finder === 'read') expect(await group.readAll(start)).toBeUndefined();
    if (finder === 'scrub') await group.complete(storage.integrity.scrub(async () => {}, new AbortController().signal));
    for (let i = 0; finder === 'compaction' && group.effects.floor(GROUP)! < last.index && i < 30; i++) {
      await group.append([RECREATE, batchOf(putOf('0', 'x'), putOf('z', 'x'))]);
      await flush();
    }
    await group.until(() => group.effects.floor(GROUP)! >= last.index, 50);
    await flush();
    await group.complete(removalOf(recordsTable), 50);
    expect([damaged, storage.refusal, text(storage.get(GROUP, utf8('a'))!.value)]).toEqual([[], undefined, 'first']);
    const resumed = group.applied;
    await group.append([RECREATE, txnOf(incrementOf('n'))]);
    group = await group.reopen();
    expect([await group.readAll(start), summaryOf(await group.readAll(resumed))]).toEqual([undefined, ['put n=1']]);
  },
);
