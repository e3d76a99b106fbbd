// What health says during and after planned work, on real nodes in virtual time.
import { expect, test } from 'vitest';
import { TopologyCluster } from './topology-cluster.js';

test('every report shows planned work as progress, and nothing three seconds after it', async () => {
  const cluster = await TopologyCluster.open('abcab', 1, { size: 3, hasDefaultGroups: true, replaceAfterMs: 600_000 });
  const problems = () => cluster.running.flatMap((id) => cluster.nodes[id].service?.status().problems ?? []);
  const seen = new Set();
  const faults = new Set();
  cluster.clock.setTimer(0, function record() {
    for (const problem of problems()) {
      seen.add(problem.code);
      if (problem.severity !== 'planned') faults.add(`${problem.message} ${problem.advice}`);
    }
    cluster.clock.setTimer(250, record);
  });
  const expectAfterwards = async (pattern) => {
    await cluster.run(3000);
    expect([...faults]).toEqual([]);
    expect(cluster.problems).toMatch(pattern);
    await cluster.run(12_000);
  };

  await cluster.settle(cluster.nodes.n1.running.stop('a restart'));
  cluster.kill('n1');
  await cluster.run(10_000);
  await cluster.launch('n1');
  await expectAfterwards(/^$/);
  expect([...seen]).toEqual(expect.arrayContaining(['NODE_AWAY', 'FEW_COPIES']));

  await Promise.all([cluster.launch('n4'), cluster.launch('n5')].map((start) => cluster.settle(start)));
  await cluster.run(5000);
  await expectAfterwards(
    /^(SPLIT_PLANNED [^.]*\. [^.]*run norikv replicas 5\.(?!.*It waits: (?!Too few requests)).*\n?)+$/,
  );

  await cluster.setReplicas(5);
  await expectAfterwards(/^$/);

  await cluster.settle(cluster.nodes.n1.service.split({ groups: 3, force: true, cancel: false }));
  await cluster.until(() => cluster.running.every((id) => cluster.nodes[id].service?.status().groupCount === 3));
  await expectAfterwards(/^$/);
}, 60_000);
