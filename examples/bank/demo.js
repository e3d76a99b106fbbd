// Audits 2,000 accounts while eight callers move money between them.
import { NoriClient } from 'norikv-client';
import { audit, open, transfer } from './bank.js';

const db = await NoriClient.connect({ endpoints: process.env.NORIKV_ENDPOINTS ?? '127.0.0.1:7447' });
await db.deletePrefix('bank:');
await Promise.all(Array.from({ length: 2000 }, (_, i) => open(db, `a${i}`, 100)));
console.log('overdraft accepted:', await transfer(db, 'a0', 'a1', 101));

let isAuditing = true;
const callers = Array.from({ length: 8 }, async (_, i) => {
  for (let n = i; isAuditing; n += 37) await transfer(db, `a${n % 2000}`, `a${(n + 999) % 2000}`, 1 + i);
});
for (let i = 0; i < 3; i++) console.log('total:', await audit(db));
isAuditing = false;
await Promise.all(callers);
await db.close();
