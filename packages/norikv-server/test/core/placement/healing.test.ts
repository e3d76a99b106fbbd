// What the meta leader's reconciler moves while nodes are absent, and when they return.
import { Rng, VirtualClock } from 'nori-testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { MetaPlacement } from '../../../src/core/cluster/meta-placement.js';
import { PlacementReconciler } from '../../../src/core/placement/placement-reconciler.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { replicaLoads, surplusReplicas } from '../../../src/domain/cluster/placement-plan.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { describeNode, ZonedCluster } from '../../domain/cluster/zoned-cluster.js';

const REPLACE_AFTER_MS = 20_000;
const STEP_MS = 500;

/** Runs the reconciler of n1, which leads the meta group. Each move ends one step after it was planned. */
const reconcile = (cluster: ZonedCluster) => {
  const { state, gone: down } = cluster;
  const clock = new VirtualClock();
  const others = () => [...state.nodes.keys()].filter((id) => id !== 'n1');
  const stateOf = (id: string) => (down.has(id) ? 'dead' : 'alive');
  const listeners = [];
  const membership = {
    peers: () => others().map((id) => ({ nodeId: id, address: '', state: stateOf(id), descriptor: new Uint8Array(0) })),
    onChange: (listener) => {
      listeners.push(listener);
      return () => {};
    },
  };
  const directory = new ClusterDirectory({ nodeId: 'n1', descriptor: { zone: state.zoneOf('n1') }, membership });
  const meta = { leads: true, config: votersOnly([1]) };
  const reconciler = new PlacementReconciler({
    ...{ clock, directory, logger: silentLogger, replaceAfterMs: REPLACE_AFTER_MS },
    connected: () => others().filter((id) => !down.has(id)),
    placement: new MetaPlacement(() => state, directory, undefined),
    client: { propose: async (command) => cluster.apply(command) },
    state: () => state,
    log: {
      control: (group) => (group === META_GROUP ? meta : undefined),
      localReplicas: () => [],
      awaitLeader: async () => {},
    },
  });
  onTestFinished(() => reconciler.close());
  reconciler.wake();
  /** @returns the number of replicas that were copied meanwhile */
  const pass = async (ms: number): Promise<number> => {
    const before = cluster.added;
    for (const listener of listeners) listener();
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      await clock.advanceAsync(STEP_MS);
      for (const [groupIndex, { replicaId }] of surplusReplicas(state, cluster.availabilityOf)) {
        cluster.apply({ type: 'remove-replica', groupIndex, replicaId });
      }
    }
    return cluster.added - before;
  };
  return { down, pass, loadOf: (id: string) => replicaLoads(state).get(id) };
};

describe('a zone that returns after its replicas were replaced', () => {
  const ZONE = ['n3', 'n6', 'n9'];
  const afterLoss = async () => {
    const cluster = new ZonedCluster([...'abcabcabc'], 24);
    const running = reconcile(cluster);
    for (const id of ZONE) running.down.add(id);
    expect(await running.pass(REPLACE_AFTER_MS + 5000)).toBe(24);
    return { cluster, ...running };
  };

  test('receives each group once, although its nodes start one by one', async () => {
    const { cluster, down, pass } = await afterLoss();
    const copies = [];
    for (const id of ZONE) {
      down.delete(id);
      copies.push(await pass(REPLACE_AFTER_MS - 5000));
    }
    expect([copies, cluster.flaws()]).toEqual([[8, 8, 8], []]);
  });

  test('fills up without a node that has not followed within replace-after-s', async () => {
    const { cluster, down, pass, loadOf } = await afterLoss();
    down.delete('n3');
    down.delete('n6');
    expect(await pass(REPLACE_AFTER_MS - 2000)).toBe(16);
    expect(await pass(5000)).toBe(8);
    expect([ZONE.map(loadOf), cluster.flaws()]).toEqual([[12, 12, 0], []]);
  });

  test('keeps no share for a node that is decommissioned', async () => {
    const { cluster, down, pass, loadOf } = await afterLoss();
    cluster.apply({ type: 'decommission', id: 'n9', isLeaving: true });
    down.delete('n3');
    down.delete('n6');
    expect([await pass(3000), loadOf('n3')]).toEqual([24, 12]);
  });
});

test('a short restart in the zone of a dead node does not delay rebalancing', async () => {
  const cluster = new ZonedCluster([...'abcabcabc'], 24);
  const { down, pass } = reconcile(cluster);
  down.add('n9');
  await pass(REPLACE_AFTER_MS + 5000);
  down.add('n3');
  await pass(2000);
  down.delete('n3');
  cluster.join('c');
  expect(await pass(3000)).toBe(8);
});

test('the workers of a returning host receive their replicas together', async () => {
  const cluster = new ZonedCluster(['', '', '', ''], 24);
  for (const id of ['n4~1', 'n4~2']) cluster.apply({ type: 'join', node: describeNode(id) });
  cluster.settle(new Rng(1));
  const { down, pass } = reconcile(cluster);
  for (const id of ['n4', 'n4~1', 'n4~2']) down.add(id);
  await pass(REPLACE_AFTER_MS + 5000);
  let copies = 0;
  for (const id of [...down]) {
    down.delete(id);
    copies += await pass(5000);
  }
  expect(copies).toBe(24);
});
