// Adds the database's metrics to the application's prom-client registry.
import { Lsm } from 'nori-lsm';
import { promClientMeter } from 'nori-observe/prom-client';
import client from 'prom-client';

const visits = new client.Counter({ name: 'visits_total', help: 'Visits of the page.' });
const db = await Lsm.open({ dir: process.argv[2] ?? './data', meter: promClientMeter(client) });

for (let i = 0; i < 3; i++) {
  visits.inc();
  await db.put(`visit:${i}`, new Date().toISOString());
}
await db.flush();

// A server would return this from /metrics.
console.log(await client.register.metrics());
await db.close();
