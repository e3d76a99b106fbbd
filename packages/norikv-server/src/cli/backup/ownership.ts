// `sudo norikv restore` must not leave files that only root can open in the directory of a service's user.
import { lchown, readdir, stat } from 'node:fs/promises';
import { nodeFileSystem, parentOf } from 'nori-io';
import { RESTORE_MARKER, STORE_DIR } from '../../adapters/storage/data-dir.js';
import { missingDirectories } from '../../backup/restore/target-dir.js';

/** Gives the files of a restore to another user. */
export interface OwnerChange {
  readonly uid: number;
  apply(): Promise<void>;
}

/**
 * Call it before the restore. The new owner is that of the data directory, or of its closest ancestor that exists.
 * Undefined: this process is not root, or root is that owner.
 */
export const planOwnerChange = async (dataDir: string): Promise<OwnerChange | undefined> => {
  if (process.geteuid?.() !== 0) return undefined;
  // The restore reports a path that cannot be used.
  const missing = await missingDirectories(nodeFileSystem, dataDir).catch(() => []);
  const owner = await stat(missing.length === 0 ? dataDir : parentOf(missing.at(-1)!)).catch(() => undefined);
  if (owner === undefined || owner.uid === 0) return undefined;
  const { uid, gid } = owner;
  /** Changes a directory last, so that the user cannot alter its entries meanwhile. */
  const changeTree = async (dir: string): Promise<void> => {
    for (const entry of await readdir(dir, { withFileTypes: true })) {
      if (entry.isDirectory()) await changeTree(`${dir}/${entry.name}`);
      else await lchown(`${dir}/${entry.name}`, uid, gid);
    }
    await lchown(dir, uid, gid);
  };
  return {
    uid,
    apply: async () => {
      await changeTree(`${dataDir}/${STORE_DIR}`);
      for (const path of [`${dataDir}/${RESTORE_MARKER}`, ...missing]) await lchown(path, uid, gid);
    },
  };
};
