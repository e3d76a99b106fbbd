import { nodeFileSystem, systemClock } from 'nori-io';
import type { TaskExecutor } from './base/task.js';
import { inlineExecutor } from './task/inline-executor.js';
import { workerExecutor } from './worker-executor.js';

let shared: TaskExecutor | undefined;

/** The executor for the real file system: worker threads, or the calling thread in a bundle without their script. */
export const defaultExecutor = (): TaskExecutor => {
  try {
    shared ??= workerExecutor();
  } catch {
    shared = withWarning(inlineExecutor(nodeFileSystem, { clock: systemClock }));
  }
  return shared;
};

/** Warns at the first task, so that a tool that never needs a thread stays silent. */
const withWarning = (executor: TaskExecutor): TaskExecutor => {
  let hasWarned = false;
  return {
    ...executor,
    run: (task) => {
      if (!hasWarned) {
        hasWarned = true;
        process.emitWarning(
          'nori-lsm flushes and compacts on the main thread, because lsm-worker.js is not next to this bundle. To use ' +
            "worker threads, bundle nori-lsm/lsm-worker as a second entry. To hide this warning, set executor: 'inline'.",
          { code: 'LSM_NO_WORKER' },
        );
      }
      return executor.run(task);
    },
  };
};
