// Runs `norikv` commands, and measures their time and memory.
import { closeSync, openSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { startProcess } from '../cluster/servers.mjs';
import { NORIKV } from '../node-process.mjs';
import { peakResidentMibOf } from '../process-stats.mjs';

const SAMPLE_MS = 20;

/**
 * @param outputFile receives the command's stdout
 * @returns `{ seconds, peakMib }`
 */
export const runCommand = async (args, outputFile) => {
  const output = outputFile === undefined ? 'ignore' : openSync(outputFile, 'w');
  const startMs = performance.now();
  const command = startProcess(`norikv ${args[0]}`, NORIKV, args, { stdio: ['ignore', output, 'pipe'] });
  let peakMib = 0;
  const timer = setInterval(() => (peakMib = peakResidentMibOf(command.pid) || peakMib), SAMPLE_MS);
  await command.over;
  clearInterval(timer);
  if (output !== 'ignore') closeSync(output);
  if (command.child.exitCode !== 0) throw new Error(`${command.name} failed: ${command.lastWords()}`);
  return { seconds: (performance.now() - startMs) / 1000, peakMib };
};

/** The size of all files below a directory. A file with several links counts once. */
export const bytesBelow = (dir) => {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => statSync(join(entry.parentPath, entry.name)));
  return [...new Map(files.map(({ ino, size }) => [ino, size])).values()].reduce((sum, size) => sum + size, 0);
};
