export type { Bytes } from './base/bytes.js';
export type {
  CompactionFilter,
  CompactionFilterDecision,
  CompactionFilterEntry,
  CompactionFilterFactory,
  CompactionFilterOptions,
} from './base/compaction-filter.js';
export { LsmError, type LsmErrorCode, type LsmErrorDetails } from './base/errors.js';
export type {
  CompactOptions,
  CompactProgress,
  CompactReport,
  DamagedRange,
  DamagedTable,
  ExpiringTable,
  ExportedTable,
  ExportOptions,
  ExportReport,
  IngestOptions,
  IngestReport,
  ScrubOptions,
  VerifyReport,
} from './base/maintenance-types.js';
export type {
  DiskReadMode,
  Durability,
  ExpirySource,
  KeyFileMode,
  KeyspaceOptions,
  KeyspaceSettings,
  LsmOptions,
} from './base/options.js';
export type {
  As,
  Cursor,
  CursorOptions,
  Decoded,
  Format,
  FoundEntry,
  KeyBounds,
  LastWrite,
  MergedCursor,
  MergedCursorOptions,
  RangeOptions,
  ReadOptions,
  ScanOptions,
  Snapshot,
} from './base/read-types.js';
export { NOT_CACHED } from './base/read-types.js';
export type { KeyDirectoryStats, KeyFileStats, LevelStats, LsmStats } from './base/stats.js';
export type { TableMeta } from './base/table-meta.js';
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
export type { BatchOperation, ConditionalWriteOptions, WriteConditions, WriteOptions } from './base/write-types.js';
export { KeyedStore } from './keyed-store.js';
export { Keyspace } from './keyspace.js';
export { Lsm } from './lsm.js';
export { type InlineExecutorOptions, inlineExecutor } from './task/inline-executor.js';
export { workerExecutor } from './worker-executor.js';
export { WriteBatch } from './write/write-batch.js';
