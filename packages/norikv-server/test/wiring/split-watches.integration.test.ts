// Watches across the split of the only Raft group. Real nodes in virtual time.
import { expect, onTestFinished, test } from 'vitest';
import { SplitParticipant } from '../../src/core/split/split-participant.js';
import { sleep } from '../../src/core/time/waiting.js';
import { decodeCursor, encodeCursor } from '../../src/core/watch/cursor.js';
import { ONLY_GROUP } from '../../src/domain/cluster/split-state.js';
import { NEW_GROUPS, SplitCluster } from './split-cluster.js';
import { around, holdBeforeCommit, holdBeforeSeal, isSealed, leaderOf } from './split-steps.js';
import { TransactCluster } from './transact-cluster.js';
import { isReady } from './virtual-cluster.js';
import { put, syncedWatcher, Watcher, write } from './watcher.js';

const KEYS = Array.from({ length: 10 }, (_, i) => `k${i}`);
const ALL = { prefixes: [''] };
const QUIET = { keys: ['quiet'], progressIntervalMs: 60_000 };
const COMPACTED = { code: 'COMPACTED' };

const start = async (size: number): Promise<SplitCluster> => {
  const cluster = await SplitCluster.start(size, { historyBytes: 2 ** 24 });
  onTestFinished(() => cluster.close());
  return cluster;
};

const putAll = (cluster, value) => write(cluster, 'n1', ...KEYS.map((key) => put(key, value)));
const resume = (cluster, query, { last }, id = 'n1') => syncedWatcher(cluster, id, { ...query, cursor: last.cursor });
const spareOf = ({ nodes }): string =>
  Object.keys(nodes).find((id) => !nodes.n1.parts.cluster.peers.membersOf(ONLY_GROUP).includes(id));

test('the watches of every member continue, with each change and expiry once (rule 23)', async () => {
  const cluster = await start(4);
  const forms = [
    [QUIET, ['put quiet after']],
    [{ keys: ['k0'] }, ['put k0 before', 'put k0 after']],
    [{ keys: KEYS }, KEYS.flatMap((key) => [`put ${key} before`, `put ${key} after`])],
    [{ prefixes: ['{tag}'] }, ['put {tag}a after']],
    [{ prefixes: ['ttl'], expiries: true }, KEYS.flatMap((key) => [`put ttl${key}`, `expire ttl${key}`])],
  ];
  const watches = [];
  for (const id of Object.keys(cluster.nodes)) {
    for (const [query, expected] of forms) watches.push([id, query, expected, await syncedWatcher(cluster, id, query)]);
  }
  const { release } = await holdBeforeSeal(cluster);
  await write(cluster, 'n1', ...KEYS.flatMap((key, i) => [put(key, 'before'), put(`ttl${key}`, '', 50 + 100 * i)]));
  release();
  await cluster.untilSplit();
  await write(cluster, 'n1', ...[...KEYS, 'quiet', '{tag}a'].map((key) => put(key, 'after')));
  // Replicas move to the fourth member meanwhile.
  await cluster.clock.advanceAsync(5000);
  for (const [id, query, expected, before] of watches) {
    expect(before.error.code).toBe('UNAVAILABLE');
    const after = await resume(cluster, query, before, id);
    expect([...before.changes, ...after.changes].sort()).toEqual(expected.toSorted());
  }
}, 30_000);

test('the last cursor comes at once, in a batch that no SDK skips (rule 23)', async () => {
  const cluster = await start(1);
  const watcher = await syncedWatcher(cluster, 'n1', QUIET);
  const { store } = cluster.nodes.n1.parts.opened;
  let pausedMs: number;
  around(store.writes, 'pause', (pause) => {
    pausedMs = cluster.clock.monotonic();
    return pause();
  });
  await putAll(cluster, '');
  await cluster.begin();
  await cluster.until(() => isSealed(cluster.nodes.n1), 1);
  expect(cluster.clock.monotonic() - pausedMs).toBeLessThan(20);
  const unsynced = watcher.batches.flatMap(({ synced, cursor }) => (synced ? [] : decodeCursor(cursor).positions));
  expect(unsynced.at(-1)?.index).toBe(store.position(ONLY_GROUP).index);
});

