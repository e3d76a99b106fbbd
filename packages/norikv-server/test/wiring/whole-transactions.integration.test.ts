// Watches of transactions over several groups (docs/rules.md, 32). Real nodes in virtual time, each leading one group.
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { sleep } from '../../src/core/time/waiting.js';
import { Resolver } from '../../src/core/txn/resolver.js';
import { ChangeServer } from '../../src/core/watch/change-server.js';
import { decodeCursor, encodeCursor } from '../../src/core/watch/cursor.js';
import { ResponseBudget } from '../../src/core/watch/response-budget.js';
import { BASE_LEVEL } from '../../src/domain/cluster/features.js';
import { BASE, hasReleased, importReleasedNode } from '../cluster/released-build.js';
import { check, incrementOf, txnOf } from '../core/txns.js';
import { around } from './split-steps.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { put, syncedWatcher, Watcher, type WatchOptions, write } from './watcher.js';

const GROUPS = [1, 2, 3];
const [PARTICIPANT, , HOME] = GROUPS;
let cluster: VirtualCluster;
let counter = 0;

const start = async (options = {}): Promise<void> => {
  cluster = new VirtualCluster(3, GROUPS.length, { leaderPlacement: 'spread', historyBytes: 2 ** 26 });
  await cluster.bootstrap(options);
};

/** An unused key in each group. A transaction's home is its highest group. */
const freshKeys = (): string[] =>
  GROUPS.map((group) => {
    while (cluster.nodes.n1.parts.router.groupOf(Buffer.from(`k${++counter}`)) !== group);
    return `k${counter}`;
  });

const watch = async (options: WatchOptions, nodeId = 'n1'): Promise<Watcher> => {
  const watcher = await syncedWatcher(cluster, nodeId, options);
  onTestFinished(() => watcher.feed.close());
  return watcher;
};

const putAll = (keys: readonly string[], value: string): Promise<unknown> =>
  write(
    cluster,
    'n1',
    keys.map((key) => put(key, value)),
  );

/** Delays the responses with a group's changes. */
const delay = (group: number, delayMs: number): (() => void) =>
  around(ChangeServer.prototype, 'read', async (read, { groups }) => {
    const results = await read();
    if (groups.some((each) => each.group === group)) await sleep(cluster.clock, delayMs);
    return results;
  });

/** The values of the keys after each batch with changes. */
const statesOf = ({ batches }: Watcher, keys: readonly string[]): string[] => {
  const state = new Map<string, string>();
  return batches.flatMap(({ changes }) => {
    for (const { key, value } of changes) state.set(Buffer.from(key).toString(), Buffer.from(value).toString());
    return changes.length === 0 ? [] : keys.map((key) => state.get(key) ?? '-').join('');
  });
};

const valuesOf = ({ changes }: Watcher, key: string): string[] =>
  changes.flatMap((change) => (change.startsWith(`put ${key} `) ? change.split(' ')[2] : []));

const settle = (): Promise<void> => cluster.clock.advanceAsync(3000);

const machines = () =>
  Object.values(cluster.nodes).flatMap(({ parts }) => GROUPS.map((group) => parts.opened.store.settledMachine(group)));

