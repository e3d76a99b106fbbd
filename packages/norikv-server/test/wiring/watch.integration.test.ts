// Watches on real nodes in virtual time. The nodes keep no log history, so only pins and caches retain it.
import { LIMITS } from 'norikv-protocol';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { decodeCursor, encodeCursor } from '../../src/core/watch/cursor.js';
import type { GroupId } from '../../src/domain/cluster/groups.js';
import { sizeOfChanges } from '../../src/domain/peer-calls/read-changes.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { put, queryOf, remove, Watcher, type WatchOptions, write } from './watcher.js';

let cluster: VirtualCluster;
const watchers: Watcher[] = [];

const start = async (size: number, groups: number): Promise<void> => {
  cluster = new VirtualCluster(size, groups, { leaderPlacement: 'spread' });
  await cluster.bootstrap();
};

const open = (nodeId: string, options: WatchOptions, batchesMax?: number): Watcher => {
  watchers.push(new Watcher(cluster, nodeId, options, batchesMax));
  return watchers.at(-1)!;
};

/** Resolves once the watch is synced, or has failed or stalled. */
const watch = async (nodeId: string, options: WatchOptions, batchesMax?: number): Promise<Watcher> => {
  const watcher = open(nodeId, options, batchesMax);
  await cluster.until(() => watcher.isSynced || !!watcher.error || watcher.batches.length === batchesMax, 10);
  return watcher;
};

const received = (watcher: Watcher, count: number): Promise<void> =>
  cluster.until(() => watcher.changes.length >= count || watcher.error !== undefined, 10);

const groupOf = (key: string): GroupId => cluster.nodes.n1!.parts!.router!.groupOf(new TextEncoder().encode(key));
const leaderOf = (key: string): string =>
  Object.keys(cluster.nodes).find((id) => cluster.nodes[id]!.parts!.opened!.store.leads(groupOf(key)))!;
const others = (...nodeIds: string[]): string[] => Object.keys(cluster.nodes).filter((id) => !nodeIds.includes(id));
const numbered = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);

/** Writes to the shard of a hash tag, and outlasts the 10 s for which replicas retain their logs for each other. */
const churn = async (tag: string): Promise<void> => {
  for (const waitMs of [13_000, 1_500]) {
    await write(cluster, 'n1', put(`churn${tag}`, 'x'.repeat(70_000)));
    await cluster.settle(Promise.all(Object.values(cluster.nodes).map(({ service }) => service!.flush())));
    await cluster.clock.advanceAsync(waitMs);
  }
};

afterEach(() => {
  for (const { feed } of watchers.splice(0)) feed.close();
});

