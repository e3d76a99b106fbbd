// The file system of a test node. Its data must survive the thread but not the machine, so nothing is synced. That
// saves about forty fsyncs at startup.
import { type File, type FileSystem, nodeFileSystem, type OpenMode } from 'nori-io';

const withoutSync = (file: File): File => Object.assign(file, { datasync: async () => {}, datasyncSync: () => {} });
const modeOf = (mode: OpenMode): OpenMode => (mode === 'write-through' ? 'write' : mode);

export const temporaryFiles: FileSystem = {
  ...nodeFileSystem,
  open: async (path, mode) => withoutSync(await nodeFileSystem.open(path, modeOf(mode))),
  openSync: (path, mode) => withoutSync(nodeFileSystem.openSync(path, modeOf(mode))),
  syncDir: async () => {},
  // The directory is private, and a killed thread would leave its lock behind.
  lock: async () => ({ release: async () => {} }),
};
