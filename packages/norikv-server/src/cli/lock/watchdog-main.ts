// The program of a `Watchdog`. Each line on stdin is a heartbeat, and one of them describes the command's process.
// When stdin ends or falls silent, it reports that on stdout and stops the command.
import { createInterface } from 'node:readline';
import { killWindowsTree } from '../../adapters/process/windows-programs.js';
import type { ProcessEntry } from './process-table.js';
import { ProcessTree } from './process-tree.js';
import { RELAYED_SIGNALS } from './signal-relay.js';

// A service manager signals all processes of a unit, and the command may then need time to finish.
for (const signal of RELAYED_SIGNALS) process.on(signal, () => undefined);

const [runId, silenceMs, killAfterMs] = process.argv.slice(2);
if (!runId) throw new Error('Only `norikv lock` runs this program');
let command: ProcessEntry | undefined;
await new Promise((resolve) => {
  const silence = setTimeout(resolve, Number(silenceMs));
  createInterface(process.stdin)
    .on('line', (line) => {
      if (line === '') silence.refresh();
      else command = JSON.parse(line) as ProcessEntry;
    })
    .on('error', resolve)
    .on('close', () => resolve(undefined));
});
await new Promise((resolve) => process.stdout.on('error', resolve).write('stopping\n', resolve));
if (process.platform !== 'win32') await new ProcessTree(runId, command).stop(Number(killAfterMs));
// Windows ends the command together with `norikv lock`, and may then reuse its ID.
else if (command !== undefined && process.stdin.readable) killWindowsTree(command.pid);
process.exit();
