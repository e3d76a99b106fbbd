// The placement of replicas on hosts with several workers. NORI_SEED and NORI_ROUNDS control the random test.
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { replicaLoads, surplusReplicas } from '../../../src/domain/cluster/placement-plan.js';
import { describeNode, ZonedCluster } from './zoned-cluster.js';

const SEED = seedFromEnv();
const ROUNDS = Number(process.env.NORI_ROUNDS ?? 60);

const hostOf = (id) => id.split('~')[0];
const distinctHosts = (ids) => [...new Set(ids.map(hostOf))];
const workersOf = ({ state }, host) => [...state.nodes.keys()].filter((id) => hostOf(id) === host);
const refusalOf = (cluster, command) => cluster.state.apply(command, 1_000_000).code;

const addWorker = (cluster, host) => {
  const ever = [...cluster.state.nodes.keys(), ...cluster.state.removedNodes.keys()];
  const id = `${host}~${ever.filter((each) => hostOf(each) === host).length}`;
  cluster.apply({ type: 'join', node: describeNode(id) });
  cluster.apply({ type: 'set-zone', id, zone: cluster.state.zoneOf(host) });
};

/** Hosts n1, n2, … with these numbers of workers, before any move. */
const clusterOf = (workers, groupCount = 24, zones = workers.map(() => '')) => {
  const cluster = new ZonedCluster(zones, groupCount);
  for (const [at, count] of workers.entries()) for (let n = 1; n < count; n++) addWorker(cluster, `n${at + 1}`);
  return cluster;
};

const settled = (...options) => {
  const cluster = clusterOf(...options);
  cluster.settle(new Rng(SEED));
  return cluster;
};

const flawsOf = (cluster) => {
  const { layout, up, state } = cluster;
  const { replicationFactor } = state.settings;
  const loads = replicaLoads(state);
  const isMisplaced = (members) =>
    members.length !== replicationFactor ||
    distinctHosts(members).length !== replicationFactor ||
    members.some((id) => !up.includes(id));
  const isUneven = (host) => {
    const counts = up.filter((id) => hostOf(id) === host).map((id) => loads.get(id));
    return Math.max(...counts) - Math.min(...counts) > 1;
  };
  return [...layout.filter(isMisplaced).map(String), ...distinctHosts(up).filter(isUneven), ...state.leavingNodes];
};

test('random changes never leave two replicas on a host, and even out the workers of each', () => {
  const rng = new Rng(SEED);
  for (let round = 0; round < ROUNDS; round++) {
    const names = rng.pick([[''], [...'ab'], [...'abc']]);
    const workers = Array.from({ length: rng.range(1, 6) }, () => rng.range(1, 4));
    const zones = workers.map(() => rng.pick(names));
    const cluster = clusterOf(workers, rng.range(1, 40), zones);
    for (let step = 0; step < 6; step++) {
      cluster.settle(rng);
      expect(flawsOf(cluster), `NORI_SEED=${SEED} round ${round} step ${step}`).toEqual([]);
      const id = rng.pick(cluster.up);
      const host = hostOf(id);
      const leave = (leaving) => () => cluster.apply({ type: 'decommission', id: leaving, isLeaving: true });
      const lose = () => workersOf(cluster, host).map((worker) => cluster.gone.add(worker));
      const changes = [() => addWorker(cluster, host), () => cluster.join(rng.pick(names))];
      if (id !== host) changes.push(leave(id));
      if (cluster.gone.size > 0) changes.push(() => cluster.gone.clear());
      else if (distinctHosts(cluster.up).length > 3) changes.push(leave(host), lose);
      rng.pick(cluster.gone.size > 0 ? changes.slice(-1) : changes)();
    }
  }
});

test.each([2, 3, 4, 8])('with %d workers on three hosts, the replicas of a group share a worker number', (count) => {
  const { layout, up } = settled([count, count, count]);
  expect(new Set(layout.map((members) => [...members].sort().join())).size).toBe(count);
  const led = up.map((id) => layout.filter(([leader]) => leader === id).length);
  expect([Math.min(...led), Math.max(...led)]).toEqual([Math.floor(8 / count), Math.ceil(8 / count)]);
});

