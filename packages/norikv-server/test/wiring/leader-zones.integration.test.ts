// The zones of `norikv leaders`, on real nodes in virtual time.
import { expect, test } from 'vitest';
import { FEATURE_LEVEL } from '../../src/domain/cluster/features.js';
import { KEYS, TopologyCluster } from './topology-cluster.js';

const zonesOf = (cluster) => [...new Set(cluster.leaders.map((id) => id && cluster.state.zoneOf(id)))].sort().join();

/** @returns how long it took */
const untilLedBy = async (cluster, zone) => {
  const startMs = cluster.clock.monotonic();
  await cluster.until(() => zonesOf(cluster) === zone, 200);
  return cluster.clock.monotonic() - startMs;
};

test.each(['auto', 'spread', 'gather'])(
  'leaders follow the first healthy zone, and stay: %s',
  async (leaderPlacement) => {
    const cluster = await TopologyCluster.open('cbbaa', 6, { leaderPlacement });
    await cluster.setReplicas(5);
    await cluster.change({ leaderZones: ['a', 'b'] });
    await untilLedBy(cluster, 'a');
    cluster.kill('n4');
    await cluster.run(10_000);
    expect(new Set(cluster.leaders)).toEqual(new Set(['n5']));
    expect(cluster.problems).not.toContain('LEADER_ZONE_UNMET');
    cluster.kill('n5');
    await cluster.run(10_000);
    expect(zonesOf(cluster)).toBe('b');
    expect(cluster.problems).toMatch(/LEADER_ZONE_UNMET 6 Raft groups are led outside the preferred zone a/);
    expect(cluster.metric('cluster_groups_led_elsewhere')).toEqual([6, 6, 6]);
    await cluster.launch('n4');
    expect(await untilLedBy(cluster, 'a')).toBeLessThan(15_000);
    await cluster.launch('n5');
    await cluster.run(45_000);
    expect(new Set(cluster.leaders).size).toBe(leaderPlacement === 'spread' ? 2 : 1);
    const { terms } = cluster;
    for (let round = 0; round < 10; round++) await cluster.put('n1', KEYS).then(() => cluster.run(3000));
    expect([cluster.terms, zonesOf(cluster)]).toEqual([terms, 'a']);
    expect(cluster.problems).not.toContain('LEADER_ZONE_UNMET');
  },
);

test('a node that crashes again and again gets no leaders until it has stayed up', async () => {
  const cluster = await TopologyCluster.open('cba', 2);
  await cluster.change({ leaderZones: ['a', 'b'] });
  await untilLedBy(cluster, 'a');
  const crash = async () => {
    cluster.kill('n3');
    await cluster.run(1000);
    await cluster.launch('n3');
    await cluster.run(15_000);
  };
  for (let round = 0; round < 3; round++) await crash();
  const { terms } = cluster;
  for (let round = 0; round < 5; round++) await crash();
  expect([cluster.terms, zonesOf(cluster)]).toEqual([terms, 'b']);
  expect(await untilLedBy(cluster, 'a')).toBeLessThan(45_000);
});

test.each(['auto', 'spread'])('an impaired node leaves its groups to the next zone: %s', async (leaderPlacement) => {
  const cluster = await TopologyCluster.open('cba', 3, { leaderPlacement });
  await cluster.change({ leaderZones: ['a', 'b'] });
  await untilLedBy(cluster, 'a');
  cluster.nodes.n3.syncMs = 500;
  while (zonesOf(cluster) !== 'b' || cluster.state.groups[0].replicas[0].nodeId !== 'n2') {
    await cluster.put('n1', KEYS).then(() => cluster.run(100));
    expect(cluster.clock.monotonic()).toBeLessThan(120_000);
  }
  cluster.nodes.n3.syncMs = 2;
  for (const endMs = cluster.clock.monotonic() + 90_000; zonesOf(cluster) !== 'a'; await cluster.run(500)) {
    await cluster.put('n1', KEYS.slice(0, 5));
    expect(cluster.clock.monotonic()).toBeLessThan(endMs);
  }
});

test('a split keeps the zones', async () => {
  const cluster = await TopologyCluster.open('cba', 1);
  await cluster.change({ leaderZones: ['a'] });
  await cluster.settle(cluster.nodes.n1.service.split({ groups: 4, force: true, cancel: false }));
  await cluster.until(() => cluster.running.every((id) => cluster.nodes[id].service.status().groupCount === 4));
  await untilLedBy(cluster, 'a');
  await cluster.run(30_000);
  expect(await cluster.topology()).toMatchObject({ leaderZones: ['a'], groupsByLeaderZone: { a: 4 } });
});

test('health says that groups have no replica in the zone, and mistakes are refused', async () => {
  const cluster = await TopologyCluster.open('abcde', 5);
  const { level } = cluster.state;
  await expect(cluster.change({ leaderZones: ['A'] })).rejects.toThrow('No node is in zone "A". The zones are a, b');
  await expect(cluster.change({ leaderZones: ['a', ''] })).rejects.toThrow('No node is in zone ""');
  await expect(cluster.change({ leaderZones: ['a', 'a'] })).rejects.toThrow('listed twice');
  await cluster.change({ leaderZones: [] });
  expect(cluster.state.level).toBe(level);
  const { layout } = cluster;
  await cluster.change({ leaderZones: ['a'] });
  await cluster.run(15_000);
  expect(cluster.problems).toMatch(/LEADER_ZONE_UNMET 2 Raft groups .* no replica there/);
  expect([cluster.layout, cluster.state.level]).toEqual([layout, FEATURE_LEVEL]);
  await cluster.change({ leaderZones: [] });
  await cluster.run(3000);
  expect(cluster.problems).not.toContain('LEADER_ZONE_UNMET');
});
