// The file systems of test nodes.
import { type File, type FileSystem, nodeFileSystem, type OpenMode } from 'nori-io';

const withoutSync = (file: File): File => Object.assign(file, { datasync: async () => {}, datasyncSync: () => {} });
const modeOf = (mode: OpenMode): OpenMode => (mode === 'write-through' ? 'write' : mode);

/** A killed thread would leave its lock behind. The directory is private, or locked by the test's thread. */
export const durableFiles: FileSystem = { ...nodeFileSystem, lock: async () => ({ release: async () => {} }) };

/** The data must survive the thread but not the machine, so nothing is synced. That saves forty fsyncs at startup. */
export const temporaryFiles: FileSystem = {
  ...durableFiles,
  open: async (path, mode) => withoutSync(await nodeFileSystem.open(path, modeOf(mode))),
  openSync: (path, mode) => withoutSync(nodeFileSystem.openSync(path, modeOf(mode))),
  syncDir: async () => {},
};
