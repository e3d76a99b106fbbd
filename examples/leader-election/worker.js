// Does exclusive work whenever this process is the leader.
//
//   node worker.js a 127.0.0.1:7001
//   node worker.js b 127.0.0.1:7002 127.0.0.1:7001
//   node worker.js c 127.0.0.1:7003 127.0.0.1:7001
import { setTimeout as sleep } from 'node:timers/promises';
import { Election } from './election.js';

const [id, gossip, ...seeds] = process.argv.slice(2);
const election = await Election.join({ id, voters: ['a', 'b', 'c'], dir: `./data/${id}`, gossip, seeds });
/** Sends to the demo if it started this process, and prints otherwise. */
const send = (message) => (process.send ? process.send(message) : console.log(message));
send({ address: election.address });

election.failed.then((error) => {
  console.error(error.message);
  process.exit(1);
});
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    await election.leave();
    process.exit();
  });
}

for (;;) {
  const { token } = election;
  if (token !== undefined) send({ id, token, is: 'begun' });
  await sleep(100); // the work
  if (token !== undefined) send({ id, token, is: 'done' });
}
