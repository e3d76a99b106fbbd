// Entry of the worker thread: takes tasks and answers each with its result or its error. One that waits, for its budget or to rest, lets
// those of other databases go on.
import { parentPort } from 'node:worker_threads';
import { nodeFileSystem, systemClock } from 'nori-io';
import { codeOf, toLsmError } from './base/errors.js';
import { runTask } from './task/run-task.js';
import { timerPacer } from './task/throttle.js';
import { lowerThreadPriority } from './thread-priority.js';
import type { TaskReply, TaskRequest } from './worker-executor.js';

/** Enough for the event loop to come first; a thread alone on a core is not slower for it. */
const NICENESS = 10;

const DOING = { flush: 'Cannot write a memtable', compact: 'Cannot compact tables', export: 'Cannot export tables' };

const port = parentPort;
if (port !== null) lowerThreadPriority(NICENESS);
const host = { pacer: timerPacer(systemClock) };

const answer = async ({ id, task }: TaskRequest): Promise<TaskReply> => {
  try {
    return { id, result: await runTask(nodeFileSystem, task, host) };
  } catch (thrown) {
    const doing = DOING[task.kind];
    const { code, message, file, offset, cause } = toLsmError(thrown, doing);
    return { id, error: { code, message, file, offset, reason: codeOf(cause) } };
  }
};

port?.on('message', async (request: TaskRequest) => port.postMessage(await answer(request)));
