// On Windows, a virus scanner or a read-only viewer can keep a file from being deleted or replaced.
import { type FileSystem, IoError } from 'nori-io';

/** True if a call changed nothing, and may succeed once another program has closed the file. */
export const isBusy = (error: unknown): boolean => error instanceof IoError && error.isBusy === true;

export const unlessBusy = (error: unknown): void => {
  if (!isBusy(error)) throw error;
};

/** Deletes obsolete files, except busy ones. Each of those takes seconds to fail, so the calls run concurrently. */
export const removeUnlessBusy = async (fs: FileSystem, paths: readonly string[]): Promise<void> => {
  for (const each of await Promise.allSettled(paths.map((path) => fs.unlink(path)))) {
    if (each.status === 'rejected') unlessBusy(each.reason);
  }
};
