// Leaders beside a missing link or a slow disk, on real nodes in virtual time.
import { IS_LONG } from 'nori-testkit';
import { afterEach, describe, expect, test } from 'vitest';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { VirtualCluster } from './virtual-cluster.js';
import { put, write } from './watcher.js';

const GROUPS = 6;
const HOUR_MS = 3_600_000;
/** The meta group too. */
const ALL_GROUPS = Array.from({ length: GROUPS + 1 }, (_, i) => asGroupId(i));

let cluster: VirtualCluster;
let ids: string[];
/** One of each group. */
let keys: string[];

afterEach(() => cluster.close());

const run = (ms: number) => cluster.clock.advanceAsync(ms);
const logOf = (id: string) => cluster.nodes[id]!.parts!.opened!.log;
const ledBy = (id: string) => ALL_GROUPS.filter((group) => logOf(id).leaderTerm(group) !== undefined);
const leaders = () => ids.filter((id) => ledBy(id).length > 0);
const terms = (of = ids) =>
  of.flatMap((id) => ledBy(id).map((group) => `${id} ${group} ${logOf(id).leaderTerm(group)}`));
const problemsOf = (id: string) =>
  cluster.nodes[id]!.service!.status()
    .problems.map(({ code, message }) => `${code} ${message}`)
    .join('\n');
const metric = (name: string) =>
  ids.map((id) => cluster.nodes[id]!.registry!.read(name)!.series.reduce((sum, { value }) => sum + value, 0));
const impairments = () => metric('cluster_leader_impairments_total');

const start = async (size: number, leaderPlacement: string, isBlank = false, config = {}) => {
  cluster = new VirtualCluster(size, GROUPS);
  ids = Array.from({ length: size }, (_, i) => `n${i + 1}`);
  await cluster.bootstrap(Object.fromEntries(ids.map((id) => [id, { config: { ...config, leaderPlacement } }])));
  const { router } = cluster.nodes.n1!.parts!;
  keys = [...new Map(Array.from({ length: 99 }, (_, i) => [router!.groupOf(Buffer.from(`k${i}`)), `k${i}`])).values()];
  if (!isBlank)
    await write(
      cluster,
      'n1',
      keys.map((key) => put(key)),
    );
  await run(5_000);
};

const timed = async (work: () => Promise<unknown>) => {
  const startMs = cluster.clock.monotonic();
  await work();
  return cluster.clock.monotonic() - startMs;
};

/** Writes, transactions and scans succeed through these nodes, without waiting for any timeout. */
const expectService = async (through = ids) => {
  for (const id of through) {
    expect(await timed(() => cluster.put(id, keys)), `puts through ${id}`).toBeLessThan(400);
    expect(
      await timed(() =>
        write(
          cluster,
          id,
          keys.map((key) => put(key)),
        ),
      ),
      `transaction through ${id}`,
    ).toBeLessThan(400);
    expect(await timed(() => cluster.keys(id)), `scan through ${id}`).toBeLessThan(400);
  }
};

/** Writes to all groups for a while. Returns the longest virtual time that a write took. */
const writeFor = async (ms: number, through = 'n3') => {
  let longestMs = 0;
  for (const untilMs = cluster.clock.monotonic() + ms; cluster.clock.monotonic() < untilMs; await run(400)) {
    longestMs = Math.max(longestMs, await timed(() => cluster.put(through, keys)));
  }
  return longestMs;
};

const BREAKS = {
  'refuses connections one way': (from, to) => cluster.net.block(from, to, 'refused'),
  'drops connections one way': (from, to) => cluster.net.block(from, to, 'dropped'),
  'drops everything one way': (from, to) => cluster.wires.hold(from, to, HOUR_MS),
  'drops everything': (from, to) => cluster.partition(from, [to]),
};

describe.each(IS_LONG ? ['spread', 'gather', 'auto'] : ['spread', 'auto'])('with leader-placement %s', (placement) => {
  const links = [3, 5].flatMap((size) =>
    Object.keys(BREAKS).flatMap(
      (how) =>
        [
          [size, 'n1', 'n2', how],
          [size, 'n3', 'n1', how],
        ] as const,
    ),
  );
  test.each(links.filter((_, i) => IS_LONG || i % 5 === 0))(
    '%i nodes serve while the link from %s to %s %s',
    async (size, from, to, how) => {
      await start(size, placement);
      BREAKS[how](from, to);
      await run(5_000);
      expect([ledBy(from), ledBy(to)]).toEqual([[], []]);
      await expectService();
      await run(8_000);
      await expectService();
      expect(impairments()).toEqual(ids.map((id) => Number(id === from || id === to)));
      expect(problemsOf(from)).toMatch(new RegExp(`NOT_LEADING .* no link to node ${to}`));
      expect(problemsOf(to)).toContain(`PEER_UNREACHABLE Node ${from}`);
    },
  );

  test('no write waits for a slow disk, until it is the only choice', async () => {
    await start(3, placement);
    cluster.nodes.n1!.syncMs = 500;
    expect(await writeFor(20_000)).toBeGreaterThan(500);
    expect(await writeFor(12_000)).toBeLessThan(50);
    expect(ledBy('n1')).toEqual([]);
    expect(problemsOf('n1')).toMatch(/NOT_LEADING .* 50\d ms per sync, against \d ms/);
    expect(metric('cluster_leader_impaired')).toEqual([1, 0, 0]);
    cluster.nodes.n1!.syncMs = 100;
    cluster.partition('n2', ['n3']);
    await run(10_000);
    expect(ledBy('n1')).toEqual(ALL_GROUPS);
    await cluster.put('n2', keys);
  });

  test('a node that is closed to all others impairs none of them', async () => {
    await start(3, placement);
    for (const id of ['n2', 'n3']) cluster.net.block(id, 'n1', 'dropped');
    await run(15_000);
    expect(impairments()).toEqual([1, 0, 0]);
    await expectService(['n2', 'n3']);
  });
});

