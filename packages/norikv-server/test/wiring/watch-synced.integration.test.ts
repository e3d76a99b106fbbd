// When a watch is `synced`, on real nodes in virtual time.
import { afterEach, expect, test } from 'vitest';
import { VirtualCluster } from './virtual-cluster.js';
import { keyLedBy, put, syncedWatcher, Watcher, write } from './watcher.js';

let cluster: VirtualCluster;

afterEach(() => cluster.close());

/** Returns a hash tag of a group that n2 leads. */
const start = async (): Promise<string> => {
  cluster = new VirtualCluster(3, 3, { leaderPlacement: 'spread' });
  const options = { config: { historyBytes: 64 * 2 ** 20, memtableBytes: 32 * 2 ** 20 } };
  await cluster.bootstrap({ n1: options, n2: options, n3: options });
  return keyLedBy(cluster, 'n2');
};

const large = (tag: string, count: number) =>
  Array.from({ length: count }, (_, i) => put(`${tag}${i}`, 'x'.repeat(300_000)));

/** For each synced batch, the number of changes up to it. */
const syncedCounts = ({ batches }: Watcher): number[] => {
  let count = 0;
  return [
    ...new Set(
      batches.flatMap(({ changes, synced }) => {
        count += changes.length;
        return synced ? [count] : [];
      }),
    ),
  ];
};

test.each([
  ['the live tail', 100],
  ['the log', 4_000],
])('a paused consumer that catches up from %s is synced only with the last change', async (_, pauseMs) => {
  const tag = await start();
  const watcher = new Watcher(cluster, 'n1', { prefixes: [tag] }, 1);
  await cluster.until(() => watcher.isSynced);
  for (const each of large(tag, 4)) await write(cluster, 'n2', each);
  await cluster.clock.advanceAsync(pauseMs);
  watcher.resume();
  await cluster.clock.advanceAsync(1_000);
  expect(syncedCounts(watcher)).toEqual([0, 4]);
});

test('a slow link from the leader clears synced until the live tail has caught up (rule 15)', async () => {
  const tag = await start();
  const watcher = await syncedWatcher(cluster, 'n1', { prefixes: [tag] });
  for (const from of ['n2', 'n3']) cluster.wires.limit(from, 'n1', 200_000);
  for (const each of large(tag, 6)) await write(cluster, 'n2', each);
  await cluster.clock.advanceAsync(2_200);
  expect(watcher.last).toMatchObject({ synced: false, unreachableGroups: 0 });
  cluster.wires.release();
  await cluster.until(() => watcher.isSynced);
  expect(watcher.changes).toHaveLength(6);
});

test('a leader that responds but has lost its quorum clears synced', async () => {
  const tag = await start();
  const watcher = await syncedWatcher(cluster, 'n2', { keys: [tag] });
  cluster.partition('n2', ['n1', 'n3']);
  await write(cluster, 'n1', put(tag));
  await cluster.clock.advanceAsync(2_000);
  expect([watcher.isSynced, watcher.changes]).toEqual([false, []]);
});

test('busy and idle watches stay synced under steady writes, while other watches keep changing the filter', async () => {
  const tag = await start();
  const busy = await syncedWatcher(cluster, 'n1', { keys: [tag] });
  const unwatched = keyLedBy(cluster, 'n3');
  const idle = await syncedWatcher(cluster, 'n1', { keys: [`${tag}idle`, `${unwatched}idle`] });
  for (let i = 0; i < 40; i++) {
    await write(cluster, 'n2', put(tag), put(unwatched));
    await cluster.clock.advanceAsync(100);
    new Watcher(cluster, 'n1', { keys: [`${tag}${i}`] }).feed.close();
    // It is not waiting when the filter changes.
    busy.resume(1);
  }
  busy.resume();
  await cluster.clock.advanceAsync(10_000);
  expect(busy.changes).toHaveLength(40);
  expect([...busy.batches, ...idle.batches].filter(({ synced }) => !synced)).toEqual([]);
});

test('a stalled watch misses no change that the live tail has filtered out meanwhile', async () => {
  const tag = await start();
  await syncedWatcher(cluster, 'n1', { keys: [`${tag}other`] });
  const stalled = await syncedWatcher(cluster, 'n1', { keys: [tag] });
  stalled.resume(1);
  await write(cluster, 'n2', put(tag, '1'));
  await cluster.clock.advanceAsync(4_000);
  await write(cluster, 'n2', put(tag, '2'));
  await cluster.clock.advanceAsync(1_000);
  stalled.resume();
  await cluster.clock.advanceAsync(1_000);
  expect([stalled.isSynced, stalled.changes]).toEqual([true, [`put ${tag} 1`, `put ${tag} 2`]]);
});

test('changes that follow a batch which the transport was slow to take are not synced', async () => {
  const tag = await start();
  await syncedWatcher(cluster, 'n1', { keys: [tag] });
  const slow = await syncedWatcher(cluster, 'n1', { keys: [tag] });
  slow.resume(1);
  await write(cluster, 'n2', put(tag, '1'));
  await cluster.clock.advanceAsync(1_100);
  await write(cluster, 'n2', put(tag, '2'));
  await cluster.clock.advanceAsync(50);
  slow.resume();
  await cluster.clock.advanceAsync(50);
  expect(slow.batches.slice(-2)).toMatchObject([
    { changes: [{}], synced: false },
    { changes: [], synced: true },
  ]);
});

test('an idle watch stays synced through a leadership transfer', async () => {
  const tag = await start();
  const watcher = await syncedWatcher(cluster, 'n1', { keys: [tag] });
  await cluster.clock.advanceAsync(2_900);
  await cluster.settle(cluster.nodes.n2!.parts!.opened!.log.transferLeaderships());
  await cluster.clock.advanceAsync(5_000);
  expect(watcher.batches.filter(({ synced }) => !synced)).toEqual([]);
});
