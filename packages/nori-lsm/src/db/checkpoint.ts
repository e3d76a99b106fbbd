import { baseFileSystem, type FileSystem, syncParents } from 'nori-io';
import { codeOf, invalid, LsmError } from '../base/errors.js';
import { tableName } from '../base/table-meta.js';
import { isIgnorable } from '../fs/foreign-files.js';
import { Manifest } from '../manifest/manifest.js';
import type { VersionEdit } from '../manifest/version-edit.js';

const LINKS_AT_ONCE = 8;
const COPY_BYTES = 1024 * 1024;

/** The version to copy. The caller retains it until the checkpoint is done. */
export interface CheckpointSource {
  readonly dir: string;
  /** A snapshot edit that describes the whole version. */
  readonly edit: VersionEdit;
}

/**
 * Creates a checkpoint: hard-links the tables into `dir`, syncs the directory, then writes the manifest and CURRENT.
 * CURRENT comes last, so a checkpoint that a crash interrupted cannot be opened.
 * @throws LsmError `LSM_EXISTS` if `dir` is not empty; `LSM_NO_SPACE` or `LSM_IO_FAILED`, after removing partial output
 */
export const writeCheckpoint = async (fs: FileSystem, source: CheckpointSource, dir: string): Promise<void> => {
  await makeEmptyDirectory(fs, dir);
  const linked: string[] = [];
  try {
    const tables = source.edit.added ?? [];
    for (let i = 0; i < tables.length; i += LINKS_AT_ONCE) {
      const names = tables.slice(i, i + LINKS_AT_ONCE).map(({ meta }) => tableName(meta.number));
      // Wait for all links. One that finished after the cleanup would be left behind.
      const made = await Promise.allSettled(
        names.map(async (name) => {
          await linkOrCopy(fs, `${source.dir}/${name}`, `${dir}/${name}`);
          linked.push(name);
        }),
      );
      for (const each of made) if (each.status === 'rejected') throw each.reason;
    }
    await fs.syncDir(dir);
    const manifest = await Manifest.create(fs, dir, source.edit);
    await manifest.close();
  } catch (error) {
    // Remove everything, unless a name was taken: then a concurrent checkpoint uses the directory, and its files stay.
    const isShared = codeOf(error) === 'IO_EXISTS';
    const names = isShared ? linked : (await fs.readdir(dir).catch(() => [])).filter((name) => !isIgnorable(name));
    for (const name of names) await fs.unlink(`${dir}/${name}`).catch(() => {});
    throw isShared ? notEmpty(dir) : error;
  }
};

/**
 * Creates `dir`, or checks that it holds only ignorable system files.
 * @throws LsmError `LSM_EXISTS`, `LSM_INVALID_ARGUMENT`
 */
export const makeEmptyDirectory = async (fs: FileSystem, dir: string, sync = true): Promise<void> => {
  if (typeof dir !== 'string' || dir === '') throw invalid('dir must be a non-empty path');
  const found = await fs.stat(dir);
  if (found === undefined) await fs.mkdir(dir);
  else if (found.kind !== 'directory' || !(await fs.readdir(dir)).every(isIgnorable)) {
    throw notEmpty(dir);
  }
  if (sync) await syncParents(fs, dir);
};

const notEmpty = (dir: string): LsmError =>
  new LsmError('LSM_EXISTS', `${dir} already exists and is not an empty directory. Nothing was changed.`);

/** Hard-links a file, or copies it if that fails, for example across file systems. */
export const linkOrCopy = async (fs: FileSystem, from: string, to: string): Promise<void> => {
  try {
    await fs.link(from, to);
  } catch {
    await copyFile(baseFileSystem(fs), from, to);
  }
};

/** Copies a file and syncs its data. Removes the copy on failure. */
export const copyFile = async (fs: FileSystem, from: string, to: string): Promise<void> => {
  const source = await fs.open(from, 'read');
  let isMade = false;
  try {
    const target = await fs.open(to, 'create');
    isMade = true;
    try {
      const chunk = new Uint8Array(COPY_BYTES);
      for (let at = 0; ;) {
        const count = await source.read(chunk, at);
        if (count === 0) break;
        await target.write([chunk.subarray(0, count)], at);
        at += count;
      }
      await target.datasync();
    } finally {
      await target.close();
    }
  } catch (error) {
    if (isMade) await fs.unlink(to).catch(() => {});
    throw error;
  } finally {
    await source.close();
  }
};
