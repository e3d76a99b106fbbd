// How commands open a database.
import { nodeFileSystem } from 'nori-io';
import { SSTableReader } from 'nori-sstable';
import { compareKeys } from '../base/bytes.js';
import { tableName } from '../base/table-meta.js';
import type { ExpirySource, LsmOptions } from '../base/types.js';
import { Lsm } from '../lsm.js';
import type { ManifestState } from '../manifest/version-edit.js';
import { findManifest } from '../repair/find-manifest.js';
import { writerSettings } from '../repair/rewrite-table.js';

/** By whose time a program without own log judges expiry is not known here: nothing is dropped. */
const KEEP_EXPIRED: ExpirySource = { readNowMs: () => 0, durableNowMs: () => 0 };

/** A database as it is at this moment, also beside a process that has it open; nothing is changed. */
export const openToRead = (dir: string): Promise<Lsm> => Lsm.open({ dir, readOnly: true });

/** Opens a database to change it; it must be there. */
export const openToWrite = async (dir: string): Promise<Lsm> => {
  const state = (await findManifest(nodeFileSystem, dir)).found?.state;
  const wal = state?.ownLog ?? true;
  const tables = state === undefined ? {} : await tableOptions(dir, state);
  const expiry = wal ? {} : { expiry: KEEP_EXPIRED };
  return Lsm.open({ dir, createIfMissing: false, autoCompact: false, wal, ...expiry, ...tables });
};

/**
 * How the program that owns the database has its tables written: as the first one of the lowest level is, which holds keys of the default
 * keyspace if there are any. Nothing if that cannot be read: what is wrong with it, opening tells.
 */
const tableOptions = async (dir: string, { levels }: ManifestState): Promise<Partial<LsmOptions>> => {
  const lowest = levels.findLast(({ size }) => size > 0);
  const [first] = [...(lowest?.values() ?? [])].sort((a, b) => compareKeys(a.smallestKey, b.smallestKey));
  if (first === undefined) return {};
  try {
    const reader = await SSTableReader.open({ fs: nodeFileSystem, path: `${dir}/${tableName(first.number)}` });
    await reader.close();
    return writerSettings(reader.properties);
  } catch {
    return {};
  }
};