describe('at the current feature level', () => {
  beforeAll(() => start(), 60_000);
  afterAll(() => cluster.close());

  test('a watch activates the copies in all groups before it starts (rule 32)', async () => {
    const watcher = await watch({ keys: freshKeys().slice(0, 2) });
    await settle();
    expect([watcher.last.whole, machines().every(({ logsCopies }) => logsCopies)]).toEqual([true, true]);
  });

  test.each([
    ['participant', PARTICIPANT],
    ['home', HOME],
  ])('a transaction arrives whole and in the order of each key, although its %s is slow (rule 32)', async (_, slow) => {
    const [a, , h] = freshKeys();
    const watchers = [await watch({ keys: [a, h] }, 'n1'), await watch({ keys: [a, h] }, 'n2')];
    delay(slow, 300);
    await settle();
    await putAll([a], '1');
    await putAll([a, h], '2');
    await putAll([a], '3');
    await settle();
    for (const watcher of watchers) {
      expect([valuesOf(watcher, a), valuesOf(watcher, h)]).toEqual([['1', '2', '3'], ['2']]);
      expect(['1-', '22', '32']).toEqual(expect.arrayContaining(statesOf(watcher, [a, h])));
      expect(watcher.batches.filter(({ synced }) => !synced)).toEqual([]);
    }
  });

  test('a transaction arrives whole if its home has no watched key (rule 32)', async () => {
    const [a, b, h] = freshKeys();
    const watcher = await watch({ keys: [a, b] });
    delay(PARTICIPANT, 300);
    await settle();
    await putAll([a, b, h], '1');
    await settle();
    expect(statesOf(watcher, [a, b])).toEqual(['11']);
  });

  test('a decision that the home rejects delivers nothing, live or from the log (rule 32)', async () => {
    const [a, , h] = freshKeys();
    const watcher = await watch({ keys: [a, h] });
    const txn = txnOf({ checks: [check(h, 'present')], writes: [incrementOf(a), incrementOf(h)] });
    const request = { txn, identity: undefined, deadlineMs: cluster.clock.monotonic() + 5000, cancelled: false };
    expect(await cluster.settle(cluster.nodes.n1.forwarder.txn(request))).toMatchObject({ ok: false });
    await cluster.clock.advanceAsync(5000);
    const resumed = await watch({ keys: [a, h], cursor: watcher.batches[0].cursor }, 'n2');
    expect([watcher.changes, resumed.changes]).toEqual([[], []]);
  });

  test('a part that an inquiry resolves arrives once (rule 32)', async () => {
    const [a, , h] = freshKeys();
    const watcher = await watch({ keys: [a, h] });
    around(Resolver.prototype, 'commit', async () => {});
    await putAll([a, h], '1');
    await settle();
    expect([watcher.changes.length, machines().some(({ txns }) => txns.hasLocks)]).toEqual([2, false]);
  });

  test('a watch resumes from each of its cursors with exactly the later changes (rule 32)', async () => {
    const keys = freshKeys();
    const watcher = await watch({ keys });
    for (let i = 0; i < 4; i++) await putAll(i % 2 === 0 ? keys : keys.slice(0, 2), `${i}`);
    await settle();
    watcher.feed.close();
    let delivered = 0;
    for (const [at, { cursor, changes }] of watcher.batches.entries()) {
      delivered += changes.length;
      const resumed = new Watcher(cluster, `n${1 + (at % 3)}`, { keys, cursor });
      await settle();
      resumed.feed.close();
      expect([resumed.isSynced, resumed.changes.toSorted()]).toEqual([
        true,
        watcher.changes.slice(delivered).toSorted(),
      ]);
    }
    expect(delivered).toBe(10);
  });

  test('a watch that resumes between a decision and its resolve repeats no part (rule 32)', async () => {
    const [a, , h] = freshKeys();
    const watcher = await watch({ keys: [a, h] });
    around(Resolver.prototype, 'commit', async () => {});
    await putAll([a, h], '1');
    await settle();
    const { cursor } = watcher.batches.find(({ changes }) => changes.length > 0);
    const resumed = await watch({ keys: [a, h], cursor }, 'n2');
    expect([watcher.changes.length, resumed.changes]).toEqual([2, []]);
  });

  test.each([
    ['its decision', 1],
    ['its resolve', 0],
  ])(
    'after a cursor without starts that has passed only %s, the rest of a transaction arrives once (rule 32)',
    async (_, passed) => {
      const [a, , h] = freshKeys();
      const keys = [a, h];
      const partial = await watch({ keys, partial: true });
      const before = decodeCursor(partial.last.cursor);
      await putAll(keys, '1');
      await settle();
      const after = decodeCursor(partial.last.cursor);
      expect([partial.last.whole, after.starts, partial.changes.length]).toEqual([undefined, undefined, 2]);
      const positions = before.positions.with(passed, after.positions[passed]);
      const resumed = await watch({ keys, cursor: encodeCursor({ ...before, positions }) }, 'n3');
      expect([resumed.last.whole, resumed.changes]).toEqual([true, [`put ${keys[1 - passed]} 1`]]);
    },
  );

  test('a watch with partial refuses a cursor after which it would repeat parts (rule 32)', async () => {
    const keys = freshKeys();
    const { cursor } = (await watch({ keys })).last;
    await expect(watch({ keys, cursor, partial: true })).rejects.toMatchObject({ code: 'COMPACTED' });
  });

  test('a watch that waits for one group holds only the shares of two responses from the others (rule 32)', async () => {
    const keys = freshKeys();
    const first = await watch({ keys });
    first.feed.close();
    for (let i = 0; i < 32; i++) await putAll(keys, `${i % 10}`.repeat(30_000));
    await settle();
    let [heldBytes, mostBytes] = [0, 0];
    around(ResponseBudget.prototype, 'hold', (hold, _, bytes) => {
      heldBytes += bytes;
      mostBytes = Math.max(mostBytes, heldBytes);
      hold();
    });
    const restore = delay(HOME, 1000);
    const watcher = new Watcher(cluster, 'n1', { keys, cursor: first.last.cursor });
    onTestFinished(() => watcher.feed.close());
    await cluster.clock.advanceAsync(900);
    expect([watcher.changes, mostBytes > 0 && mostBytes < 800 * 1024]).toEqual([[], true]);
    restore();
    await cluster.until(() => watcher.isSynced, 10);
    expect(watcher.changes).toHaveLength(96);
    expect(statesOf(watcher, keys).filter((state) => new Set(state).size > 1)).toEqual([]);
  }, 30_000);
});

