// Expiries in watches, on real nodes in virtual time.
import { afterEach, expect, test, vi } from 'vitest';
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

test('every watch gets an expiry, marked if it asks, live and from a cursor', async () => {
  const key = await start();
  const plain = await syncedWatcher(cluster, 'n1', { keys: [key], progressIntervalMs: 60_000 });
  const asking = await syncedWatcher(cluster, 'n1', { keys: [key], expiries: true });
  await write(cluster, 'n3', put(key, 'v', 300));
  await cluster.clock.advanceAsync(4_000);
  expect(asking.changes).toEqual([`put ${key} v`, `expire ${key}`]);
  expect(plain.changes).toEqual([`put ${key} v`, `delete ${key}`]);
  expect(asking.batches.every(({ expiries, synced }) => expiries && synced)).toBe(true);
  expect(plain.batches.map(({ changes, expiries }) => [changes.length, expiries])).toEqual([
    [0, undefined],
    [1, undefined],
    [1, undefined],
  ]);
  const { cursor } = asking.batches[0]!;
  expect((await syncedWatcher(cluster, 'n3', { keys: [key], cursor })).changes).toEqual(plain.changes);
  expect((await syncedWatcher(cluster, 'n3', { keys: [key], cursor, expiries: true })).changes).toEqual(asking.changes);
});

test('late sweeps clear synced, and a watch still gets its first cursor', async () => {
  const keys = [await start()];
  const plain = await syncedWatcher(cluster, 'n1', { keys });
  const asking = await syncedWatcher(cluster, 'n1', { keys, expiries: true });
  const late = vi.spyOn(cluster.nodes.n2!.parts!.opened!.store.history, 'areExpiriesLate').mockReturnValue(true);
  const loading = new Watcher(cluster, 'n3', { keys, expiries: true, initial: true });
  await cluster.clock.advanceAsync(600);
  expect([plain.isSynced, asking.isSynced]).toEqual([false, false]);
  expect(loading.last).toMatchObject({ synced: false, cursor: expect.stringMatching(/./) });
  late.mockRestore();
  await cluster.clock.advanceAsync(600);
  expect([asking.isSynced, loading.isSynced]).toEqual([true, true]);
});
