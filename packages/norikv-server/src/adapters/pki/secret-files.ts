// Writes the files of a certificate directory.
import { mkdir, open, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { nodeFileSystem } from 'nori-io';

/** File contents by path, in the order in which they take effect. */
export type Files = readonly (readonly [path: string, text: string])[];

const temporaryOf = (path: string): string => join(dirname(path), `.${basename(path)}.tmp`);

/**
 * Replaces each file atomically and durably. All are written before the first is renamed, so a full disk changes
 * nothing. New directories, and new files other than certificates, are for their owner only.
 */
export const writeFiles = async (files: Files): Promise<void> => {
  try {
    for (const [path, text] of files) await writeTemporary(path, text);
    for (const [path] of files) {
      await rename(temporaryOf(path), path);
      await nodeFileSystem.syncDir(dirname(path));
    }
  } finally {
    await Promise.allSettled(files.map(([path]) => rm(temporaryOf(path), { force: true })));
  }
};

const writeTemporary = async (path: string, text: string): Promise<void> => {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await rm(temporaryOf(path), { force: true });
  const file = await open(temporaryOf(path), 'wx', path.endsWith('.crt') ? 0o644 : 0o600);
  try {
    // When root renews a certificate in place, the node's user must still be able to read it.
    const replaced = process.getuid?.() === 0 ? await stat(path).catch(() => undefined) : undefined;
    if (replaced !== undefined) await file.chown(replaced.uid, replaced.gid);
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
};

/** Runs `change` while no other process changes the directory, which must exist. */
export const withLock = async <T>(dir: string, change: () => Promise<T>): Promise<T> => {
  const lock = await nodeFileSystem.lock(join(dir, '.lock'));
  try {
    return await change();
  } finally {
    await lock.release();
  }
};
