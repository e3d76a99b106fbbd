// Opens a database, writes, scans and closes it.
import { Lsm } from 'nori-lsm';

const db = await Lsm.open({ dir: process.argv[2] ?? './data' });

await db.put('user:42', 'alice');
await db.batch([
  { type: 'put', key: 'user:43', value: 'bob' },
  { type: 'put', key: 'visits', value: String(1 + Number((await db.getString('visits')) ?? 0)) },
]);

for await (const [key, value] of db.scan({ prefix: 'user:', as: 'text' })) console.log(key, value);
console.log('visits', await db.getString('visits'));

// Writes an SSTable in a worker thread. The database also does this automatically when a memtable is full.
await db.flush();
console.log('flushes', db.stats().flushes);
await db.close();
