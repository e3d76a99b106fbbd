// The placement of replicas and leaders in clusters with zones. NORI_SEED and NORI_ROUNDS control the random tests.
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { replicaLoads, surplusReplicas } from '../../../src/domain/cluster/placement-plan.js';
import { describeNode, ZonedCluster } from './zoned-cluster.js';

const SEED = seedFromEnv();
const ROUNDS = Number(process.env.NORI_ROUNDS ?? 60);

const zonesOf = (cluster: ZonedCluster): Set<string> =>
  new Set(cluster.layout.map((members) => members.map((id) => cluster.state.zoneOf(id)).sort()).map(String));

const leaderSpread = ({ up, layout }: ZonedCluster): number => {
  const counts = up.map((id) => layout.filter(([leader]) => leader === id).length);
  return Math.max(...counts) - Math.min(...counts);
};

describe('the first placement', () => {
  test('is the best possible, and needs no move', () => {
    const rng = new Rng(SEED);
    for (let round = 0; round < ROUNDS; round++) {
      const names = [...'abcde'].slice(0, rng.range(1, 5));
      const zones = Array.from({ length: rng.range(3, 10) }, () => rng.pick(names));
      const cluster = new ZonedCluster(zones, rng.range(1, 40));
      expect([...cluster.flaws(), ...cluster.plan()], `NORI_SEED=${SEED} ${zones}`).toEqual([]);
    }
  });

  test("lets a node's groups fail over to all nodes of the other zones", () => {
    const { layout } = new ZonedCluster([...'abcabcabc'], 24);
    expect(new Set(layout.filter((members) => members.includes('n1')).flat()).size).toBe(7);
  });

  test('has two replicas in one zone and one in the other, if there are two', () => {
    expect(zonesOf(new ZonedCluster([...'aabb'], 24))).toEqual(new Set(['a,a,b', 'a,b,b']));
    expect(zonesOf(new ZonedCluster([...'aaaab'], 24))).toEqual(new Set(['a,a,b']));
  });
});

test('random changes end in the best possible placement, and no move worsens a spread (rule 11)', () => {
  const rng = new Rng(SEED);
  for (let round = 0; round < ROUNDS; round++) {
    const names = [...'abcde'].slice(0, rng.range(1, 5));
    const zones = Array.from({ length: rng.range(1, 8) }, () => rng.pick(names));
    const cluster = new ZonedCluster(zones, rng.range(1, 40));
    while (cluster.up.length < 3) cluster.join(rng.pick(names));
    for (let step = 0; step < 5; step++) {
      cluster.settle(rng);
      expect(cluster.flaws(), `NORI_SEED=${SEED} round ${round} step ${step}`).toEqual([]);
      const id = rng.pick(cluster.up);
      const zone = rng.pick(names);
      const additions = [() => cluster.join(zone), () => cluster.apply({ type: 'set-zone', id, zone })];
      const losses = [() => cluster.gone.add(id), () => cluster.apply({ type: 'decommission', id, isLeaving: true })];
      rng.pick([...additions, () => cluster.gone.clear(), ...(cluster.up.length > 3 ? losses : [])])();
    }
  }
});

test('leaders balance to within one as a cluster grows to nine nodes', () => {
  const rng = new Rng(SEED);
  const cluster = new ZonedCluster(['', '', ''], 24);
  while (cluster.up.length < 9) {
    cluster.join('');
    cluster.settle(rng);
    expect(leaderSpread(cluster), `NORI_SEED=${SEED}`).toBeLessThanOrEqual(1);
  }
});

test('adding zones by a rolling restart moves nothing until the last node has one', () => {
  const cluster = new ZonedCluster(new Array(6).fill(''), 24);
  for (const [at, id] of cluster.up.entries()) {
    expect(cluster.plan()).toEqual([]);
    cluster.apply({ type: 'set-zone', id, zone: 'abc'[at % 3]! });
  }
  const misplaced = cluster.layout.filter((members) => cluster.pairsInOneZone(members) > 0).length;
  cluster.settle(new Rng(1));
  expect([zonesOf(cluster), cluster.flaws()]).toEqual([new Set(['a,b,c']), []]);
  expect(cluster.added).toBeLessThanOrEqual(misplaced + 3);
});

test('a node without a zone gets its share, and no group gets two replicas in a named zone', () => {
  const cluster = new ZonedCluster([...'abcabc'], 28);
  cluster.join('');
  cluster.settle(new Rng(SEED));
  expect(new Set(replicaLoads(cluster.state).values())).toEqual(new Set([12]));
  expect(cluster.flaws()).toEqual([]);
});

test('a node that reuses an ID in another zone ends up with the replicas that suit that zone', () => {
  const cluster = new ZonedCluster([...'abcabc'], 24);
  cluster.apply({ type: 'replace-node', node: { ...describeNode('n1'), incarnation: 'blank-7f' }, formerNumber: 1 });
  expect(cluster.state.zoneOf('n1')).toBe('a');
  cluster.apply({ type: 'set-zone', id: 'n1', zone: 'b' });
  cluster.settle(new Rng(SEED));
  expect(cluster.flaws()).toEqual([]);
});

