// Sends 300 concurrent requests of one user to a server that admits 100 per hour.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { NoriClient } from 'norikv-client';
import { logIn, rateLimit, session } from './middleware.js';

const db = await NoriClient.connect({ endpoints: process.env.NORIKV_ENDPOINTS ?? '127.0.0.1:7447' });
await db.delete('web:rate:demo');
const steps = [session(db), rateLimit(db, 100, 3_600_000), (req, res) => res.end(`Hello, ${req.user}`)];
const server = createServer((req, res) => {
  let at = 0;
  /** @type {(error?: Error) => void} */
  const next = (error) => (error ? res.writeHead(503).end() : steps[at++](req, res, next));
  next();
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const url = `http://127.0.0.1:${server.address().port}`;

console.log('without a session:', (await fetch(url)).status);
const [cookie] = (await logIn(db, 'demo')).split(';');
const responses = await Promise.all(Array.from({ length: 300 }, () => fetch(url, { headers: { cookie } })));
const refused = responses.filter(({ status }) => status === 429);
console.log(`admitted ${responses.filter(({ ok }) => ok).length}, refused ${refused.length}`);
console.log('hours to wait:', Math.round(refused[0].headers.get('Retry-After') / 3600));
server.close();
server.closeAllConnections();
await db.close();
