// Options for each store, with equal write buffers, cache size and durability.
const MIB = 1024 * 1024;

export const STORES = ['nori', 'classic-level', 'lmdb'];

/** Write buffer memory: nori-lsm's three memtables equal LevelDB's two write buffers. */
const MEMTABLE_BYTES = 32 * MIB;
const MEMTABLES = 3;
const WRITE_BUFFER_BYTES = (MEMTABLE_BYTES * MEMTABLES) / 2;
const CACHE_BYTES = 64 * MIB;

/** LevelDB's default, which is faster for small data sets. */
export const WRITE_BUFFER_BYTES_DEFAULT = 4 * MIB;

/**
 * @param {{ durable?: boolean, writeBytes?: number }} [profile] `durable`: writes are synced before they are
 * acknowledged; `writeBytes`: the memtable size for both LSM stores
 */
export const noriOptions = ({ durable = false, writeBytes } = {}) => ({
  memtableBytes: writeBytes ?? MEMTABLE_BYTES,
  memtablesMax: MEMTABLES,
  blockCacheBytes: CACHE_BYTES,
  durability: durable ? 'batch' : 'os',
  compression: 'none',
});

/** Values are incompressible, so compression would only slow the peer down. */
export const classicLevelOptions = ({ writeBytes } = {}) => ({
  keyEncoding: 'buffer',
  valueEncoding: 'buffer',
  compression: false,
  writeBufferSize: writeBytes ?? WRITE_BUFFER_BYTES,
  cacheSize: CACHE_BYTES,
});

/**
 * With `overlappingSync`, a write is durable when its promise's `flushed` resolves; otherwise when the promise does.
 */
export const lmdbOptions = ({ durable = false, overlappingSync = false } = {}) => ({
  keyEncoding: 'binary',
  encoding: 'binary',
  noMemInit: true,
  ...(durable ? { overlappingSync, separateFlushed: overlappingSync } : { noSync: true }),
});
