import type { Clock, FileSystem } from 'nori-io';
import { checkOptions } from '../base/option-check.js';
import type { Task, TaskExecutor, TaskResult } from '../base/task.js';
import { withTaskKeys } from '../fs/encryption.js';
import { taskClock } from './pacing.js';
import { runTask, type TaskHost } from './run-task.js';

/** Options of {@link inlineExecutor}. */
export interface InlineExecutorOptions {
  /**
   * Used to yield to the event loop between slices. Without a clock, tasks yield only to microtasks and never pause.
   */
  readonly clock?: Clock;
}

/** Lets a task share the calling thread. */
export const inlineHost = (clock: Clock | undefined): TaskHost => ({
  pause: () => (clock === undefined ? Promise.resolve() : new Promise((resolve) => clock.nextTurn(resolve))),
  clock: clock && taskClock(clock),
});

/**
 * Creates an executor that runs tasks on the calling thread, in slices. Use it for file systems that exist only in this
 * thread, as in tests and simulations, or where worker threads are unavailable.
 */
export const inlineExecutor = (fs: FileSystem, options: InlineExecutorOptions = {}): TaskExecutor => {
  checkOptions(options, { title: 'inlineExecutor', names: new Set(['clock']) });
  const host = inlineHost(options.clock);
  return {
    run: (task: Task): Promise<TaskResult> => runTask(withTaskKeys(fs, task), task, host),
    acquire: () => {},
    release: () => {},
  };
};
