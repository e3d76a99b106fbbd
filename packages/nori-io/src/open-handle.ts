import type { FileHandle } from 'node:fs/promises';
import { builtinModule, fs } from './builtin-module.js';

/** `fs.promises.open`, with the methods that the handles of Yarn's Plug'n'Play do not implement. */
export async function openHandle(path: string, flags: string, mode?: number): Promise<FileHandle> {
  const file = await fs.promises.open(path, flags, mode);
  if (!('pnp' in process.versions)) return file;
  const { promisify } = builtinModule('node:util');
  file.sync = () => promisify(fs.fsync)(file.fd);
  file.datasync = () => promisify(fs.fdatasync)(file.fd);
  file.utimes = (accessed, modified) => promisify(fs.futimes)(file.fd, accessed, modified);
  return file;
}
