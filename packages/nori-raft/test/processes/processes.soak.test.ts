// The fault round of processes.release.test.ts, repeated with all faults, and longer ones. A round takes about 30 s:
//
//   NORI_RAFT_PROCESS_ROUNDS=60 npx vitest run packages/nori-raft/test/processes/processes.soak.test.ts
import { seedFromEnv } from 'nori-testkit';
import { onTestFinished, test } from 'vitest';
import { runFaultRound } from './fault-round.js';
import { ProcessCluster } from './process-cluster.js';

const ROUNDS = Number(process.env.NORI_RAFT_PROCESS_ROUNDS ?? 4);

test('three processes stay linearizable and lose nothing under long faults', {
  timeout: ROUNDS * 180_000,
}, async () => {
  const cluster = await ProcessCluster.start();
  onTestFinished(() => cluster.close());
  const seed = seedFromEnv();
  for (let round = 0; round < ROUNDS; round++)
    await runFaultRound(cluster, { seed: seed + round, faultMs: [100, 3000] });
});
