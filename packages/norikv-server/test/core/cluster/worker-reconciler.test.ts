import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { WorkerReconciler } from '../../../src/core/cluster/worker-reconciler.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { describeNode, ZonedCluster } from '../../domain/cluster/zoned-cluster.js';

const clusterOf = (workers) => {
  const cluster = new ZonedCluster(
    workers.map(() => ''),
    6,
  );
  for (const [at, count] of workers.entries()) {
    for (let n = 1; n < count; n++) cluster.apply({ type: 'join', node: describeNode(`n${at + 1}~${n}`) });
  }
  return cluster;
};

/** Runs the reconciler of n1 once. */
const reconcile = async ({ state }, workers, changes = {}) => {
  const reconciler = new WorkerReconciler({
    ...{ clock: new VirtualClock(), logger: silentLogger, nodeId: 'n1', workers, isAuto: false },
    ...{ state: () => state, isConfirmed: () => true },
    client: { propose: async (command) => ({ result: state.apply(command, state.epoch + 1), state }) },
    ...changes,
  });
  reconciler.wake();
  await new Promise(setImmediate);
  reconciler.close();
  return { admission: reconciler.admission, leaving: [...state.leavingNodes] };
};

test('surplus workers leave, and stay if they are wanted again in time', async () => {
  const cluster = clusterOf([3, 3, 3]);
  expect((await reconcile(cluster, 1)).leaving).toEqual(['n1~1', 'n1~2']);
  expect((await reconcile(cluster, 2)).leaving).toEqual(['n1~2']);
});

test('a start that the meta group has not registered changes and admits nothing', async () => {
  expect(await reconcile(clusterOf([3, 1, 1]), 1, { isConfirmed: () => false })).toEqual({ leaving: [] });
});

test('a node that is being decommissioned keeps no worker, and gets none', async () => {
  const cluster = clusterOf([2, 1, 1, 1]);
  cluster.apply({ type: 'decommission', id: 'n1', isLeaving: true });
  expect(await reconcile(cluster, 3)).toMatchObject({ leaving: ['n1', 'n1~1'], admission: { room: 0 } });
});

test('a full cluster admits nodes but no further worker, and auto then gives way', async () => {
  const cluster = clusterOf([24, 24, 24]);
  expect((await reconcile(cluster, 25)).admission).toMatchObject({ room: 0, obstacle: expect.stringContaining('72') });
  expect(cluster.state.apply({ type: 'join', node: describeNode('n1~24') }, 999).code).toBe('NODE_BUSY');
  cluster.apply({ type: 'join', node: describeNode('n4') });
  const { admission, leaving } = await reconcile(cluster, 24, { isAuto: true });
  expect([admission.wanted, leaving.length]).toEqual([18, 6]);
});