describe('on a healthy cluster', () => {
  beforeAll(() => start(3, 6));
  afterAll(() => cluster.close());

  test('starts with an empty batch, then delivers each change once on every node', async () => {
    const all = await Promise.all([watch('n1', { prefixes: ['a:', 'a:1'], keys: ['a:2', 'k'] })]);
    for (const id of ['n2', 'n3']) all.push(await watch(id, { prefixes: ['a:'], keys: ['k'] }));
    expect(all[0]!.batches).toEqual([
      {
        changes: [],
        cursor: expect.stringMatching(/^[\w-]+$/),
        synced: true,
        reset: false,
        unreachableGroups: 0,
        whole: true,
      },
    ]);
    const keys = [...numbered('a:', 20), 'k'];
    await write(cluster, 'n1', ...[...keys, 'a', 'k1'].map((key) => put(key, 'v')));
    await write(cluster, 'n2', remove('k'), remove('a:absent'));
    for (const watcher of all) {
      await received(watcher, 22);
      expect(watcher.changes.toSorted()).toEqual([...keys.map((key) => `put ${key} v`), 'delete k'].sort());
      expect(watcher.changes.indexOf('delete k')).toBeGreaterThan(watcher.changes.indexOf('put k v'));
    }
  });

  test('resumes on another node from every cursor, with the keys in another order', async () => {
    const first = await watch('n1', { keys: ['{r}1', '{r}2'] });
    for (const value of ['a', 'b', 'c']) await write(cluster, 'n1', [put('{r}1', value), put('{r}2', value)]);
    await received(first, 6);
    expect(first.batches.map(({ changes }) => changes.length)).toEqual([0, 2, 2, 2]);
    for (const [at, { cursor }] of first.batches.entries()) {
      const resumed = await watch(`n${(at % 3) + 1}`, {
        keys: ['{r}2', '{r}1'],
        cursor: ` ${cursor}\r\n`,
        initial: true,
      });
      expect(resumed.changes).toEqual(first.changes.slice(2 * at));
    }
  });

  test('rejects bad queries and cursors', async () => {
    const keys = ['{bad}'];
    const { cursor } = (await watch('n1', { keys })).last!;
    const invalid: [WatchOptions, RegExp][] = [
      [{}, /needs a key/],
      [{ keys: [''] }, /key is empty/],
      [{ keys: numbered('k', 1025) }, /limit is 1024/],
      [{ prefixes: ['x'.repeat(1025)] }, /prefix has 1025 bytes/],
      [{ keys, progressIntervalMs: 199 }, /progress interval/],
      [{ keys, cursor: cursor.slice(0, -1) }, /damaged/],
      [{ prefixes: keys, cursor }, /other keys/],
    ];
    for (const [options, message] of invalid) {
      const error = expect.objectContaining({ code: 'INVALID_ARGUMENT', message: expect.stringMatching(message) });
      expect(() => cluster.nodes.n1!.service!.watch(queryOf(options))).toThrow(error);
    }
    const decoded = decodeCursor(cursor);
    const { term, index } = decoded.positions[0]!;
    for (const change of [
      { clusterId: new Uint8Array(16) },
      { positions: [{ term: term + 1, index }] },
      { positions: [{ term, index: index + 1000 }] },
    ]) {
      const watcher = await watch('n2', { keys, cursor: encodeCursor({ ...decoded, ...change }) });
      expect([watcher.error?.code, watcher.batches]).toEqual(['COMPACTED', []]);
    }
  });

  test('an idle watch outlives the log of a busy group, and a stalled one fails instead of skipping (rule 15)', async () => {
    const keys = ['{idle}'];
    const nodeId = others(leaderOf('{idle}'))[0]!;
    const idle = await watch(nodeId, { keys, progressIntervalMs: 200 });
    const stalled = await watch(nodeId, { prefixes: keys }, 1);
    await churn('{idle}');
    expect(idle.last!.cursor).not.toBe(idle.batches[0]!.cursor);
    await write(cluster, 'n1', put('{idle}', 'v'));
    await received(idle, 1);
    expect(idle.changes).toEqual(['put {idle} v']);
    stalled.resume();
    await cluster.until(() => stalled.error !== undefined);
    expect([stalled.error?.code, stalled.changes]).toEqual(['COMPACTED', []]);
  });

  test('reads from a follower if the leader lacks the history', async () => {
    const keys = ['{f}'];
    const first = await watch('n1', { keys });
    first.feed.close();
    const follower = others(leaderOf('{f}'))[1]!;
    const { index } = decodeCursor(first.last!.cursor).positions[0]!;
    const pin = cluster.nodes[follower]!.parts!.opened!.store.history.pin(groupOf('{f}'), index)!;
    await write(cluster, 'n1', put('{f}', 'old'));
    await churn('{f}');
    const resumed = await watch('n1', { keys, cursor: first.last!.cursor });
    expect(resumed.changes).toEqual(['put {f} old']);
    pin.release();
    resumed.feed.close();
    await churn('{f}');
    expect((await watch('n1', { keys, cursor: first.last!.cursor })).error?.code).toBe('COMPACTED');
  });

  test('the initial state is exact at the first cursor, despite writes, truncation and a slow consumer', async () => {
    const keys = numbered('{i}', 1200).sort();
    for (const part of [keys.slice(0, 600), keys.slice(600)])
      await write(
        cluster,
        'n1',
        part.map((key) => put(key, '1')),
      );
    await write(cluster, 'n1', put('exact', '1', 600_000));
    const watcher = await watch('n2', { prefixes: ['{i}'], keys: ['exact', 'absent'], initial: true }, 2);
    expect(watcher.batches).toMatchObject([
      { reset: true, cursor: '', synced: false, changes: [{ expiresAtMs: expect.toSatisfy((ms) => ms > 0) }] },
      { reset: false, cursor: '' },
    ]);
    const [early, late] = [keys[0]!, keys.at(-1)!];
    await write(cluster, 'n1', remove(early), put(late, '2'));
    await write(cluster, 'n1', put(late, '3'));
    await churn('{i}');
    watcher.resume();
    await cluster.until(() => watcher.last!.cursor !== '');
    expect(watcher.batches.filter(({ reset }) => reset)).toHaveLength(1);
    expect(watcher.changes.filter((each) => each.includes(late))).toEqual([`put ${late} 2`, `put ${late} 3`]);
    expect(watcher.state).toEqual({
      ...Object.fromEntries(keys.slice(1).map((key) => [key, '1'])),
      exact: '1',
      [late]: '3',
    });
  });

  test('the initial state starts over if its consumer stalls until the history is gone', async () => {
    await write(cluster, 'n1', put('{s}1', 'a'));
    const watcher = await watch('n3', { prefixes: ['{s}'], initial: true }, 1);
    await write(cluster, 'n1', remove('{s}1'), put('{s}2', 'b'));
    await cluster.clock.advanceAsync(62_000);
    await churn('{s}');
    watcher.resume();
    await cluster.until(() => watcher.isSynced);
    expect(watcher.batches.filter(({ reset }) => reset)).toHaveLength(2);
    expect(watcher.state).toEqual({ '{s}2': 'b' });
  });

  test('many distinct watches share a summarized filter, and each gets only its own changes', async () => {
    const prefixes = numbered('m:', 150).map((each) => `${each}:`);
    const all = prefixes.map((prefix) => open('n1', { prefixes: [prefix] }));
    await cluster.until(() => all.every(({ isSynced }) => isSynced));
    await write(cluster, 'n2', ...prefixes.map((prefix) => put(`${prefix}k`)), put('m:1x'));
    await cluster.until(() => all.every(({ changes }) => changes.length > 0));
    expect(all.map(({ changes }) => changes)).toEqual(prefixes.map((prefix) => [`put ${prefix}k`]));
  });

  test('splits large changes between transactions, and stays below the response limit', async () => {
    const watcher = await watch(others(leaderOf('{big}'))[0]!, { prefixes: ['{big}'] }, 1);
    const { history } = cluster.nodes[leaderOf('{big}')]!.parts!.opened!.store;
    const pin = history.pin(groupOf('{big}'), history.applied(groupOf('{big}'))!.index)!;
    const value = 'x'.repeat(600_000);
    for (const key of numbered('{big}', 4)) await write(cluster, 'n1', [put(`${key}a`, value), put(`${key}b`, value)]);
    watcher.resume();
    await received(watcher, 8);
    pin.release();
    const batches = watcher.batches.filter(({ changes }) => changes.length > 0);
    expect(batches.map(({ changes }) => changes.length)).toEqual([2, 2, 2, 2]);
    for (const { changes } of batches) expect(sizeOfChanges(changes)).toBeLessThan(LIMITS.responseBytesMax);
  });
});

