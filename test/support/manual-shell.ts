// Runs the commands of a page of the manual as a new operator would: in one shell, in an empty directory.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { readText, root } from './workspace.js';

const UNTIL_READY = 'until [ "$(grep -c "^norikv ready" out)" = 3 ]; do sleep 0.1; done\n';

/** The page's `sh` blocks, in order. */
export const shellBlocks = (page: string): string[] =>
  [...readText(page).matchAll(/^ *```sh\n(.*?)^ *```/gms)].map(([, block]) => block!);

/** The page's programs whose first line is a comment with their file name, as pairs of that name and the rest. */
export const namedPrograms = (page: string): string[][] =>
  [...readText(page).matchAll(/^```(?:[jt]s\n\/\/|python\n#) (\S+)\n(.*?)^```/gms)].map((match) => match.slice(1));

/** The page's programs in a language that are followed by their output, as pairs of both. */
export const examplesWithOutput = (page: string, language: string): string[][] =>
  [...readText(page).matchAll(/^```(\w+)\n((?:(?!```).*\n)*)```\n\n```text\n([\s\S]*?)^```/gm)]
    .filter((match) => match[1] === language)
    .map((match) => match.slice(2));

/** Makes a block that starts three nodes in the background wait until they are ready. */
export const untilReady = (block: string): string => `: > out\n${block.trimEnd()} >> out\n${UNTIL_READY}`;

/** Expects every command to succeed, or to fail with the exit code that its comment names. Returns the output. */
export async function runInShell(commands: string): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'norikv-manual-'));
  mkdirSync(join(cwd, 'bin'));
  symlinkSync(join(root, 'packages/norikv-server/bin/norikv.js'), join(cwd, 'bin/norikv'));
  // A loopback network of its own, so that the ports need not change.
  const net = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}.`;
  const script = commands.replaceAll('127.0.0.', net).replace(/# .*exit code (\d)$/gm, '&& exit 1 || [ $? = $1 ]');
  const env = { PATH: [join(cwd, 'bin'), process.env.PATH].join(delimiter), HOME: cwd, NORIKV_BALLAST_MB: '0' };
  // The shell leads a process group, which includes the nodes.
  const shell = spawn('sh', ['-euc', script], { cwd, env, detached: true });
  onTestFinished(() => {
    try {
      process.kill(-shell.pid!, 'SIGKILL');
    } catch (error) {
      // The script has left no process.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    } finally {
      rmSync(cwd, { recursive: true, force: true, maxRetries: 5 });
    }
  });
  let output = '';
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
  expect(await once(shell, 'close'), output).toEqual([0, null]);
  return output;
}
