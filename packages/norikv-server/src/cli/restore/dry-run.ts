// `norikv restore --dry-run`: the checks that a real restore makes only once it has begun.
import { access, constants, lstat, readdir } from 'node:fs/promises';
import { type EncryptionKey, nodeFileSystem, parentOf } from 'nori-io';
import { isAllowedWhenBlank, RESTORE_MARKER, readIdentity } from '../../adapters/storage/data-dir.js';
import { BackupError } from '../../backup/backup-error.js';
import type { BackupReader } from '../../backup/repository/backup.js';
import { verifyRepository } from '../../backup/repository/verify.js';
import { type MeasureOptions, measureShare } from '../../backup/restore/measure-share.js';
import type { Share } from '../../backup/restore/share.js';
import { missingDirectories, restoredNames } from '../../backup/restore/target-dir.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { IDENTITY_FILE } from '../../domain/cluster/identity-file.js';
import { describeTransfer, ProgressLine } from '../backup/progress.js';
import { formatBytes } from '../units.js';

/** A data directory before a restore, as `-o json` prints it. */
export interface DirectoryState {
  /** `occupied`: its files must be moved away first. `restored`: it holds this node of this plan. */
  readonly state: 'blank' | 'occupied' | 'restored';
  /** What occupies it. The IDs are null if it has no readable identity. */
  readonly existing: { clusterId: string | null; nodeId: string | null; bytes: number } | null;
  readonly neededBytes: number;
  readonly freeBytes: number;
  /** False: the share fits only if `existing` is deleted. */
  readonly fitsBeside: boolean;
}

const withProgress = async <T>(work: (onBytes: (totalBytes: number) => void) => Promise<T>): Promise<T> => {
  const line = new ProgressLine();
  const startMs = performance.now();
  const onBytes = (bytes: number): void =>
    line.update(() => `Verified ${describeTransfer(bytes, undefined, performance.now() - startMs)}`);
  return work(onBytes).finally(() => line.end());
};

/** Verifies one backup. Damage that only others need does not count. @throws BackupError `BACKUP_CORRUPT` */
export const verifyBackup = async (store: ObjectStore, id: string, keys: readonly EncryptionKey[]): Promise<void> => {
  const { backups, damage } = await withProgress((onProgress) => verifyRepository(store, { id, keys, onProgress }));
  if (backups[0]!.isWhole) return;
  const { file, problem } = damage.find(({ affects }) => affects !== undefined)!;
  throw new BackupError(
    'BACKUP_CORRUPT',
    `Backup ${id} cannot be restored: ${file} in ${store.location} ${problem}. Nothing was changed. ` +
      '`norikv verify` shows which backups are whole; choose one with --at.',
  );
};

/** Returns the space that a regrouped share needs. It reads and decrypts as much as {@link readShare}. */
export const measureNeededBytes = async (options: Omit<MeasureOptions, 'onRead'>): Promise<number> => {
  let bytes = 0;
  const size = await withProgress((onBytes) =>
    measureShare({ ...options, onRead: (more) => onBytes((bytes += more)) }),
  );
  return options.share.neededBytesFor(size);
};

/** Reads and decrypts what this machine will need of the backup. */
export const readShare = (reader: BackupReader, { sourceGroups }: Share): Promise<void> =>
  withProgress(async (onBytes) => {
    let bytes = 0;
    for (const group of sourceGroups)
      for await (const chunk of reader.snapshot(group)) onBytes((bytes += chunk.length));
    for await (const { entries } of reader.entries(sourceGroups)) {
      onBytes((bytes += entries.reduce((sum, { data }) => sum + data.length, 0)));
    }
  });

/**
 * Takes no lock, so a node may be running in the directory.
 * @param planned the identity that the restore would give it
 * @throws BackupError `RESTORE_FAILED` if the share could not be written there, even in place of the existing files
 */
export const inspectDirectory = async (
  dir: string,
  planned: { readonly clusterId: string; readonly nodeId: string },
  neededBytes: number,
): Promise<DirectoryState> => {
  const failure = (why: string): BackupError =>
    new BackupError('RESTORE_FAILED', `${planned.nodeId} cannot be restored to ${dir}: ${why}. Nothing was changed.`);
  const { names, leftovers, freeBytes, bytesOf } = await readDirectory(dir).catch((error: Error) => {
    throw failure(error.message);
  });
  const identity = await readIdentity(nodeFileSystem, dir).catch(() => undefined);
  if (identity?.clusterId === planned.clusterId && identity.nodeId === planned.nodeId) {
    return { state: 'restored', existing: null, neededBytes, freeBytes, fitsBeside: true };
  }
  const others = names.filter((name) => !leftovers.includes(name));
  const bytes = bytesOf(others);
  const roomBytes = freeBytes + bytesOf(leftovers);
  if (roomBytes + bytes < neededBytes) {
    const also = bytes === 0 ? '' : `, or ${formatBytes(roomBytes + bytes)} without the present data`;
    throw failure(`it needs ${formatBytes(neededBytes)}, and the disk has ${formatBytes(roomBytes)} free${also}`);
  }
  const existing = { clusterId: identity?.clusterId ?? null, nodeId: identity?.nodeId ?? null, bytes };
  return {
    ...(others.length === 0 ? { state: 'blank', existing: null } : { state: 'occupied', existing }),
    neededBytes,
    freeBytes,
    fitsBeside: roomBytes >= neededBytes,
  };
};

const readDirectory = async (dir: string) => {
  const missing = (await missingDirectories(nodeFileSystem, dir)).at(-1);
  const nearest = missing === undefined ? dir : parentOf(missing);
  const entries = await readdir(nearest);
  await access(nearest, constants.W_OK | constants.X_OK);
  const names = missing === undefined ? entries.filter((name) => !isAllowedWhenBlank(name)) : [];
  // A restore deletes what an interrupted one has left.
  const isInterrupted = names.includes(RESTORE_MARKER) && !names.includes(IDENTITY_FILE);
  const leftovers = isInterrupted ? [RESTORE_MARKER, ...(await restoredNames(nodeFileSystem, dir))] : [];
  const sizes = new Map<string, number>();
  for (const name of names) sizes.set(name, await treeBytes(`${dir}/${name}`));
  const bytesOf = (some: readonly string[]): number => some.reduce((sum, name) => sum + (sizes.get(name) ?? 0), 0);
  return { names, leftovers, bytesOf, freeBytes: await nodeFileSystem.freeBytes(nearest) };
};

/** A running node deletes files at any time. */
const treeBytes = async (path: string): Promise<number> => {
  const stat = await lstat(path).catch(() => undefined);
  if (!stat?.isDirectory()) return stat?.size ?? 0;
  let bytes = 0;
  for (const name of await readdir(path).catch(() => [])) bytes += await treeBytes(`${path}/${name}`);
  return bytes;
};