test('the workers of one or two hosts share the groups, and do not raise the replication factor', () => {
  const alone = settled([4]);
  expect([alone.state.settings.replicationFactor, ...replicaLoads(alone.state).values()]).toEqual([1, 6, 6, 6, 6]);
  expect(settled([3, 3]).state.settings.replicationFactor).toBe(2);
  expect(refusalOf(alone, { type: 'replicate', replicationFactor: 3 })).toBe('INVALID');
});

describe('a lost host', () => {
  const withoutFirst = (workers) => {
    const cluster = settled(workers);
    for (const id of workersOf(cluster, 'n1')) cluster.gone.add(id);
    return cluster;
  };

  test('counts as one failure, and is replaced', () => {
    const cluster = withoutFirst([3, 1, 2, 1]);
    cluster.settle(new Rng(SEED));
    expect([flawsOf(cluster), distinctHosts(cluster.layout.flat()).sort()]).toEqual([[], ['n2', 'n3', 'n4']]);
  });

  test('is not replaced by further workers of the other two', () => {
    expect(withoutFirst([1, 3, 3]).plan()).toEqual([]);
  });
});

describe('during a move between two workers', () => {
  const moving = () => {
    const cluster = clusterOf([2, 2, 1], 1);
    cluster.apply({ type: 'add-replica', groupIndex: 0, nodeId: 'n1~1' });
    return cluster;
  };
  const surplusOf = ({ state, availabilityOf }) => surplusReplicas(state, availabilityOf).get(0)?.nodeId;

  test('one of the two gives way, even if another host is lost', () => {
    const cluster = moving();
    cluster.gone.add('n3');
    expect(surplusOf(cluster)).toBe('n1');
    cluster.gone.add('n1~1');
    expect(surplusOf(cluster)).toBe('n1~1');
  });

  test('one of the two gives way, even if another replica has been removed', () => {
    const cluster = moving();
    const { replicaId } = cluster.state.groups[0].replicas.find(({ nodeId }) => nodeId === 'n3');
    cluster.apply({ type: 'remove-replica', groupIndex: 0, replicaId });
    expect(surplusOf(cluster)).toBe('n1');
    cluster.settle(new Rng(SEED));
    expect(flawsOf(cluster)).toEqual([]);
  });

  test('a node that replaces a lost disk gets a replica', () => {
    const cluster = moving();
    cluster.apply({ type: 'replace-node', node: { ...describeNode('n3'), incarnation: 'blank-7f' }, formerNumber: 3 });
    expect([cluster.layout[0].toSorted(), surplusOf(cluster)]).toEqual([['n1', 'n1~1', 'n2', 'n3'], 'n1']);
  });

  test('the meta group refuses a second such move', () => {
    expect(refusalOf(moving(), { type: 'add-replica', groupIndex: 0, nodeId: 'n2~1' })).toBe('NODE_BUSY');
  });
});

describe('membership', () => {
  test('a decommission counts hosts', () => {
    const cluster = settled([3, 3, 3]);
    expect(refusalOf(cluster, { type: 'decommission', id: 'n1', isLeaving: true })).toBe('TOO_FEW_NODES');
    cluster.apply({ type: 'decommission', id: 'n1~2', isLeaving: true });
    cluster.settle(new Rng(SEED));
    expect([workersOf(cluster, 'n1'), flawsOf(cluster)]).toEqual([['n1', 'n1~1'], []]);
  });

  test('a host leaves with all its workers, and its main worker last', () => {
    const cluster = settled([3, 1, 1, 1]);
    cluster.apply({ type: 'decommission', id: 'n1', isLeaving: true });
    expect(refusalOf(cluster, { type: 'join', node: describeNode('n1~3') })).toBe('NODE_BUSY');
    expect(refusalOf(cluster, { type: 'decommission', id: 'n1~1', isLeaving: false })).toBe('NODE_BUSY');
    cluster.settle(new Rng(SEED));
    expect([...cluster.state.removedNodes.keys()].at(-1)).toBe('n1');
    expect(workersOf(cluster, 'n1')).toEqual([]);
  });

  test('a worker cannot join without its main worker', () => {
    expect(refusalOf(clusterOf([1]), { type: 'join', node: describeNode('n2~1') })).toBe('UNKNOWN_NODE');
  });
});
