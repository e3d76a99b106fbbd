// Adds orders to the outbox while the relay prints them, after those that an earlier run did not send.
import { randomUUID } from 'node:crypto';
import { openOutbox } from './outbox.js';

const count = Number(process.argv[2] ?? 3);
const print = (line) => new Promise((resolve) => process.stdout.write(`${line}\n`, resolve));
const run = randomUUID();
const outbox = await openOutbox('./data');

const relay = outbox.relay(async (message, position) => {
  await print(`sent ${position}`);
  if (message.run === run && message.order === count) await outbox.close();
});
for (let order = 1; order <= count; order++) {
  await print(`added ${await outbox.add({ run, order, invoice: 'x'.repeat(50_000) })}`);
}
await relay;
