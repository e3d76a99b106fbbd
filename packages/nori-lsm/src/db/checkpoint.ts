// A copy of a database as it is at one moment, made while it is in use. Tables never change, so that they are linked rather than
// copied; what is copied is the list of them.
//
//   hold the version ─ make the directory ─ link its tables ─ sync their names ─ manifest, then CURRENT
//
// Only CURRENT, which comes last, makes a database of the directory: what a crash leaves before it is refused when opened.
import { type FileSystem, syncParents } from 'nori-io';
import { codeOf, invalid, LsmError } from '../base/errors.js';
import { tableName } from '../base/table-meta.js';
import { isIgnorable } from '../fs/foreign-files.js';
import { Manifest } from '../manifest/manifest.js';
import type { VersionEdit } from '../manifest/version-edit.js';

const LINKS_AT_ONCE = 8;
const COPY_BYTES = 1024 * 1024;

/** What is to be in the copy: all that a version has, which the caller holds on to until this is done. */
export interface CheckpointSource {
  readonly dir: string;
  /** The one edit that makes a manifest of it. */
  readonly edit: VersionEdit;
}

/** @throws LsmError `LSM_EXISTS` if there is something in `dir` already; `LSM_NO_SPACE`, `LSM_IO_FAILED`: what was made is removed again */
export const writeCheckpoint = async (fs: FileSystem, source: CheckpointSource, dir: string): Promise<void> => {
  await makeEmptyDirectory(fs, dir);
  const linked: string[] = [];
  try {
    const tables = source.edit.added ?? [];
    for (let i = 0; i < tables.length; i += LINKS_AT_ONCE) {
      const names = tables.slice(i, i + LINKS_AT_ONCE).map(({ meta }) => tableName(meta.number));
      // All of them are waited for: one that came after the clean-up would stay.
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
    // All that counts in it was made here, unless a name was taken: then another checkpoint is being made there, whose files stay.
    const isShared = codeOf(error) === 'IO_EXISTS';
    const names = isShared ? linked : (await fs.readdir(dir).catch(() => [])).filter((name) => !isIgnorable(name));
    for (const name of names) await fs.unlink(`${dir}/${name}`).catch(() => {});
    throw isShared ? notEmpty(dir) : error;
  }
};

/** Makes a directory that is there and empty, but for what systems leave in one. @throws LsmError `LSM_EXISTS`, `LSM_INVALID_ARGUMENT` */
export const makeEmptyDirectory = async (fs: FileSystem, dir: string): Promise<void> => {
  if (typeof dir !== 'string' || dir === '') throw invalid('dir must name a directory');
  const found = await fs.stat(dir);
  if (found === undefined) await fs.mkdir(dir);
  else if (found.kind !== 'directory' || !(await fs.readdir(dir)).every(isIgnorable)) {
    throw notEmpty(dir);
  }
  await syncParents(fs, dir);
};

const notEmpty = (dir: string): LsmError =>
  new LsmError('LSM_EXISTS', `${dir} is there already, and is no empty directory. Nothing was changed.`);

/** Links a table; copies it where that cannot be, as from one file system to another. */
export const linkOrCopy = async (fs: FileSystem, from: string, to: string): Promise<void> => {
  try {
    await fs.link(from, to);
  } catch {
    await copyFile(fs, from, to);
  }
};

/** Copies a file, data durable. What was made is removed again if it fails. */
export const copyFile = async (fs: FileSystem, from: string, to: string): Promise<void> => {
  const source = await fs.open(from, 'read');
  let isMade = false;
  try {
    const target = await fs.open(to, 'create');
    isMade = true;
    try {
      const chunk = new Uint8Array(COPY_BYTES);
      for (let at = 0; ; ) {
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
