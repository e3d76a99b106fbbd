// Child process for one Raft core measurement. It takes a JSON job as its argument and sends the result to its parent.
import { simulate } from './simulation.mjs';
import { raftWorkloads } from './workloads.mjs';

const WORKLOADS = { ...raftWorkloads, simulate };

const job = JSON.parse(process.argv[2]);
try {
  const result = await WORKLOADS[job.workload](job);
  process.send({ result });
  process.disconnect();
} catch (error) {
  process.send({ error: error.stack }, () => process.exit(1));
}