test.skipIf(lacking(hasReleased(BASE.commit), 'fetch the full git history'))(
  'a stored log without copies is not delivered as whole (rule 32)',
  async () => {
    const below = { build: await importReleasedNode(), config: { holdFeatureLevel: BASE_LEVEL - 1 } };
    await start({ n1: below, n2: below, n3: below });
    onTestFinished(() => cluster.close());
    const [a, , h] = freshKeys();
    const held = await syncedWatcher(cluster, 'n1', { keys: [a, h] });
    await putAll([a, h], '1');
    await settle();
    expect([held.last.whole, held.changes.length]).toEqual([undefined, 2]);
    expect(machines().some((machine) => machine?.logsCopies)).toBe(false);
    const { cursor } = held.last;
    for (let i = 0; i < 24; i++) await putAll([a, h], `${i % 10}`.repeat(100_000));
    await settle();
    const disks = Object.entries(cluster.nodes).map(([id, node]) => [id, node.kill()]);
    for (const [id, disk] of disks) cluster.start(id, { disk });
    await cluster.until(() => Object.values(cluster.nodes).every(isReady));
    const whole = await syncedWatcher(cluster, 'n1', { keys: [a, h], cursor: held.last.cursor });
    await putAll([a, h], '2');
    await settle();
    expect([whole.last.whole, statesOf(whole, [a, h])]).toEqual([true, ['22']]);

    // The backlog from before the level has no copies, also for a watch that resumes within it.
    const late = await syncedWatcher(cluster, 'n1', { keys: [a, h], cursor });
    const first = late.batches.find(({ changes }) => changes.length > 0);
    const later = await syncedWatcher(cluster, 'n2', { keys: [a, h], cursor: first.cursor });
    for (const { batches, last } of [late, later]) {
      const backlog = batches.filter(({ changes }) => changes.length > 0).slice(0, -1);
      expect([new Set(backlog.map(({ whole }) => whole)), last.whole]).toEqual([new Set([undefined]), true]);
    }
  },
  120_000,
);
