export type {
  CompactionFilter,
  CompactionFilterDecision,
  CompactionFilterEntry,
  CompactionFilterFactory,
  CompactionFilterOptions,
} from './base/compaction-filter.js';
export { LsmError, type LsmErrorCode, type LsmErrorDetails } from './base/errors.js';
export { BATCH_BYTES_MAX, BATCH_OPERATIONS_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX } from './base/limits.js';
export { type TableMeta, tableName } from './base/table-meta.js';
// For applications that supply their own threads or file system.
export type {
  CompactTask,
  ExpiryHorizon,
  ExportTask,
  FlushTask,
  KeyDirectoryTask,
  KeyFileTask,
  TableSettings,
  Task,
  TaskExecutor,
  TaskInput,
  TaskResult,
} from './base/task.js';
export type {
  As,
  BatchOperation,
  Bytes,
  CompactOptions,
  CompactProgress,
  CompactReport,
  ConditionalWriteOptions,
  Cursor,
  CursorOptions,
  DamagedRange,
  DamagedTable,
  Decoded,
  DiskReadMode,
  Durability,
  ExpiringTable,
  ExpirySource,
  ExportedTable,
  ExportOptions,
  ExportReport,
  Format,
  FoundEntry,
  IngestOptions,
  IngestReport,
  KeyBounds,
  KeyDirectoryStats,
  KeyFileMode,
  KeyFileStats,
  KeyspaceOptions,
  KeyspaceSettings,
  LastWrite,
  LevelStats,
  LsmOptions,
  LsmStats,
  MergedCursor,
  MergedCursorOptions,
  RangeOptions,
  ReadOptions,
  ScanOptions,
  ScrubOptions,
  Snapshot,
  VerifyReport,
  WriteConditions,
  WriteOptions,
} from './base/types.js';
export { NOT_CACHED } from './base/types.js';
export { KeyedStore } from './keyed-store.js';
export { Keyspace } from './keyspace.js';
export { Lsm } from './lsm.js';
export { type InlineExecutorOptions, inlineExecutor } from './task/inline-executor.js';
export { workerExecutor } from './worker-executor.js';
export { WriteBatch } from './write/write-batch.js';
