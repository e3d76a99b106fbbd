// The option names of each public call. The type check fails if a list and its interface differ.
import type { CompactionFilterOptions } from './compaction-filter.js';
import type { CompactOptions, ExportOptions, IngestOptions, ScrubOptions } from './maintenance-types.js';
import type { KeyspaceOptions, LsmOptions } from './options.js';
import type { CursorOptions, KeyBounds, MergedCursorOptions, ReadOptions, ScanOptions } from './read-types.js';
import type { ConditionalWriteOptions, WriteOptions } from './write-types.js';

/** The kinds of option whose loss gives a wrong result. */
export type Hazard = 'bound' | 'limit' | 'condition';

/** One options argument of a call. */
export interface CallShape<Name extends string = string> {
  /** The subject of messages. */
  readonly title: string;
  readonly names: Readonly<Record<Name, true>>;
  /** What an unknown name must not stand for. */
  readonly refused?: readonly Hazard[];
  /** Names that may stand for a condition, but cause only a warning. */
  readonly tolerated?: RegExp;
  /** What to do about an option that the call does not have. Default: depends on the option. */
  readonly advice?: string;
  /** Names that resemble no option are legitimate, and cause no warning. */
  readonly isExtensible?: boolean;
}

const BOUNDS = { gte: true, gt: true, lte: true, lt: true, prefix: true } as const;
const WRITE = { durability: true, ttlMs: true } as const;
const CONDITIONS = { ifAbsent: true, ifVersion: true } as const;
const ITERATION = { ...BOUNDS, reverse: true, snapshot: true, showExpired: true, fillCache: true } as const;
const EVERY_HAZARD: readonly Hazard[] = ['bound', 'limit', 'condition'];

export const OPEN: CallShape<keyof LsmOptions> = {
  title: 'open',
  names: {
    dir: true,
    fs: true,
    encryptionKeys: true,
    clock: true,
    meter: true,
    createIfMissing: true,
    errorIfExists: true,
    readOnly: true,
    tolerateDamage: true,
    onDamageChange: true,
    memtableBytes: true,
    memtablesMax: true,
    blockCacheBytes: true,
    tableMemoryBytes: true,
    pageCacheBytes: true,
    diskReads: true,
    concurrentReadsMax: true,
    readThreads: true,
    l0Trigger: true,
    l0Stop: true,
    levelBytesBase: true,
    levelRatio: true,
    tableBytes: true,
    splitKey: true,
    keyFiles: true,
    compactionBytesPerSecond: true,
    paceBackground: true,
    blockBytes: true,
    bloomBitsPerKey: true,
    compression: true,
    autoCompact: true,
    wal: true,
    walSegmentBytesMax: true,
    maxOpenFiles: true,
    durability: true,
    executor: true,
    idleMs: true,
    collectMarks: true,
    onDurable: true,
    expiry: true,
    compactionFilter: true,
    lock: true,
    lockWaitMs: true,
  },
};

export const AFTER_OPEN: CallShape = {
  title: 'the second argument of open',
  names: {},
  advice: 'Put all options beside dir',
};

export const COMPACTION_FILTER: CallShape<keyof CompactionFilterOptions> = {
  title: 'compactionFilter',
  names: { module: true, exportName: true, data: true },
};

export const OPEN_KEYSPACE: CallShape<keyof KeyspaceOptions> = {
  title: 'openKeyspace',
  names: { createIfMissing: true, compression: true, blockBytes: true, bloomBitsPerKey: true, ttlMs: true },
};

export const KEYSPACE: CallShape = { title: 'keyspace', names: {}, advice: 'Pass settings to openKeyspace' };

export const GET: CallShape<keyof ReadOptions> = { title: 'get', names: { snapshot: true } };

export const PUT: CallShape<keyof ConditionalWriteOptions> = {
  title: 'put',
  names: { ...WRITE, ...CONDITIONS },
  refused: ['condition'],
};

export const DELETE: CallShape = { ...PUT, title: 'delete' };

export const BATCH: CallShape<keyof WriteOptions> = { title: 'batch', names: WRITE, refused: ['condition'] };

export const KEY_OPERATION: CallShape = {
  title: 'a batch operation',
  names: { type: true, key: true, value: true, keyspace: true, ttlMs: true, ...CONDITIONS },
  refused: ['condition'],
};

export const DELETED_RANGE: CallShape = {
  title: 'deleteRange',
  names: { ...BOUNDS, type: true, keyspace: true },
  refused: EVERY_HAZARD,
};

export const DELETE_RANGE: CallShape<keyof WriteOptions> = {
  title: 'deleteRange',
  names: WRITE,
  refused: EVERY_HAZARD,
};

export const WRITE_BATCH: CallShape = { title: 'a WriteBatch', names: {}, refused: ['condition'] };

export const WRITE_BATCH_RANGE: CallShape = { ...WRITE_BATCH, refused: ['limit', 'condition'] };

/** A scan also passes the options of its cursor on. */
export const SCAN: CallShape<keyof ScanOptions | 'expiringTablesOnly'> = {
  title: 'scan',
  names: { ...ITERATION, limit: true, as: true, expiringTablesOnly: true },
  refused: ['bound'],
};

/** A second argument, as in `list(range, options)` of Deno KV. */
export const AFTER_RANGE: CallShape = {
  title: 'the second argument of a scan or cursor',
  names: {},
  refused: ['bound'],
  advice: 'Put all options in the range, which is the first argument',
};

export const CURSOR: CallShape<keyof CursorOptions> = {
  title: 'cursor',
  names: {
    ...ITERATION,
    stepsMax: true,
    asyncReads: true,
    unpositioned: true,
    expiringTablesOnly: true,
    skipDamage: true,
  },
  refused: ['bound'],
};

export const MERGED_CURSOR: CallShape<keyof MergedCursorOptions> = {
  title: 'mergedCursor',
  names: { ...ITERATION, stepsMax: true, asyncReads: true, showDeletedAfter: true },
  refused: ['bound'],
};

export const SIZE_RANGE: CallShape<keyof KeyBounds> = { title: 'approximateSize', names: BOUNDS, refused: ['bound'] };

export const SIZE: CallShape = { ...SIZE_RANGE, names: { uncompressed: true } };

export const EXPORT: CallShape<keyof ExportOptions> = {
  title: 'exportTables',
  names: { ...BOUNDS, snapshot: true, tableBytes: true, bytesMax: true, sync: true },
  refused: ['bound'],
};

export const INGEST: CallShape<keyof IngestOptions> = {
  title: 'ingest',
  names: { level: true, replace: true, marks: true, verify: true, flush: true },
  refused: ['condition'],
};

export const REPLACED_RANGE: CallShape<keyof KeyBounds> = {
  title: "ingest's replace",
  names: BOUNDS,
  refused: EVERY_HAZARD,
};

export const COMPACT: CallShape<keyof CompactOptions> = {
  title: 'compact',
  names: { pace: true, signal: true, waitMs: true },
};

export const SCRUB: CallShape<keyof ScrubOptions> = {
  title: 'scrub',
  names: { pace: true, signal: true, start: true, files: true },
};
