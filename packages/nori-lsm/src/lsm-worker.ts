// Entry point of the worker threads: runs tasks and responds with the result or the error. While a task is paused for
// rate limiting or pacing, tasks of other databases run.

import { readlinkSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { nodeFileSystem, systemClock, useZlibGate } from 'nori-io';
import { codeOf, toLsmError } from './base/errors.js';
import { withTaskKeys } from './fs/encryption.js';
import { runKeyDirectoryTask } from './task/key-directory-task.js';
import { taskClock } from './task/pacing.js';
import { runTask } from './task/run-task.js';
import { runScanIndexTask } from './task/scan-index-task.js';
import { collectThreadGarbage } from './task/thread-garbage.js';
import type { TaskReply, TaskRequest, ThreadData } from './worker-executor.js';

const OPERATIONS = {
  flush: 'Cannot flush a memtable',
  compact: 'Cannot compact tables',
  export: 'Cannot export tables',
  keys: 'Cannot build a scan index',
  directory: 'Cannot build a key directory',
};

const NICENESS_MAX = 19;

/** Raises the niceness of the calling thread. Does nothing except on Linux, where niceness is per thread. */
const lowerThreadPriority = (niceness: number): void => {
  if (process.platform !== 'linux') return;
  try {
    // /proc/thread-self links to <process>/task/<thread>, and Linux accepts a thread ID in place of a process ID.
    const thread = Number(readlinkSync('/proc/thread-self').split('/').at(-1));
    if (thread > 0) setPriority(thread, Math.min(NICENESS_MAX, getPriority(thread) + niceness));
  } catch {
    // The thread keeps its normal priority.
  }
};

const port = parentPort;
const { niceness, zlibGate } = (workerData ?? {}) as Partial<ThreadData>;
if (niceness) lowerThreadPriority(niceness);
if (zlibGate !== undefined) useZlibGate(zlibGate);
const host = { clock: taskClock(systemClock), onNextTable: collectThreadGarbage };

const handle = async ({ id, task }: TaskRequest): Promise<TaskReply> => {
  try {
    const fs = withTaskKeys(nodeFileSystem, task);
    if (task.kind === 'keys') return { id, result: await runScanIndexTask(fs, task, host) };
    if (task.kind === 'directory') return { id, result: await runKeyDirectoryTask(fs, task, host) };
    return { id, result: await runTask(fs, task, host) };
  } catch (thrown) {
    const operation = OPERATIONS[task.kind];
    const { code, message, diagnosis, remedy, file, offset, cause } = toLsmError(thrown, operation);
    return { id, error: { code, message, diagnosis, remedy, file, offset, reason: codeOf(cause) } };
  }
};

port?.on('message', async (request: TaskRequest) => {
  port.postMessage(await handle(request));
  collectThreadGarbage();
});
