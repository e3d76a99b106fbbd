export { BlockCache, type BlockCacheStats } from './cache/block-cache.js';
export { copyOut, placeAlike } from './copy.js';
export { SSTableError, type SSTableErrorCode } from './errors.js';
export { hashKey, KeyHash } from './format/key-hash.js';
export type { KeyBlock } from './keys/key-block.js';
export { KeyFile, type KeyFileOptions } from './keys/scan-index.js';
export { ValueRead } from './keys/value-read.js';
export { buildKeyFile } from './keys/write-scan-index.js';
export type { TableLocation } from './location.js';
export { type BlockDamage, isDeviceError } from './read/block-damage.js';
export { type BlockFile, type BlockSource, READ_DEFERRED } from './read/block-source.js';
export type { TableDumpItem } from './read/dump.js';
export type { Entries, EntryRange } from './read/entries.js';
export { salvageTable, type TableSalvageItem } from './read/salvage.js';
export {
  type DeferredTable,
  SSTableReader,
  type SSTableReaderOptions,
  type SSTableReaderStats,
} from './read/sstable-reader.js';
export type { TableCursor, TableCursorOptions } from './read/table-cursor.js';
export type { TableLayout } from './read/table-metadata.js';
export type { TableVerification } from './read/verify.js';
export type { BytesOrText } from './text.js';
export type { EntryKind, TableEntry, TableProperties } from './types.js';
export { SSTableWriter } from './write/sstable-writer.js';
export { type WriteTableOptions, writeTable } from './write/write-table.js';
export type { SSTableWriterOptions } from './write/writer-options.js';
