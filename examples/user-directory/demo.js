// Ten users race for one email address. Then one user moves, and a city is listed in pages.
import { NoriClient } from 'norikv-client';
import { inCity, save } from './users.js';

const db = await NoriClient.connect({ endpoints: process.env.NORIKV_ENDPOINTS ?? '127.0.0.1:7447' });
await db.deletePrefix('directory:');
const rivals = Array.from({ length: 10 }, (_, i) => save(db, { id: `r${i}`, email: 'one@example.com', city: 'Rome' }));
console.log('owners of one email:', (await Promise.all(rivals)).filter(Boolean).length);

for (const id of ['u1', 'u2', 'u3', 'u4']) await save(db, { id, email: `${id}@example.com`, city: 'Oslo' });
await save(db, { id: 'u2', email: 'u2@example.com', city: 'Lima' });
let page;
do {
  page = await inCity(db, 'Oslo', 2, page?.cursor);
  console.log('in Oslo:', page.users.map(({ id }) => id).join(', '));
} while (page.cursor);
console.log('in Bern:', (await inCity(db, 'Bern', 2)).users.length);
await db.close();
