// Indexes a tenant's tickets by title, by priority and by due date, and lists each index.
import { NoriClient } from 'norikv-client';
import { date, integer, keyFormat, tag, text } from './keys.mjs';

const tickets = keyFormat('tracker', tag, 'ticket', integer);
const byTitle = keyFormat('tracker', tag, 'title', text, integer);
const byPriority = keyFormat('tracker', tag, 'priority', integer, integer);
const byDue = keyFormat('tracker', tag, 'due', date, integer);

const db = await NoriClient.connect({ endpoints: process.env.NORIKV_ENDPOINTS ?? '127.0.0.1:7447' });
await db.deletePrefix('tracker:');

const TICKETS = [
  { id: 1, title: 'Login2', priority: -1, due: '2026-01-03' },
  { id: 2, title: 'Ärger', priority: 10, due: '2026-01-04' },
  { id: 3, title: 'Login {fails}', priority: -10, due: '2026-01-02' },
  { id: 4, title: 'Login', priority: 9, due: '2026-01-01' },
];
for (const ticket of TICKETS) {
  const { id, title, priority, due } = ticket;
  await db.transact((tx) => {
    tx.putJson(tickets.key('acme', id), ticket);
    tx.put(byTitle.key('acme', title, id), '');
    tx.put(byPriority.key('acme', priority, id), '');
    tx.put(byDue.key('acme', new Date(due), id), '');
  });
}

/** @type {(index: typeof tickets, bounds?: { from?: unknown, to?: unknown }) => Promise<string>} */
const list = async (index, bounds) => {
  const { entries } = await db.page({ ...index.range(['acme'], bounds), as: 'text', limit: 10 });
  return JSON.stringify(entries.map(({ key }) => index.parse(key)[1]));
};
console.log(byTitle.key('acme', 'Login {fails}', 3));
console.log(await list(byTitle));
console.log(await list(byPriority));
console.log(await list(byDue, { from: new Date('2026-01-02'), to: new Date('2026-01-03') }));
await db.close();