describe('under faults', () => {
  afterEach(() => cluster.close());

  test('follows a leader that moves, freezes or restarts, also without a local replica', async () => {
    await start(4, 4);
    const hosts = cluster.nodes.n1!.parts!.cluster!.peers.membersOf(groupOf('{k}'));
    const outsider = others(...hosts)[0]!;
    const watcher = await watch(outsider, { keys: ['{k}'] });
    const expected: string[] = [];
    const expectDelivery = async (through: string, value: string): Promise<void> => {
      await write(cluster, through, put('{k}', value));
      const writtenMs = cluster.clock.monotonic();
      await received(watcher, expected.push(`put {k} ${value}`));
      expect(watcher.changes).toEqual(expected);
      expect(cluster.clock.monotonic() - writtenMs).toBeLessThan(1_000);
    };
    const frozen = leaderOf('{k}');
    cluster.partition(frozen, others(frozen));
    await expectDelivery(others(frozen, outsider)[0]!, 'frozen');
    cluster.wires.release();
    await churn('{k}');
    const killed = leaderOf('{k}');
    const disk = cluster.nodes[killed]!.kill();
    await expectDelivery(others(killed, outsider)[0]!, 'killed');
    cluster.start(killed, { disk });
    await cluster.until(() => isReady(cluster.nodes[killed]!));
    await cluster.clock.advanceAsync(2_000);
    await cluster.settle(cluster.nodes[leaderOf('{k}')]!.parts!.opened!.log.transferLeaderships());
    await expectDelivery(outsider, 'moved');
  });

  test('paces the reads for stalled consumers, while other watches start and receive changes', async () => {
    await start(1, 1);
    const prefixes = ['{big}'];
    const { cursor } = (await watch('n1', { prefixes })).last!;
    const { history } = cluster.nodes.n1!.parts!.opened!.store;
    history.pin(groupOf('{big}'), history.applied(groupOf('{big}'))!.index);
    await write(cluster, 'n1', put('{big}', 'x'.repeat(LIMITS.valueBytesMax)));
    await cluster.clock.advanceAsync(3_000);
    for (const options of [{ cursor }, { initial: true }]) {
      const stalled = Array.from({ length: 200 }, () => open('n1', { prefixes, ...options }, 1));
      const served = (): Watcher[] => stalled.filter(({ last }) => last?.changes.length === 1);
      const live = await watch('n1', { keys: ['k'] });
      await write(cluster, 'n1', put('k'));
      await received(live, 1);
      await cluster.clock.advanceAsync(500);
      expect(served().length).toBeLessThan(160);
      for (const { feed } of served().slice(0, 100)) feed.close();
      await cluster.until(() => served().length === stalled.length);
      for (const { feed } of watchers.splice(0)) feed.close();
    }
  });

  test('reports a group without quorum while the others continue, and catches up afterwards', async () => {
    await start(5, 5);
    const { peers } = cluster.nodes.n1!.parts!.cluster!;
    const voters = cluster.nodes.n1!.service!.cluster().nodes.filter(({ metaVoter }) => metaVoter);
    const spare = others(...voters.map(({ nodeId }) => nodeId));
    const keys = numbered('q', 50);
    // The meta group must keep its quorum.
    const [lostKey, down] = keys
      .map(
        (key) =>
          [key, peers.membersOf(groupOf(key)).toSorted((a, b) => +spare.includes(b) - +spare.includes(a))] as const,
      )
      .map(([key, hosts]) => [key, hosts.slice(0, 2)] as const)
      .find(([, hosts]) => voters.length === 5 || spare.includes(hosts[0]!))!;
    const liveKey = keys.find((key) => peers.membersOf(groupOf(key)).filter((id) => down.includes(id)).length < 2)!;
    const nodeId = others(...down)[0]!;
    const watcher = await watch(nodeId, { keys: [lostKey, liveKey] });
    const partial = await watch(nodeId, { keys: [lostKey, liveKey], partial: true });
    for (const id of down) cluster.partition(id, others(id));
    await cluster.clock.advanceAsync(6_000);
    await write(cluster, nodeId, put(liveKey));
    await received(watcher, 1);
    await received(partial, 1);
    expect([watcher.last.synced, partial.last.synced, partial.last.unreachableGroups]).toEqual([false, false, 1]);
    expect((await watch(nodeId, { keys: [lostKey] })).error?.message).toMatch(/found no leader of Raft group/);
    cluster.wires.release();
    await cluster.until(() => watcher.isSynced);
    await write(cluster, nodeId, put(lostKey));
    await received(watcher, 2);
    expect(watcher.changes).toEqual([`put ${liveKey}`, `put ${lostKey}`]);
  });

  test('a node that is isolated or stopping ends its watches', async () => {
    await start(3, 3);
    const nodeId = others(leaderOf('{p}'))[0]!;
    const watcher = await watch(nodeId, { keys: ['{p}'] });
    const { cursor } = watcher.last!;
    cluster.partition(nodeId, others(nodeId));
    const isolatedMs = cluster.clock.monotonic();
    await cluster.until(() => watcher.error !== undefined);
    expect(watcher.error!.code).toBe('UNAVAILABLE');
    expect(cluster.clock.monotonic() - isolatedMs).toBeLessThan(6_000);
    cluster.wires.release();
    await cluster.until(() => isReady(cluster.nodes[nodeId]!));
    const resumed = await watch(nodeId, { keys: ['{p}'], cursor });
    cluster.nodes[nodeId]!.parts!.watches!.service.close();
    await cluster.until(() => resumed.error !== undefined);
    expect(resumed.error!.code).toBe('UNAVAILABLE');
    expect((await watch(nodeId, { keys: ['{p}'], cursor })).error?.message).toMatch(/shutting down/);
  });

  test('the initial state continues when its leader dies', async () => {
    await start(3, 3);
    const keys = numbered('{d}', 20);
    await write(
      cluster,
      'n1',
      keys.map((key) => put(key, '1')),
    );
    const leader = leaderOf('{d}');
    const nodeId = others(leader)[0]!;
    const watcher = await watch(nodeId, { keys, initial: true }, 1);
    await write(cluster, nodeId, remove('{d}0'), put('{d}9', '2'));
    cluster.nodes[leader]!.kill();
    watcher.resume();
    await cluster.until(() => watcher.isSynced);
    expect(watcher.batches.filter(({ reset }) => reset)).toHaveLength(1);
    expect(watcher.state).toEqual({ ...Object.fromEntries(keys.slice(1).map((key) => [key, '1'])), '{d}9': '2' });
  });

  test('starts 1,024 groups that were never used', async () => {
    await start(1, 1024);
    const watcher = await watch('n1', { prefixes: [''] });
    await write(cluster, 'n1', ...numbered('k', 20).map((key) => put(key)));
    await received(watcher, 20);
    expect(Object.keys(watcher.state)).toHaveLength(20);
  });
});
