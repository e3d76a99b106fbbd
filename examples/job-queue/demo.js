// Eight consumers send 100 receipts. One job fails once, one always fails, and a ninth consumer outlasts its lease.
import { setTimeout as sleep } from 'node:timers/promises';
import { NoriClient } from 'norikv-client';
import { JobQueue } from './queue.js';

const db = await NoriClient.connect({ endpoints: process.env.NORIKV_ENDPOINTS ?? '127.0.0.1:7447' });
await db.deletePrefix('jobs:{demo}:');
await db.deletePrefix('job-demo:');
const queue = new JobQueue(db, 'demo', { attempts: 3, retryMs: 50 });

// The outbox: an order and its job are committed together, or not at all.
const placeOrder = (order) =>
  db.transact((tx) => {
    tx.putJson(`job-demo:order:${order}`, { state: 'paid' });
    queue.enqueue(tx, { order });
  });
await placeOrder(0);
const stalled = await new JobQueue(db, 'demo', { leaseMs: 500 }).claim();
await Promise.all(Array.from({ length: 99 }, (_, i) => placeOrder(i + 1)));

const sendReceipt = ({ payload, attempts }) => {
  if (payload.order === 7 && attempts === 1) throw new Error('mail server busy');
  if (payload.order === 13) throw new Error('no such address');
};
const countReceipt = (tx) => tx.increment('job-demo:receipts');

const consumers = Array.from({ length: 8 }, async () => {
  for (;;) {
    const job = await queue.claim();
    if (job === undefined) {
      if ((await db.count({ prefix: queue.duePrefix })) === 0) return;
      await sleep(100);
      continue;
    }
    try {
      sendReceipt(job);
    } catch (error) {
      await queue.fail(job, error);
      continue;
    }
    await queue.complete(job, countReceipt);
  }
});
await Promise.all(consumers);

console.log('late result accepted:', await queue.complete(stalled, countReceipt));
console.log('receipts:', await db.getString('job-demo:receipts'));
for await (const { value } of db.scan({ prefix: queue.deadPrefix, as: 'json' })) {
  console.log(`dead: order ${value.payload.order} after ${value.attempts} attempts (${value.error})`);
}
await db.close();