test('groups that were never used start beside a missing link', async () => {
  await start(5, 'spread', true);
  cluster.partition('n1', ['n2', 'n4']);
  await run(15_000);
  for (const id of ['n2', 'n4']) await cluster.put(id, keys);
  expect((await cluster.keys('n3')).length).toBe(GROUPS);
});

test('a node that reaches only one of four others is the only one to step aside', async () => {
  await start(5, 'spread');
  cluster.partition('n1', ['n2', 'n3', 'n4']);
  await run(15_000);
  // For its links, and for the quorum.
  expect(impairments()).toEqual([2, 0, 0, 0, 0]);
  await expectService(ids.slice(1));
});

test('every group keeps one leader while all nodes are impaired', async () => {
  await start(4, 'spread');
  cluster.partition('n1', ['n2']);
  cluster.partition('n3', ['n4']);
  await run(10_000);
  const before = terms();
  await run(15_000);
  expect(impairments()).toEqual([1, 1, 1, 1]);
  expect([before.length, terms()]).toEqual([ALL_GROUPS.length, before]);
});

test('a flapping link moves the leaders once, and they return when it is steady', async () => {
  await start(3, 'spread');
  for (let flaps = 0; flaps < 3; flaps++) {
    cluster.net.block('n1', 'n2', 'refused');
    await run(4_000);
    cluster.net.unblock();
    await run(6_000);
    expect(leaders()).toEqual(['n3']);
  }
  expect(impairments()).toEqual([1, 1, 0]);
  await run(25_000);
  expect([leaders(), problemsOf('n1')]).toEqual([ids, '']);
  // After a relapse, they stay away for twice as long.
  cluster.net.block('n1', 'n2', 'refused');
  await run(4_000);
  cluster.net.unblock();
  await run(19_000);
  expect(leaders()).toEqual(['n3']);
});

test('a node that dies, and returns to one peer after the other, moves no other leader', async () => {
  await start(3, 'spread');
  const before = terms(['n1', 'n2']);
  const disk = cluster.nodes.n3!.kill();
  await run(8_000);
  cluster.net.block('n1', 'n3', 'refused');
  cluster.start('n3', { disk });
  await run(5_000);
  cluster.net.unblock();
  await run(10_000);
  expect(impairments()).toEqual([0, 0, 0]);
  expect(terms()).toEqual(expect.arrayContaining(before));
});

test('a node that restarts beside a missing link steps aside again', async () => {
  await start(3, 'spread');
  cluster.net.block('n1', 'n2', 'dropped');
  await run(5_000);
  cluster.start('n2', { disk: cluster.nodes.n2!.kill() });
  await run(15_000);
  expect(leaders()).toEqual(['n3']);
  await expectService();
});

test('disks that slow down together move no leader, and the last one to recover leads again', async () => {
  await start(3, 'spread');
  await writeFor(10_000);
  const before = terms();
  for (const id of ids) cluster.nodes[id]!.syncMs = 200;
  await writeFor(20_000);
  expect([impairments(), terms()]).toEqual([[0, 0, 0], before]);
  for (const id of ['n2', 'n3']) cluster.nodes[id]!.syncMs = 2;
  await writeFor(15_000);
  expect(leaders()).toEqual(['n2', 'n3']);
  cluster.nodes.n1!.syncMs = 2;
  await writeFor(22_000);
  expect(leaders()).toEqual(ids);
});

test('writes are not paced for a follower whose disk is slow', async () => {
  await start(3, 'spread', false, { memtableBytes: 2 ** 26, logSegmentBytes: 2 ** 24 });
  cluster.nodes.n1!.syncMs = 900;
  await writeFor(30_000);
  const large = put(keys[0]!, 'x'.repeat(500_000));
  for (let round = 0; round < 40; round++) {
    expect(await timed(() => write(cluster, 'n3', large))).toBeLessThan(50);
    expect(metric('kv_pacing_peers')).toEqual([0, 0, 0]);
    await run(100);
  }
});
