// Child process for one storage measurement. It takes a JSON job as its argument and sends the result to its parent.

import { load } from './load.mjs';
import { appends } from './log.mjs';
import { fill, fillLog, open, replay } from './opening.mjs';
import { workloads } from './workloads.mjs';

const WORKLOADS = { ...workloads, load, fill, open, fillLog, replay, appends };

const job = JSON.parse(process.argv[2]);
try {
  const result = await WORKLOADS[job.workload](job);
  process.send({ result });
  if (result.mustBeKilled) setInterval(() => undefined, 1000);
  else process.disconnect();
} catch (error) {
  process.send({ error: error.stack }, () => process.exit(1));
}