test('a cursor from before the seal, or from another history, gets COMPACTED (rule 23)', async () => {
  const cluster = await start(1);
  const queries = [ALL, QUIET];
  const watchers = [await syncedWatcher(cluster, 'n1', ALL), await syncedWatcher(cluster, 'n1', QUIET)];
  await putAll(cluster, '');
  await cluster.split();
  for (const [at, query] of queries.entries()) {
    const last = decodeCursor(watchers[at].last.cursor);
    const [end] = last.positions;
    const others = [
      ...['term', 'index', 'timeMs'].flatMap((name) => [-1, 1].map((by) => ({ [name]: end[name] + by }))),
      { timeMs: undefined },
    ].map((other) => ({ positions: [{ ...end, ...other }] }));
    for (const other of [...others, { positions: [end, end] }, { clusterId: new Uint8Array(16) }]) {
      const cursor = encodeCursor({ ...last, ...other });
      await expect(syncedWatcher(cluster, 'n1', { ...query, cursor })).rejects.toMatchObject(COMPACTED);
    }
  }
});

test('the last cursor still resumes after a power loss (rule 23)', async () => {
  const cluster = await start(1);
  const watcher = await syncedWatcher(cluster, 'n1', ALL);
  await cluster.split();
  await putAll(cluster, '');
  cluster.start('n1', { disk: cluster.nodes.n1.kill() });
  await cluster.untilSplit();
  expect((await resume(cluster, ALL, watcher)).changes).toHaveLength(KEYS.length);
});

test('a split waits for a slow consumer, but only briefly for a stalled one (rule 23)', async () => {
  const cluster = await start(1);
  const { release } = await holdBeforeSeal(cluster);
  const [slow, stalled] = [1, 1].map((batchesMax) => new Watcher(cluster, 'n1', ALL, batchesMax));
  await cluster.until(() => stalled.last !== undefined);
  await putAll(cluster, '');
  release();
  await cluster.clock.advanceAsync(800);
  slow.resume();
  await cluster.clock.advanceAsync(700);
  expect(cluster.splitOf().phase).toBe('done');
  await cluster.untilSplit();
  expect([...slow.changes, ...(await resume(cluster, ALL, slow)).changes]).toHaveLength(KEYS.length);
  await expect(resume(cluster, ALL, stalled)).rejects.toMatchObject(COMPACTED);
});

test('an entry after the last cursors aborts the attempt, whose cursors then get COMPACTED (rule 23)', async () => {
  const cluster = await start(1);
  const watcher = await syncedWatcher(cluster, 'n1', QUIET);
  const { writes } = cluster.nodes.n1.parts.opened.store;
  // As if another node had become the leader.
  around(writes, 'pause', () => () => {});
  let aborted: Pick<Watcher, 'last'>;
  around(SplitParticipant.prototype, 'seal', async (seal) => {
    if (aborted === undefined) await new Promise((done) => writes.propose(ONLY_GROUP, { kind: 'barrier' }, done));
    aborted ??= { last: watcher.last };
    return seal();
  });
  await cluster.split();
  await expect(resume(cluster, QUIET, aborted)).rejects.toMatchObject(COMPACTED);
  await resume(cluster, QUIET, watcher);
});

