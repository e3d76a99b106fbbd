// How commands open a database.
import type { FileSystem } from 'nori-io';
import { SSTableReader } from 'nori-sstable';
import { compareKeys } from '../base/bytes.js';
import type { ExpirySource, LsmOptions } from '../base/options.js';
import { tableName } from '../base/table-meta.js';
import { Lsm } from '../lsm.js';
import type { ManifestState } from '../manifest/version-edit.js';
import { findManifest } from '../repair/find-manifest.js';
import { writerSettings } from '../repair/rewrite-table.js';

/** With `wal: false` the owning program may use its own clock for expiry, so the CLI drops no expired entries. */
const KEEP_EXPIRED: ExpirySource = { readNowMs: () => 0, durableNowMs: () => 0 };

/** Opens a read-only view, which works even while another process has the database open. */
export const openToRead = (fs: FileSystem, dir: string): Promise<Lsm> => Lsm.open({ fs, dir, readOnly: true });

/** Opens an existing database for writing. */
export const openToWrite = async (fs: FileSystem, dir: string): Promise<Lsm> => {
  const state = (await findManifest(fs, dir)).found?.state;
  const wal = state?.ownLog ?? true;
  const tables = state === undefined ? {} : await tableOptions(fs, dir, state);
  const expiry = wal ? {} : { expiry: KEEP_EXPIRED };
  return Lsm.open({ fs, dir, createIfMissing: false, autoCompact: false, wal, ...expiry, ...tables });
};

/**
 * Infers the owner's table settings from the first table of the deepest level, which holds keys of the default keyspace
 * if there are any. Returns no settings if that table is unreadable; opening the database reports the error.
 */
const tableOptions = async (fs: FileSystem, dir: string, { levels }: ManifestState): Promise<Partial<LsmOptions>> => {
  const lowest = levels.findLast(({ size }) => size > 0);
  const [first] = [...(lowest?.values() ?? [])].sort((a, b) => compareKeys(a.smallestKey, b.smallestKey));
  if (first === undefined) return {};
  try {
    const reader = await SSTableReader.open({ fs, path: `${dir}/${tableName(first.number)}` });
    await reader.close();
    return writerSettings(reader.properties);
  } catch {
    return {};
  }
};
