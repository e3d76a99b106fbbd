// The role that a node reports to its clients, on real nodes in virtual time.
import { NodeRole } from 'norikv-protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { RoleMonitor } from '../../src/core/cluster/role-monitor.js';
import { NodeError } from '../../src/domain/node-error.js';
import { VirtualCluster } from './virtual-cluster.js';

const { LEADER, FOLLOWER, PARTIAL_FOLLOWER, UNSPECIFIED } = NodeRole;

const start = async (size = 3, groups = 1, keys = 'abcdefgh') => {
  const cluster = new VirtualCluster(size, groups);
  onTestFinished(() => cluster.close());
  await cluster.bootstrap();
  await cluster.put('n1', [...keys]);
  await cluster.clock.advanceAsync(3000);
  const ids = Object.keys(cluster.nodes);
  const roleOf = (id) => cluster.nodes[id].service.role();
  return { cluster, roleOf, having: (role) => ids.filter((id) => roleOf(id) === role) };
};

test('a node without a replica has no role, and the roles follow the leadership', async () => {
  const { cluster, having } = await start(4);
  expect([LEADER, FOLLOWER, UNSPECIFIED].map((role) => having(role).length)).toEqual([1, 2, 1]);
  const [next] = having(FOLLOWER);
  await cluster.moveLeader(1, next);
  expect(having(LEADER)).toEqual([next]);
});

test('with several groups, only a node that leads all of them is the leader', async () => {
  const { cluster, having } = await start(3, 2);
  for (const group of [1, 2]) await cluster.moveLeader(group, 'n1');
  expect(having(LEADER)).toEqual(['n1']);
  await cluster.moveLeader(2, 'n2');
  expect(having(LEADER)).toEqual([]);
});

test('groups that have never had a request keep no node from being a follower', async () => {
  const { having } = await start(3, 24, 'a');
  expect([LEADER, FOLLOWER].map((role) => having(role).length)).toEqual([1, 2]);
});

test('a node with replicas of only some groups is a partial follower while all of those are current', async () => {
  const { cluster, having, roleOf } = await start(5, 24, 'abcdefghijklmnopqrstuvwxyz');
  expect(having(PARTIAL_FOLLOWER)).toHaveLength(5);
  for (const other of ['n1', 'n2', 'n3', 'n4']) cluster.wires.hold(other, 'n5', 2500);
  await cluster.clock.advanceAsync(1400);
  expect(roleOf('n5')).toBe(UNSPECIFIED);
  await cluster.clock.advanceAsync(10_000);
  expect(roleOf('n5')).toBe(PARTIAL_FOLLOWER);
});

const FAULTS = {
  'hears nothing from its leader': (cluster, id, leader) => cluster.wires.hold(leader, id, 2500),
  'cannot apply': (cluster, id) => {
    const stalled = vi.spyOn(cluster.nodes[id].parts.opened.store.applier, 'writable');
    stalled.mockReturnValue(
      new Promise((resolve) => cluster.clock.setTimer(2500, () => resolve(stalled.mockRestore()))),
    );
  },
  'refuses clients': (cluster, id) => {
    cluster.nodes[id].service.refuseClients(new NodeError('UNAVAILABLE', 'Replaced.'));
    cluster.clock.setTimer(2500, () => cluster.nodes[id].service.refuseClients(undefined));
  },
};

test.each(Object.keys(FAULTS))('an idle follower keeps its role, and loses it while it %s', async (fault) => {
  const { cluster, having, roleOf } = await start();
  const [[id], [leader]] = [FOLLOWER, LEADER].map(having);
  const sample = vi.fn(() => roleOf(id));
  const monitor = new RoleMonitor(cluster.clock, sample);
  const roles = [monitor.check()];
  const stop = monitor.watch((role) => roles.push(role));
  await cluster.clock.advanceAsync(10_000);
  expect(roles).toEqual([FOLLOWER]);
  FAULTS[fault](cluster, id, leader);
  await cluster.put(leader, ['new']);
  await cluster.clock.advanceAsync(1400);
  expect(roles).toEqual([FOLLOWER, UNSPECIFIED]);
  await cluster.clock.advanceAsync(3000);
  expect(roles).toEqual([FOLLOWER, UNSPECIFIED, FOLLOWER]);
  stop();
  sample.mockClear();
  await cluster.clock.advanceAsync(1000);
  expect(sample).not.toHaveBeenCalled();
});
