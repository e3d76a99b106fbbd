// A command that root runs must not leave files that only root can open in the directory of a service's user.
import { lchown, lstat, readdir, stat } from 'node:fs/promises';
import { nodeFileSystem, parentOf } from 'nori-io';
import { RESTORE_MARKER } from '../../adapters/storage/data-dir.js';
import { BackupError } from '../../backup/backup-error.js';
import { MARKER } from '../../backup/repository/layout.js';
import { missingDirectories, restoredNames } from '../../backup/restore/target-dir.js';

/** Gives the files of a restore to another user. */
export interface OwnerChange {
  readonly uid: number;
  apply(): Promise<void>;
}

interface Owner {
  readonly uid: number;
  readonly gid: number;
  /** The part of the path that does not exist yet, innermost first. */
  readonly missing: readonly string[];
}

/** The owner of a path, or of its closest existing ancestor. Undefined: this process is not root, or root owns it. */
const otherOwnerOf = async (path: string): Promise<Owner | undefined> => {
  if (process.geteuid?.() !== 0) return undefined;
  // The command reports a path that cannot be used.
  const missing = await missingDirectories(nodeFileSystem, path).catch(() => []);
  const found = await stat(missing.length === 0 ? path : parentOf(missing.at(-1)!)).catch(() => undefined);
  return found === undefined || found.uid === 0 ? undefined : { uid: found.uid, gid: found.gid, missing };
};

/** Returns a function that gives a new file or directory to the owner of the repository in `dir`, if that is needed. */
export const repositoryOwner = async (dir: string): Promise<((path: string) => Promise<void>) | undefined> => {
  // A service may keep its repository in a directory of root that it can write to, such as a mounted volume.
  const ofDirectory = await otherOwnerOf(dir);
  const owner = (await otherOwnerOf(`${dir}/${MARKER}`)) ?? ofDirectory;
  if (owner === undefined) return undefined;
  const created = [...(ofDirectory?.missing ?? [])];
  return async (path) => {
    try {
      for (const each of [...(path === dir.replace(/\/+$/, '') ? [] : [path]), ...created.splice(0)]) {
        if ((await lstat(each)).uid === 0) await lchown(each, owner.uid, owner.gid);
      }
    } catch (cause) {
      const message = `Cannot give ${path} to user ${owner.uid}, who owns the repository. Run the command as that user.`;
      throw new BackupError('DESTINATION_DENIED', message, { cause });
    }
  };
};

/** Call it before the restore. Undefined if the files need no other owner. */
export const planOwnerChange = async (dataDir: string): Promise<OwnerChange | undefined> => {
  const owner = await otherOwnerOf(dataDir);
  if (owner === undefined) return undefined;
  const { uid, gid, missing } = owner;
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
      for (const name of await restoredNames(nodeFileSystem, dataDir)) await changeTree(`${dataDir}/${name}`);
      for (const path of [`${dataDir}/${RESTORE_MARKER}`, ...missing]) await lchown(path, uid, gid);
    },
  };
};
