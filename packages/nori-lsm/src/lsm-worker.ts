// Entry of the worker thread: takes tasks and answers each with its result or its error. One that waits, for its budget or to rest, lets
// those of other databases go on.

import { readlinkSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import { nodeFileSystem, systemClock } from 'nori-io';
import { codeOf, toLsmError } from './base/errors.js';
import { taskClock } from './task/pacing.js';
import { runTask } from './task/run-task.js';
import type { TaskReply, TaskRequest } from './worker-executor.js';

/** Enough for the event loop to come first; a thread alone on a core is not slower for it. */
const NICENESS = 10;

const OPERATIONS = {
  flush: 'Cannot write a memtable',
  compact: 'Cannot compact tables',
  export: 'Cannot export tables',
};

const NICENESS_MAX = 19;

/**
 * Adds to the calling thread's niceness, which ends at 19, where threads have one of their own, which is on Linux; elsewhere, and where
 * that is not allowed, nothing happens.
 */
const lowerThreadPriority = (niceness: number): void => {
  if (process.platform !== 'linux') return;
  try {
    // /proc/thread-self leads to <process>/task/<thread>, and Linux takes a thread's number where a process's is asked for.
    const thread = Number(readlinkSync('/proc/thread-self').split('/').at(-1));
    if (thread > 0) setPriority(thread, Math.min(NICENESS_MAX, getPriority(thread) + niceness));
  } catch {
    // Then it runs as the others do.
  }
};

const port = parentPort;
if (port !== null) lowerThreadPriority(NICENESS);
const host = { clock: taskClock(systemClock) };

const handle = async ({ id, task }: TaskRequest): Promise<TaskReply> => {
  try {
    return { id, result: await runTask(nodeFileSystem, task, host) };
  } catch (thrown) {
    const operation = OPERATIONS[task.kind];
    const { code, message, file, offset, cause } = toLsmError(thrown, operation);
    return { id, error: { code, message, file, offset, reason: codeOf(cause) } };
  }
};

port?.on('message', async (request: TaskRequest) => port.postMessage(await handle(request)));
