// The metrics of three nodes that share one meter.
import { RecordingMeter } from 'nori-observe';
import { expect, test } from 'vitest';
import { bytes, MultiCluster } from './cluster.js';

const GROUPS = 6;

test('a meter receives roles, elections, durations and staleness', async () => {
  const meter = new RecordingMeter();
  const c = await MultiCluster.start({ groups: GROUPS, meter });
  await c.run(2000);
  const replicas = (role: string) => meter.value('raft_groups', { role });
  expect([replicas('leader'), replicas('follower'), replicas('candidate')]).toEqual([GROUPS, 2 * GROUPS, 0]);
  expect(c.nodes.map(({ multi }) => multi.stats().leading)).toEqual([2, 2, 2]);
  expect(meter.value('raft_elections_total', { result: 'won' })).toBe(GROUPS);
  expect(meter.value('raft_leader_changes_total')).toBe(3 * GROUPS);
  expect(meter.value('raft_groups_without_leader')).toBe(0);
  expect(meter.value('raft_term_max')).toBeGreaterThan(0);
  for (let i = 0; i < 5; i++) await c.settled(c.node(1).group(0).propose(bytes('a')));
  expect(meter.count('raft_commit_duration_seconds')).toBe(5);
  expect(meter.value('raft_commit_duration_seconds')).toBeGreaterThan(0);
  await c.run(2000);
  expect(meter.value('raft_staleness_max_seconds')).toBeLessThan(0.5);
  expect(meter.value('raft_lease_seconds')).toBeGreaterThanOrEqual(0.15);
  expect(meter.value('raft_lease_seconds')).toBeLessThan(0.26);
  expect(meter.value('raft_frames_total', { result: 'sent' })).toBeGreaterThan(100);
  expect(meter.events.filter(({ type }) => type === 'raft.group_created')).toHaveLength(3 * GROUPS);
  expect(meter.events).toContainEqual(
    expect.objectContaining({ type: 'raft.role_changed', role: 'leader', leader: 1 }),
  );
  await c.close();
});

test('metrics count leaderless groups, and drop removed ones', async () => {
  const meter = new RecordingMeter();
  const c = await MultiCluster.start({ meter });
  await c.run(1000);
  for (const peer of ['n1', 'n2']) c.network.disconnect('n3', peer);
  await c.run(5000);
  expect(meter.value('raft_elections_total', { result: 'started' })).toBeGreaterThan(1);
  // All nodes set this shared gauge, so wait until the partitioned node was the last to set it.
  await c.until(() => meter.value('raft_staleness_max_seconds') > 4);
  expect(meter.value('raft_groups_without_leader')).toBe(1);
  await c.settled(c.node(3).multi.removeGroup(0));
  expect(meter.value('raft_groups')).toBe(2);
  expect(meter.value('raft_groups_without_leader')).toBe(0);
  await c.close();
});

test('a single node reports no staleness', async () => {
  const meter = new RecordingMeter();
  const c = await MultiCluster.start({ size: 1, meter });
  await c.run(2000);
  for (let i = 0; i < 3000; i++) {
    void c.node(1).group(0).propose(bytes('a'));
    await c.run(1);
  }
  expect(meter.value('raft_staleness_max_seconds')).toBeLessThan(1);
  await c.close();
});

test('a node that has never heard from a leader is stale until its groups are removed', async () => {
  const meter = new RecordingMeter();
  const c = await MultiCluster.start();
  const node = c.node(3);
  await node.kill();
  for (const peer of ['n1', 'n2']) c.network.disconnect('n3', peer);
  const opening = node.open({ meter });
  await c.run(10);
  await opening;
  void node.create(0, { preferredLeader: 1 });
  await c.run(5000);
  expect(meter.value('raft_staleness_max_seconds')).toBeGreaterThan(4);
  await c.settled(node.multi.removeGroup(0));
  await c.run(1000);
  expect(meter.value('raft_staleness_max_seconds')).toBe(0);
  await c.close();
});
