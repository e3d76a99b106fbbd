// A generator thread. It connects with the command's options, and responds to each assignment with a measurement.
import { on } from 'node:events';
import { parentPort, workerData } from 'node:worker_threads';
import { Command } from 'commander';
import { systemClock } from 'nori-io';
import { sessionOptions, withClient } from '../session.js';
import { generate } from './generator.js';

const port = parentPort!;
const command = new Command();
for (const [name, value] of Object.entries(workerData)) command.setOptionValue(name, value);

// A rejection ends the thread, and reaches the command as its `error` event.
void withClient(sessionOptions(command), async (client) => {
  port.postMessage('connected');
  for await (const [assignment] of on(port, 'message'))
    port.postMessage(await generate(client, assignment, systemClock));
});