describe('nodes that are gone', () => {
  test('are replaced in the other zones if they share a zone, which gets its replicas back when it returns', () => {
    const rng = new Rng(SEED);
    const cluster = new ZonedCluster([...'abcabc'], 24);
    cluster.gone.add('n3').add('n6');
    cluster.settle(rng);
    expect([zonesOf(cluster), cluster.flaws()]).toEqual([new Set(['a,a,b', 'a,b,b']), []]);
    cluster.gone.clear();
    cluster.settle(rng);
    expect([zonesOf(cluster), cluster.flaws()]).toEqual([new Set(['a,b,c']), []]);
  });

  test('keep their replicas in groups that have lost their quorum', () => {
    const cluster = new ZonedCluster([...'aaabbb'], 24);
    const withoutQuorum = () => cluster.layout.filter((members) => members.filter((id) => id <= 'n3').length === 2);
    const before = withoutQuorum();
    cluster.gone.add('n1').add('n2').add('n3');
    cluster.settle(new Rng(SEED));
    expect([zonesOf(cluster), withoutQuorum()]).toEqual([new Set(['a,a,b', 'b,b,b']), before]);
  });

  test('are not replaced if they are in different zones of a small cluster', () => {
    const cluster = new ZonedCluster([...'abcabc'], 24);
    cluster.gone.add('n1').add('n2');
    expect(cluster.plan()).toEqual([]);
  });
});

describe('a large cluster with absent nodes in different zones', () => {
  const clusterOf = (nodes: number) => new ZonedCluster([...'abc'.repeat(nodes)].slice(0, nodes), 72);
  const groupsOn = ({ layout }: ZonedCluster, ...ids: string[]) =>
    layout.filter((members) => ids.every((id) => members.includes(id)));
  /** A node of another zone than n1, which does or does not share a group with it. */
  const otherThanN1 = (cluster: ZonedCluster, shares: boolean): string =>
    cluster.up.find((id) => cluster.state.zoneOf(id) !== 'a' && groupsOn(cluster, 'n1', id).length > 0 === shares)!;

  test.each([
    [20, 2, false],
    [21, 2, true],
    [30, 3, false],
    [31, 3, true],
  ])('replaces them only if they are fewer than a tenth (%d nodes, %d gone) (rule 11)', (nodes, gone, moves) => {
    const cluster = clusterOf(nodes);
    for (let number = 1; number <= gone; number++) cluster.gone.add(`n${number}`);
    expect(cluster.plan().length > 0).toBe(moves);
  });

  test('counts hosts, not their workers', () => {
    const cluster = clusterOf(12);
    for (const id of cluster.up) cluster.apply({ type: 'join', node: describeNode(`${id}~1`) });
    cluster.gone.add('n1').add('n2');
    expect(cluster.plan()).toEqual([]);
  });

  test('heals completely, and then survives the next two', () => {
    const cluster = clusterOf(30);
    cluster.gone.add(otherThanN1(cluster, false)).add('n1');
    cluster.settle(new Rng(SEED));
    expect(cluster.flaws()).toEqual([]);
    cluster.gone.add(cluster.up[0]!).add(cluster.up.find((id) => cluster.state.zoneOf(id) === 'a')!);
    expect(cluster.plan()).not.toEqual([]);
  });

  test('moves every group except those without a quorum, also for a decommission and a new node (rule 11)', () => {
    const cluster = clusterOf(30);
    const other = otherThanN1(cluster, true);
    const stuck = groupsOn(cluster, 'n1', other);
    const survivor = stuck[0]!.find((id) => id !== 'n1' && id !== other)!;
    const leaving = cluster.up.findLast((id) => !stuck.flat().includes(id))!;
    cluster.gone.add('n1').add(other);
    for (const id of [survivor, leaving]) cluster.apply({ type: 'decommission', id, isLeaving: true });
    cluster.settle(new Rng(SEED));
    expect([groupsOn(cluster, 'n1'), groupsOn(cluster, other)]).toEqual([stuck, stuck]);
    expect(cluster.state.nodes.has(leaving)).toBe(false);
    cluster.join('a');
    cluster.settle(new Rng(SEED));
    expect(groupsOn(cluster, cluster.up.at(-1)!).length).toBeGreaterThan(5);
  });

  test('replaces a node that is gone, and leaves the replicas of one that may return', () => {
    const cluster = clusterOf(30);
    const other = otherThanN1(cluster, false);
    const kept = groupsOn(cluster, other);
    cluster.gone.add('n1');
    cluster.down.add(other);
    cluster.join('b');
    cluster.join('c');
    cluster.settle(new Rng(SEED));
    expect([groupsOn(cluster, 'n1'), groupsOn(cluster, other)]).toEqual([[], kept]);
  });

  test('abandons a new replica whose node is gone too, which could never catch up', () => {
    const cluster = clusterOf(30);
    cluster.join('a');
    cluster.gone.add('n1');
    const [command] = cluster.plan();
    cluster.apply(command);
    cluster.gone.add(command.nodeId);
    expect(surplusReplicas(cluster.state, cluster.availabilityOf).get(command.groupIndex)!.nodeId).toBe(command.nodeId);
  });
});

test('admits a 73rd node, but no further worker of it', () => {
  const cluster = new ZonedCluster(new Array(72).fill(''), 1);
  cluster.apply({ type: 'join', node: describeNode('n73') });
  expect(() => cluster.apply({ type: 'join', node: describeNode('n73~1') })).toThrow('at most 72 workers');
});

test('1,024 groups on 50 nodes in unequal zones take few moves to use a new node', () => {
  const zones = [...'a'.repeat(25), ...'b'.repeat(20), ...'cccc'];
  const cluster = new ZonedCluster(zones, 1024);
  expect(cluster.plan()).toEqual([]);
  cluster.join('c');
  cluster.settle(new Rng(SEED));
  expect(zonesOf(cluster)).toEqual(new Set(['a,b,c']));
  expect(cluster.added).toBe(Math.floor(1024 / 5));
  expect(leaderSpread(cluster)).toBeLessThanOrEqual(1);
});
