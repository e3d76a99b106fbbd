import type { FileSystem } from 'nori-io';
import { SSTableReader } from 'nori-sstable';
import { KEYSPACE_ID_MAX, KEYSPACE_PREFIX_BYTES, keyspaceOf } from '../base/key-codec.js';
import { type TableMeta, tableName } from '../base/table-meta.js';

const MAPPED = Uint8Array.of(0xff);

export interface KeyFinding {
  readonly hasMappedKeys: boolean;
  /** Keyspace IDs, ascending. */
  readonly keyspaces: readonly number[];
}

/**
 * Infers from the stored keys whether a database uses the keyspace encoding, and which keyspaces exist. It seeks from
 * one keyspace to the next, so it reads only a few blocks of each.
 *
 * In an encoded key, FF is followed by 00, or by 01 and a nonzero keyspace ID. Any other key that starts with FF proves
 * that the keys are not encoded. Without such proof they are assumed to be. That misreads only databases created before
 * keyspaces existed, and only their keys that start with FF 00 or FF 01.
 * @param tables intact tables, in key order
 */
export const detectKeyspaces = async (
  fs: FileSystem,
  dir: string,
  tables: readonly TableMeta[],
): Promise<KeyFinding> => {
  const found = new Set<number>();
  for (const { number, largestKey } of tables) {
    if (largestKey[0] !== 0xff) continue;
    const reader = await SSTableReader.open({ fs, path: `${dir}/${tableName(number)}` });
    try {
      const cursor = reader.cursor();
      for (cursor.seek(MAPPED); cursor.valid;) {
        const id = idOf(cursor.key);
        if (id === undefined) return { hasMappedKeys: false, keyspaces: [] };
        if (id > 0) found.add(id);
        cursor.seek(behind(id));
      }
    } finally {
      await reader.close();
    }
  }
  return { hasMappedKeys: true, keyspaces: [...found].sort((a, b) => a - b) };
};

/** The keyspace ID of a stored key that starts with FF; undefined if it is not a valid encoding. */
const idOf = (key: Uint8Array): number | undefined => {
  if (key[1] === 0) return 0;
  const id = key.length >= KEYSPACE_PREFIX_BYTES ? keyspaceOf(key, 0, key.length) : 0;
  return id > 0 ? id : undefined;
};

/** Exclusive upper bound of a keyspace. */
const behind = (id: number): Uint8Array => {
  if (id === 0) return Uint8Array.of(0xff, 1);
  return id === KEYSPACE_ID_MAX ? Uint8Array.of(0xff, 2) : Uint8Array.of(0xff, 1, (id + 1) >>> 8, (id + 1) & 0xff);
};
