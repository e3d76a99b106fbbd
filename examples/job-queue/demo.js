// Eight consumers work through 100 jobs. A ninth stalls for longer than its lease.
import { setTimeout as sleep } from 'node:timers/promises';
import { NoriClient } from 'norikv-client';
import { claim, complete, enqueue } from './queue.js';

const db = await NoriClient.connect({ endpoints: process.env.NORIKV_ENDPOINTS ?? '127.0.0.1:7447' });
await db.deletePrefix('jobs:');
await Promise.all(Array.from({ length: 100 }, (_, i) => enqueue(db, i)));
const stalled = await claim(db, 500);

const completed = [];
const consumers = Array.from({ length: 8 }, async () => {
  while ((await db.count({ prefix: 'jobs:open:' })) > 0) {
    const job = await claim(db, 10_000);
    if (!job) await sleep(100);
    else if (await complete(db, job, job.value ** 2)) completed.push(job.value);
  }
});
await Promise.all(consumers);
console.log(`${completed.length} completions of ${new Set(completed).size} jobs`);
console.log('late result accepted:', await complete(db, stalled, 0));
await db.close();
