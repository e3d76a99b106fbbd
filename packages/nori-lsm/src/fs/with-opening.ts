import type { FileSystem } from 'nori-io';

/** Wraps `fs`, overriding how it opens files. It hides `encryption`, through which the override could be bypassed. */
export const withOpening = (fs: FileSystem, opening: Partial<Pick<FileSystem, 'open' | 'openSync'>>): FileSystem => ({
  open: (path, mode) => fs.open(path, mode),
  openSync: (path, mode) => fs.openSync(path, mode),
  readdir: (path) => fs.readdir(path),
  mkdir: (path, mode) => fs.mkdir(path, mode),
  stat: (path) => fs.stat(path),
  rename: (from, to) => fs.rename(from, to),
  unlink: (path) => fs.unlink(path),
  link: (existing, path) => fs.link(existing, path),
  syncDir: (path) => fs.syncDir(path),
  freeBytes: (path) => fs.freeBytes(path),
  lock: (path) => fs.lock(path),
  ...opening,
});
