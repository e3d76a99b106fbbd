// The entry point of `norikv`. A node's memory options can only be set at process start, so on Linux the process
// re-executes itself with them, keeping its PID. Where that is not possible, the caller must pass the options, as
// scripts/start.sh, the systemd unit and the container image do.
//
// This module is built as CommonJS (scripts/build/programs.mjs), so it must have no top-level await.

import { fileURLToPath } from 'node:url';
import { runCached } from '../adapters/process/compile-cache.js';
import { hasMemoryOptions, memoryEnvironment, memoryOptions } from '../adapters/process/memory-options.js';
import { nodePoolVariables, startThreadPool } from '../adapters/process/thread-pool.js';
import { machineMemory } from '../config/machine-memory.js';
import { isHangupIgnored } from './hangup.js';
import { commandOf, programOf } from './peek-command.js';
import { asksForWorkers, mayNeedDescriptor } from './peek-settings.js';

/**
 * Marks the second execution, with its process ID. The options cannot: glibc removes `GLIBC_TUNABLES` from a program
 * that has a file capability.
 */
const REEXECUTED = 'NORI_REEXECUTED';

const reexecWithMemoryOptions = (): void => {
  const isSecond = process.env[REEXECUTED] === String(process.pid);
  delete process.env[REEXECUTED];
  if (isSecond || process.platform !== 'linux') return;
  const env = memoryEnvironment(process.env, machineMemory().usableBytes);
  const lacksTunables = env.GLIBC_TUNABLES !== memoryEnvironment(process.env).GLIBC_TUNABLES;
  // Skip if the options are already set, or if execve would close the IPC channel to the parent.
  if ((hasMemoryOptions(process.execArgv) && !lacksTunables) || process.send !== undefined) return;
  const [node, ...args] = process.argv;
  // Only the standard streams survive execve.
  if (mayNeedDescriptor(args.slice(2), env)) return;
  if (args[1] === 'start') Object.assign(env, nodePoolVariables(env, asksForWorkers(args, env)));
  process.execve!(process.execPath, [node!, ...memoryOptions(process.execArgv), ...args], {
    ...env,
    [REEXECUTED]: String(process.pid),
  });
};

if (process.argv[2] === 'start' || process.argv[2] === 'cluster') {
  // Before loading anything else, because the terminal may be closed at once.
  if (isHangupIgnored(process.env)) process.on('SIGHUP', () => {});
  reexecWithMemoryOptions();
}
if (process.argv[2] === 'start') startThreadPool(asksForWorkers(process.argv, process.env));
const words = process.argv.slice(2);
const use = commandOf(words) ?? 'help';
runCached(fileURLToPath(new URL(programOf(words), import.meta.url)), { use, isNode: use === 'start' });
