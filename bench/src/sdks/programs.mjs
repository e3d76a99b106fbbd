// Builds the SDKs, and talks to the programs that use them, one line at a time.
import { execFile } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startProcess } from '../cluster/servers.mjs';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

const prepared = new Map();

/** Builds the SDK in `clients/<folder>` and its conformance driver, once. */
export const prepare = (folder) => {
  const script = `clients/${folder}/tasks.sh`;
  if (!prepared.has(folder)) prepared.set(folder, promisify(execFile)('sh', [script, 'build'], { cwd: ROOT }));
  return prepared.get(folder);
};

/**
 * Starts a program in the repository's root.
 * @returns `{ send(line), end() }`, and `failure`, which rejects when the program exits
 */
export const startProgram = (name, [command, ...args], onLine, env = {}) => {
  const program = startProcess(name, command, args, { cwd: ROOT, stdio: 'pipe', env: { ...process.env, ...env } });
  createInterface({ input: program.child.stdout }).on('line', onLine);
  // `failure` reports a closed pipe.
  program.child.stdin.on('error', () => {});
  const failure = program.over.then(() => Promise.reject(new Error(`${name} exited: ${program.lastWords()}`)));
  failure.catch(() => {});
  return { send: (line) => program.child.stdin.write(`${line}\n`), end: program.end, failure };
};
