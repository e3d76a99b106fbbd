// Takes a lock, and makes a fenced write when a line arrives on stdin. Arguments: the endpoints and the lock's key.
import { once } from 'node:events';
import { NoriClient } from 'norikv-client';

const [endpoints, key] = process.argv.slice(2);
const db = await NoriClient.connect({ endpoints, timeoutMs: 60_000 });
const lock = await db.lock(key, { ttlMs: 1_000 });
console.log(JSON.stringify(lock.token));
await once(process.stdin, 'data');
const isLost = lock.signal.aborted;
const { ok } = await db.txn({ checks: [lock.check], writes: [{ type: 'put', key: `${key}:data`, value: 'stale' }] });
await lock.release();
console.log(JSON.stringify({ isLost, ok }));
await db.close();
process.stdin.destroy();
