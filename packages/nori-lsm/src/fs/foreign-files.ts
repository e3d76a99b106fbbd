// Files in a directory that are not of a database of ours: those that do no harm, and those by which other stores are known.

/** What systems and tools leave in a folder that people call empty, beside files whose names begin with a dot. */
const LEFT_BY_SYSTEMS = new Set([
  'lost+found',
  'thumbs.db',
  'ehthumbs.db',
  'desktop.ini',
  '$recycle.bin',
  'system volume information',
  '@eadir',
]);

/** True of a file that is no content of a folder: a database, or a copy of one, can be made beside it. */
export const isIgnorable = (name: string): boolean => name.startsWith('.') || LEFT_BY_SYSTEMS.has(name.toLowerCase());

const LEVELDB_CURRENT = /^MANIFEST-\d+\s*$/;
const LEVELDB_FILES = /^(LOG|LOG\.old|\d+\.(ldb|log))$/;
const ROCKSDB_FILES = /^(IDENTITY|OPTIONS-\d+|\d+\.blob)$/;

/**
 * What other store a directory is of, and what to do; undefined if it is known for none.
 * @param current what its file CURRENT says, if it has one
 */
export const describeForeignStore = (
  dir: string,
  names: readonly string[],
  current: string | undefined,
): string | undefined => {
  if (names.some((name) => ROCKSDB_FILES.test(name))) {
    return `${dir} is a database of RocksDB. Nothing was changed. Copy its entries with a program that opens both.`;
  }
  if (names.some((name) => LEVELDB_FILES.test(name)) || (current !== undefined && LEVELDB_CURRENT.test(current))) {
    const command = `npx nori-lsm import --from classic-level ${dir} NEW_DIR`;
    return `${dir} is a database of LevelDB (classic-level, level). Nothing was changed. Copy it into a new directory: ${command}`;
  }
  if (names.includes('data.mdb')) {
    return `${dir} is a database of LMDB. Nothing was changed. Copy its entries with a program that opens both.`;
  }
  if (names.includes('NORIKV')) {
    return `${dir} is the data directory of a node of norikv-server. Nothing was changed. Its tables are in ${dir}/store-0/tables.`;
  }
  return undefined;
};
