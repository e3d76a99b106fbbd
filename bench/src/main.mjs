// `npm run bench`. The exit status is 1 if a workload failed, and 2 for a wrong command line.
import { PUBLISH, publish } from './publish/publish.mjs';
import { parseCommand } from './runner/arguments.mjs';
import { prepare, profile, runWorkloads } from './runner/run.mjs';
import { SUITES } from './suites/all.mjs';

/** @type {(text: string) => void} */
const print = (text) => void process.stdout.write(`${text}\n`);

/** @type {(command: import('./runner/arguments.mjs').Command) => Promise<void>} */
const run = async (command) => {
  if (!(await runWorkloads(command, await prepare(command, print), print))) process.exitCode = 1;
};

// Servers and their files are removed by `exit` handlers, which do not run when a signal kills the process.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
// These would configure nodes and clients without appearing in the results.
for (const name of Object.keys(process.env)) if (name.startsWith('NORIKV_')) delete process.env[name];

let command;
try {
  command = parseCommand({ ...SUITES, publish: PUBLISH }, process.argv.slice(2));
  if ('usage' in command) print(command.usage);
  else if (command.name === 'publish') await publish(command, (args) => run(parseCommand(SUITES, args)), print);
  else if (command.plan.isProfiled) await profile(command, print);
  else await run(command);
} catch (error) {
  process.stderr.write(`bench: ${error.message}\n`);
  process.exitCode = command === undefined ? 2 : 1;
}
// A failed workload may have left a client that keeps reconnecting.
process.stdout.write('', () => process.exit());
