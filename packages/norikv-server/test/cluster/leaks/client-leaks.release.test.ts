// Neither a node nor the SDK keeps anything for a connection or a call that has ended.
import { IS_SOAK } from 'nori-testkit';
import { onTestFinished, test } from 'vitest';
import { ServerCluster } from '../server-cluster.js';
import { expectNoLeak, FEW_GROUPS, keptForWrites } from './expect-no-leak.js';
import { ownCensus, probeProcesses } from './memory-probe.js';
import { Visitor } from './visitor.js';

const READS = 20;
/** More, because the background work after writes adds noise. */
const WRITES = 60;

test('connections and calls of every kind leave no objects in a node or its clients', async () => {
  const probe = probeProcesses();
  const cluster = await ServerCluster.start({ nodes: 1, tls: true, args: FEW_GROUPS });
  const visitor = await Visitor.connect(cluster, 1);
  onTestFinished(() => visitor.close());
  const processes = { node: () => probe.census(cluster.node(1).pid), clients: ownCensus };
  await expectNoLeak(processes, visitor.reads, READS);
  if (IS_SOAK) await expectNoLeak(processes, visitor.writes, WRITES, keptForWrites(WRITES));
});
