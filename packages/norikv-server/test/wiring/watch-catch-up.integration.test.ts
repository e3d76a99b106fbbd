// What a watch of whole transactions needs to catch up, beside a partial one. Real nodes in virtual time.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ReplicaChanges } from '../../src/core/changes/replica-changes.js';
import { sleep } from '../../src/core/time/waiting.js';
import { Participant } from '../../src/core/txn/participant.js';
import { ChangeServer } from '../../src/core/watch/change-server.js';
import { ReplicaClient } from '../../src/core/watch/replica-client.js';
import { around } from './split-steps.js';
import { VirtualCluster } from './virtual-cluster.js';
import { put, syncedWatcher, Watcher, type WatchOptions, write } from './watcher.js';

const GROUPS = 8;
const BACKLOG_WRITES = 128;
const ROUND_TRIP_MS = 60;
/** Longer than leaders cache their entries. */
const UNCACHED_MS = 4000;
const VALUE = '.'.repeat(8 * 1024);
let cluster: VirtualCluster;
let counter = 0;

beforeAll(async () => {
  const sizes = { historyBytes: 2 ** 30, memtableBytes: 2 ** 26, logSegmentBytes: 2 ** 22 };
  cluster = new VirtualCluster(3, GROUPS, { leaderPlacement: 'gather', ...sizes });
  await cluster.bootstrap();
}, 60_000);
afterAll(() => cluster.close());

const keyIn = (group: number, prefix = 'k'): string => {
  while (cluster.nodes.n1.parts.router.groupOf(Buffer.from(`${prefix}${++counter}`)) !== group);
  return `${prefix}${counter}`;
};

const cursorOf = async (options: WatchOptions): Promise<string> => {
  const watcher = await syncedWatcher(cluster, 'n1', options);
  watcher.feed.close();
  return watcher.last.cursor;
};

/** Resumes on a node that reads every group from its leader, over a long link. */
const resume = async (options: WatchOptions): Promise<{ watcher: Watcher; ms: number; entries: number[] }> => {
  await cluster.clock.advanceAsync(UNCACHED_MS);
  /** Read from the log, by group. */
  const counts = new Array(GROUPS + 1).fill(0);
  const restores = [
    around(ReplicaClient.prototype, 'appliedIndex', () => 0),
    around(ChangeServer.prototype, 'handle', (read) => sleep(cluster.clock, ROUND_TRIP_MS).then(read)),
    around(ReplicaChanges.prototype, 'read', async (read, group) => {
      const entries = await read();
      counts[group] += entries?.length ?? 0;
      return entries;
    }),
  ];
  const startMs = cluster.clock.monotonic();
  const watcher = await syncedWatcher(
    cluster,
    ['n1', 'n2'].find((id) => !cluster.nodes[id].parts.opened.store.leads(GROUPS)),
    options,
  );
  watcher.feed.close();
  for (const restore of restores) restore();
  return { watcher, ms: cluster.clock.monotonic() - startMs, entries: counts };
};

const other = (i: number): number => 1 + (i % (GROUPS - 1));

test.each<[string, (i: number) => number[]]>([
  ['one group', () => [GROUPS]],
  ['transactions of one group with the others', (i) => (i % 4 === 0 ? [other(i / 4), GROUPS] : [GROUPS])],
  [
    'transactions of all groups',
    (i) => [1 + (i % GROUPS), 1 + ((i + 1 + (Math.floor(i / GROUPS) % (GROUPS - 1))) % GROUPS)],
  ],
])(
  'a whole watch catches up with changes in %s at half the rate of a partial one, or more',
  async (_, groupsOf) => {
    const prefixes = [`p${++counter}:`];
    const [whole, partial] = [await cursorOf({ prefixes }), await cursorOf({ prefixes, partial: true })];
    const txns = Array.from({ length: BACKLOG_WRITES }, (_, i) =>
      groupsOf(i).map((group) => put(keyIn(group, prefixes[0]), VALUE)),
    );
    for (let at = 0; at < txns.length; at += 4) await write(cluster, 'n1', ...txns.slice(at, at + 4));
    const merged = await resume({ prefixes, cursor: whole });
    const unmerged = await resume({ prefixes, cursor: partial, partial: true });
    expect(merged.watcher.changes).toHaveLength(txns.flat().length);
    expect(merged.ms).toBeLessThanOrEqual(2 * unmerged.ms);
  },
  30_000,
);

/** Adds that many entries to the log of each group. */
const fill = async (groups: readonly number[], entries: number): Promise<void> => {
  for (let i = 0; i < entries; i++)
    await write(cluster, 'n1', ...groups.map((group) => put(keyIn(group), '.'.repeat(200))));
};

test('a narrow watch reads only its own transactions from the other groups (rule 32)', async () => {
  const keys = [keyIn(1), keyIn(2)];
  const cursor = await cursorOf({ keys });
  const homes = [GROUPS - 1, GROUPS];
  for (const [i, home] of [...homes, ...homes].entries()) {
    await fill([3, 4, ...homes], 20);
    await write(
      cluster,
      'n1',
      [...keys, keyIn(home)].map((key) => put(key, `${i}`)),
    );
  }
  await fill([3, 4, ...homes], 20);
  const { watcher, entries } = await resume({ keys, cursor });
  expect(watcher.changes).toEqual([0, 1, 2, 3].flatMap((i) => keys.map((key) => `put ${key} ${i}`)));
  // Each has 100.
  expect([entries[3], entries[4]]).toEqual([0, 0]);
  for (const home of homes) expect(entries[home]).toBeLessThan(20);
});

test('a narrow watch skips no decision whose parts are unresolved (rule 32)', async () => {
  const keys = [keyIn(1), keyIn(2)];
  const cursor = await cursorOf({ keys });
  await fill([GROUPS], 20);
  const { promise: isReleased, resolve: release } = Promise.withResolvers();
  around(Participant.prototype, 'resolve', (resolve) => isReleased.then(resolve));
  await write(
    cluster,
    'n1',
    [...keys, keyIn(GROUPS)].map((key) => put(key, '1')),
  );
  await fill([GROUPS], 20);
  await cluster.clock.advanceAsync(UNCACHED_MS);
  const watcher = new Watcher(cluster, 'n1', { keys, cursor });
  onTestFinished(() => watcher.feed.close());
  await cluster.clock.advanceAsync(3000);
  release();
  await cluster.until(() => watcher.isSynced);
  expect(watcher.changes).toEqual(keys.map((key) => `put ${key} 1`));
});