/** Splits while a transaction is decided. Its resolve reaches the queue after a delay, or never. */
const splitBeforeResolve = async (delayMs: number | undefined) => {
  const cluster = await TransactCluster.start(1, 1);
  onTestFinished(() => cluster.close());
  const watcher = await syncedWatcher(cluster, 'n1', ALL);
  const { n1 } = cluster.nodes;
  around(n1.parts.opened.store.writes, 'propose', (propose, _group, { kind }) => {
    if (kind !== 'resolve') propose();
    else if (delayMs !== undefined) void sleep(n1.clock, delayMs).then(propose);
  });
  await cluster.settle(cluster.client()(async (tx) => tx.put('a', String(await tx.count()))));
  const begin = { type: 'begin-split', attempt: 0, groupCount: NEW_GROUPS };
  await cluster.settle(n1.parts.cluster.metaClient.propose(begin, 5000));
  await cluster.until(() => n1.parts.router?.groupCount === NEW_GROUPS && isReady(n1));
  return { watcher, resumed: resume(cluster, ALL, watcher) };
};

test('a decided transaction is resolved and delivered before the seal (rule 23)', async () => {
  const { watcher, resumed } = await splitBeforeResolve(700);
  expect([watcher.changes, (await resumed).changes]).toEqual([['put a 0'], []]);
});

test("only resolves pass the pause of a split, and none passes a cut's pause beside it (rule 23)", async () => {
  const cluster = await start(1);
  await putAll(cluster, '');
  const { writes } = cluster.nodes.n1.parts.opened.store;
  const [endSplit, endCut] = [writes.pause(), writes.pause()];
  const applied = [];
  const attempt = { home: ONLY_GROUP, term: 1, counter: 1 };
  const resolve = { kind: 'resolve', step: { kind: 'resolve', attempt, index: 0, commits: false } };
  for (const command of [resolve, { kind: 'barrier' }]) {
    writes.propose(ONLY_GROUP, command, (error) => applied.push(error ?? command.kind));
  }
  const appliedAfter = async (endPause = () => {}) => {
    endPause();
    writes.passResolves(ONLY_GROUP);
    await cluster.clock.advanceAsync(50);
    return applied;
  };
  expect(await appliedAfter()).toEqual([]);
  expect(await appliedAfter(endCut)).toEqual(['resolve']);
  expect(await appliedAfter(endSplit)).toEqual(['resolve', 'barrier']);
});

test('no watch continues past a transaction that only the split has committed (rule 23)', async () => {
  await expect((await splitBeforeResolve(undefined)).resumed).rejects.toMatchObject(COMPACTED);
});

test('a node that has not learned of the split does not permanently refuse a new cursor (rule 23)', async () => {
  const cluster = await start(4);
  await syncedWatcher(cluster, 'n1', ALL);
  const [spare, leader] = [spareOf(cluster), leaderOf(cluster)];
  const others = Object.keys(cluster.nodes).filter((id) => id !== spare);
  const { commit } = await holdBeforeCommit(cluster);
  cluster.partition(spare, others);
  await commit(leader);
  await cluster.until(() => cluster.nodes[leader].parts.watches && cluster.nodes[leader].parts.router.groupCount > 1);
  await cluster.until(() => isReady(cluster.nodes[leader]));
  for (const query of [ALL, QUIET]) {
    const watcher = await syncedWatcher(cluster, leader, query);
    const early = new Watcher(cluster, spare, { ...query, cursor: watcher.last.cursor });
    await cluster.until(() => early.error !== undefined || early.last?.unreachableGroups > 0);
    // After either, an SDK tries another node with the same cursor.
    expect(['UNAVAILABLE', watcher.last.cursor]).toContain(early.error?.code ?? early.last.cursor);
  }
}, 30_000);

test('a cursor of several groups gets COMPACTED after a rollback to one (rule 23)', async () => {
  const cluster = await start(1);
  const last = decodeCursor((await syncedWatcher(cluster, 'n1', ALL)).last.cursor);
  const cursor = encodeCursor({ ...last, positions: [...last.positions, ...last.positions] });
  await expect(syncedWatcher(cluster, 'n1', { ...ALL, cursor })).rejects.toMatchObject(COMPACTED);
});
