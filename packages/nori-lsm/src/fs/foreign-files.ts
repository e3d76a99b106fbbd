// Recognizes files that do not belong to a nori-lsm database: system files, and those of other stores.

/** Files that operating systems and tools leave in an otherwise empty directory, besides dotfiles. */
const LEFT_BY_SYSTEMS = new Set([
  'lost+found',
  'thumbs.db',
  'ehthumbs.db',
  'desktop.ini',
  '$recycle.bin',
  'system volume information',
  '@eadir',
]);

/** True for a file that does not make a directory count as non-empty. */
export const isIgnorable = (name: string): boolean => name.startsWith('.') || LEFT_BY_SYSTEMS.has(name.toLowerCase());

const LEVELDB_CURRENT = /^MANIFEST-\d+\s*$/;
const LEVELDB_FILES = /^(LOG|LOG\.old|\d+\.(ldb|log))$/;
const ROCKSDB_FILES = /^(IDENTITY|OPTIONS-\d+|\d+\.blob)$/;

/**
 * Returns a message that names the store a directory belongs to and what to do; undefined if none is recognized.
 * @param current the contents of its CURRENT file, if any
 */
export const describeForeignStore = (
  dir: string,
  names: readonly string[],
  current: string | undefined,
): string | undefined => {
  if (names.some((name) => ROCKSDB_FILES.test(name))) {
    return `${dir} is a RocksDB database. Nothing was changed. Copy its entries with a program that opens both stores.`;
  }
  if (names.some((name) => LEVELDB_FILES.test(name)) || (current !== undefined && LEVELDB_CURRENT.test(current))) {
    const command = `nori-lsm import --from classic-level ${dir} NEW_DIR`;
    return `${dir} is a LevelDB database (classic-level, level). Nothing was changed. To copy it, run: ${command}`;
  }
  if (names.includes('data.mdb')) {
    return `${dir} is an LMDB database. Nothing was changed. Copy its entries with a program that opens both stores.`;
  }
  if (names.includes('NORIKV')) {
    return `${dir} is a norikv-server data directory. Nothing was changed. Its tables are in ${dir}/store-0/tables.`;
  }
  return undefined;
};
