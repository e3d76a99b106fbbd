// Child process for one MultiRaft measurement. It takes a JSON job as its argument and sends the result to its parent.
import { multiWorkloads } from './workloads.mjs';

const job = JSON.parse(process.argv[2]);
try {
  const result = await multiWorkloads[job.workload](job);
  process.send({ result }, () => process.exit(0));
} catch (error) {
  process.send({ error: error.stack }, () => process.exit(1));
}
