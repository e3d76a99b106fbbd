import { type Clock, type FileSystem, nodeFileSystem } from 'nori-io';
import { inlineExecutor, type TaskExecutor, workerExecutor } from 'nori-lsm';

/** Starting a thread costs more than flushing a memtable of this size. */
const INLINE_BYTES_MAX = 4 * 1024 * 1024;

/** Undefined in a bundle that lacks the script of the threads. */
const findThreads = (): TaskExecutor | undefined => {
  try {
    return workerExecutor();
  } catch {
    return undefined;
  }
};

export interface StoreExecutor extends TaskExecutor {
  /** Resolves when the tasks that run now have ended. */
  settled(): Promise<unknown>;
}

/**
 * Runs the flushes and compactions of an embedded node. Unlike nori-lsm's default, it starts no thread ahead of time,
 * because most programs never need one, and prints no warning in a bundle.
 */
export const storeExecutor = (fs: FileSystem, clock: Clock): StoreExecutor => {
  const inline = inlineExecutor(fs, { clock });
  const threads = (fs === nodeFileSystem && findThreads()) || inline;
  const running = new Set<Promise<unknown>>();
  return {
    run: (task) => {
      const result = (task.kind === 'flush' && task.arena.byteLength <= INLINE_BYTES_MAX ? inline : threads).run(task);
      running.add(result);
      return result.finally(() => running.delete(result));
    },
    settled: () => Promise.allSettled(running),
    ...(threads !== inline && {
      buildKeyFile: (task) => threads.buildKeyFile!(task),
      buildKeyDirectory: (task) => threads.buildKeyDirectory!(task),
    }),
    acquire: () => threads.acquire(),
    release: () => threads.release(),
  };
};
