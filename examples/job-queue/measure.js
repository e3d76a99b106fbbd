// Measures what a claim costs on one otherwise idle node: node measure.js [FINISHED_JOBS]
import { randomUUID } from 'node:crypto';
import { NoriClient } from 'norikv-client';
import { JobQueue } from './queue.js';

const FINISHED = Number(process.argv[2] ?? 100_000);
const CONSUMERS = 32;
const IN_PROGRESS = 1000;
const CLAIMS = 1000;
const ROUNDS = 5;
const BATCH = 400;
const metrics = `${process.env.NODE_HTTP_URL ?? 'http://127.0.0.1:8080'}/metrics`;
const db = await NoriClient.connect({ endpoints: process.env.NORIKV_ENDPOINTS ?? '127.0.0.1:7447' });
const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));

let runs = 0;
const counting = {
  page: (options) => db.page(options),
  transact: (fn) =>
    db.transact(
      (tx) => {
        runs++;
        return fn(tx);
      },
      { timeoutMs: 60_000 },
    ),
};
const newQueue = (name) => new JobQueue(counting, name, { leaseMs: 3_600_000 });
const fill = async (queue, count) => {
  for (let left = count; left > 0; left -= BATCH) {
    await db.transact((tx) => void times(Math.min(BATCH, left), (i) => queue.enqueue(tx, i)));
  }
};
/** The CPU time of the node and of this process. */
const cpuMs = async () => {
  const [, seconds] = /^process_cpu_seconds_total\S* (\S+)/m.exec(await (await fetch(metrics)).text());
  const { user, system } = process.cpuUsage();
  return 1000 * Number(seconds) + (user + system) / 1000;
};
const names = times(3, () => `measure-${randomUUID()}`);

const busy = newQueue(names[0]);
const claimMany = (count) => {
  let left = count;
  return Promise.all(
    times(CONSUMERS, async () => {
      // Each consumer has its own state, as in a process of its own.
      const queue = newQueue(names[0]);
      while (left-- > 0) if (!(await queue.claim())) throw new Error('A due job was not claimed');
    }),
  );
};
await fill(busy, IN_PROGRESS + CLAIMS);
await claimMany(IN_PROGRESS);
runs = 0;
await claimMany(CLAIMS);
console.log(`runs per claim, ${CONSUMERS} consumers, ${IN_PROGRESS} jobs in progress: ${(runs / CLAIMS).toFixed(2)}`);

// A finished job leaves two deleted keys, one for its wait and one for its lease. Writing those in batches takes
// seconds, where claiming each job would take many minutes.
const fresh = newQueue(names[1]);
const old = newQueue(names[2]);
const startMs = Date.now() - 2 * FINISHED - 60_000;
for (let done = 0; done < 2 * FINISHED; done += BATCH) {
  const keys = times(BATCH, (i) => `${old.duePrefix}${String(startMs + done + i).padStart(14, '0')}:${randomUUID()}`);
  await db.txn({ writes: keys.map((key) => ({ type: 'put', key, value: '{}' })) });
  await db.txn({ writes: keys.map((key) => ({ type: 'delete', key })) });
}

// The cases alternate, so that they share the state of the node. The last one forgets its lower bound at each claim.
const cases = [
  { name: 'a new queue', queue: () => fresh, claims: CLAIMS / ROUNDS, ms: 0 },
  { name: `after ${FINISHED} jobs`, queue: () => old, claims: CLAIMS / ROUNDS, ms: 0 },
  { name: 'the same, without the lower bound', queue: () => newQueue(names[2]), claims: 20, ms: 0 },
];
for (let round = 0; round < ROUNDS; round++) {
  for (const each of cases) {
    await fill(each.queue(), each.claims);
    const before = await cpuMs();
    for (let i = 0; i < each.claims; i++)
      if (!(await each.queue().claim())) throw new Error('A due job was not claimed');
    each.ms += ((await cpuMs()) - before) / each.claims / ROUNDS;
  }
}
for (const { name, ms } of cases) {
  console.log(`CPU per claim, ${name}: ${ms.toFixed(2)} ms (${(ms / cases[0].ms).toFixed(2)} x)`);
}
for (const name of names) await db.deletePrefix(`jobs:{${name}}:`);
await db.close();
