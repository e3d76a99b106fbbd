// Processes jobs until the queue is empty. With `node worker.js DIR NUMBER`, it kills itself during the first attempt
// of that job.
import { JobQueue } from './job-queue.js';

const [dir, fatal] = process.argv.slice(2);
const queue = await JobQueue.open(dir);

for (let job = await queue.reserve(); job !== undefined; job = await queue.reserve()) {
  console.log(`doing ${job.payload} (attempt ${job.attempts})`);
  // Simulates a crash without any cleanup.
  if (job.number === Number(fatal) && job.attempts === 1) process.kill(process.pid, 'SIGKILL');
  await queue.ack(job);
}

await queue.close();
