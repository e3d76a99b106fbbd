import { type FileSystem, IoError } from 'nori-io';

/** Deletes a file, or a directory with its contents, if it exists. Does not follow symbolic links. */
export const removeTree = async (fs: FileSystem, path: string): Promise<void> => {
  try {
    return await fs.unlink(path);
  } catch (error) {
    if (error instanceof IoError && error.code === 'IO_NOT_FOUND') return;
    // Systems differ in their error for a directory.
    if ((await fs.stat(path))?.kind !== 'directory') throw error;
  }
  for (const name of await fs.readdir(path)) await removeTree(fs, `${path}/${name}`);
  await fs.rmdir?.(path);
};
