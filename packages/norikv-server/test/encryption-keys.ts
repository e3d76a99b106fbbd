// Fixed encryption keys, and a search of stored bytes.
import { type FileSystem, Keyring } from 'nori-io';

export const [KEY_A, KEY_B, KEY_C] = [
  'q0Lw7TnB+2xZr5VdYh8KcM3uEj/6GsPfN1aWiO9tRXk=',
  'Hc4Ue9JmS1yQ/vK7bDz2LxN8gTr+5WpAo3FiZ6nYlE0=',
  'Zt6Rb1Mh8XqC3kVw/Ly5PeJ0sGn7DuA2+fOi9TcKx4U=',
];

export const idOf = (key: string): string => Keyring.from(key).currentId;

/** The stored bytes of every file below `dir`, by path. The directory may be in use. */
export const filesBelow = async (fs: FileSystem, dir: string): Promise<Map<string, Buffer>> => {
  const files = new Map<string, Buffer>();
  const unlessGone = (error) => (error.code === 'IO_NOT_FOUND' ? undefined : Promise.reject(error));
  for (const name of (await fs.readdir(dir).catch(unlessGone)) ?? []) {
    const path = `${dir}/${name}`;
    const kind = (await fs.stat(path))?.kind;
    if (kind === 'directory') for (const file of await filesBelow(fs, path)) files.set(...file);
    const file = kind === 'file' ? await fs.open(path, 'read').catch(unlessGone) : undefined;
    if (file === undefined) continue;
    const bytes = Buffer.alloc(file.sizeSync());
    file.readSync(bytes, 0);
    file.closeSync();
    files.set(path, bytes);
  }
  return files;
};

export const filesWith = async (fs: FileSystem, dir: string, text: string): Promise<string[]> =>
  [...(await filesBelow(fs, dir))].flatMap(([path, bytes]) => (bytes.includes(text) ? path : []));
