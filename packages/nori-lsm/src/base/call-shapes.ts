// The option names of each public call. The type check fails if a list and its interface differ.

import type { CompactionFilterOptions } from './compaction-filter.js';
import type { LsmErrorCode } from './errors.js';
import type { CompactOptions, ExportOptions, IngestOptions, ScrubOptions } from './maintenance-types.js';
import type { ExpirySource, KeyspaceOptions, LsmOptions } from './options.js';
import type { CursorOptions, KeyBounds, MergedCursorOptions, ReadOptions, ScanOptions } from './read-types.js';
import type { ConditionalWriteOptions, WriteOptions } from './write-types.js';

/** One options argument of a call. */
export interface CallShape<Name extends string = string> {
  /** The subject of messages. */
  readonly title: string;
  readonly names: ReadonlySet<Name>;
  /** What to do about an option that the call does not have. */
  readonly advice?: string;
  /** Default: `LSM_INVALID_ARGUMENT`. */
  readonly code?: LsmErrorCode;
}

export const namesOf = <Name extends string>(names: Record<Name, true>): ReadonlySet<Name> =>
  new Set(Object.keys(names) as Name[]);

/** The argument after the last one of a call. */
export const noOptions = (title: string, advice?: string): CallShape => ({
  title,
  names: new Set(),
  ...(advice && { advice }),
});

const BOUNDS = { gte: true, gt: true, lte: true, lt: true, prefix: true } as const;
const WRITE = { durability: true, ttlMs: true } as const;
const CONDITIONS = { ifAbsent: true, ifVersion: true } as const;
const ITERATION = { ...BOUNDS, reverse: true, snapshot: true, showExpired: true, fillCache: true } as const;

export const OPEN: CallShape<keyof LsmOptions> = {
  title: 'open',
  code: 'LSM_INVALID_OPTIONS',
  names: namesOf({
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
    copyValues: true,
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
  }),
};

export const AFTER_OPEN = noOptions('the second argument of open', 'Put all options beside dir');

export const EXPIRY: CallShape<keyof ExpirySource> = {
  title: 'expiry',
  code: 'LSM_INVALID_OPTIONS',
  names: namesOf({ readNowMs: true, durableNowMs: true, onSkipped: true }),
};

export const COMPACTION_FILTER: CallShape<keyof CompactionFilterOptions> = {
  title: 'compactionFilter',
  code: 'LSM_INVALID_OPTIONS',
  names: namesOf({ module: true, exportName: true, data: true }),
};

export const OPEN_KEYSPACE: CallShape<keyof KeyspaceOptions> = {
  title: 'openKeyspace',
  names: namesOf({ createIfMissing: true, compression: true, blockBytes: true, bloomBitsPerKey: true, ttlMs: true }),
};

export const KEYSPACE = noOptions('keyspace', 'Pass settings to openKeyspace');

export const GET: CallShape<keyof ReadOptions> = { title: 'get', names: namesOf({ snapshot: true }) };

export const PUT: CallShape<keyof ConditionalWriteOptions> = {
  title: 'put',
  names: namesOf({ ...WRITE, ...CONDITIONS }),
};

export const DELETE: CallShape = { title: 'delete', names: namesOf({ durability: true, ...CONDITIONS }) };

export const BATCH: CallShape<keyof WriteOptions> = {
  title: 'batch',
  names: namesOf(WRITE),
  advice: 'Conditions belong on the operations',
};

export const KEY_OPERATION: CallShape = {
  title: 'a batch operation',
  names: namesOf({ type: true, key: true, value: true, keyspace: true, ttlMs: true, ...CONDITIONS }),
};

export const DELETED_RANGE: CallShape = {
  title: 'deleteRange',
  names: namesOf({ ...BOUNDS, type: true, keyspace: true }),
};

export const DELETE_RANGE: CallShape = { title: 'deleteRange', names: namesOf({ durability: true }) };

export const WRITE_BATCH = noOptions('a WriteBatch');

/** A scan also passes the options of its cursor on. */
export const SCAN: CallShape<keyof ScanOptions | 'expiringTablesOnly' | 'showExpired' | 'fillCache'> = {
  title: 'scan',
  names: namesOf({ ...ITERATION, limit: true, as: true, expiringTablesOnly: true }),
};

/** A second argument, as in `list(range, options)` of Deno KV. */
export const AFTER_RANGE = noOptions('the second argument of a scan or cursor', 'Put all options in the first');

export const CURSOR: CallShape<keyof CursorOptions> = {
  title: 'cursor',
  names: namesOf({
    ...ITERATION,
    stepsMax: true,
    asyncReads: true,
    unpositioned: true,
    expiringTablesOnly: true,
    skipDamage: true,
  }),
};

export const MERGED_CURSOR: CallShape<keyof MergedCursorOptions> = {
  title: 'mergedCursor',
  names: namesOf({ ...ITERATION, stepsMax: true, asyncReads: true, showDeletedAfter: true, expiredToMs: true }),
};

export const SIZE_RANGE: CallShape<keyof KeyBounds> = { title: 'approximateSize', names: namesOf(BOUNDS) };

export const SIZE: CallShape = { ...SIZE_RANGE, names: namesOf({ uncompressed: true }) };

export const EXPORT: CallShape<keyof ExportOptions> = {
  title: 'exportTables',
  names: namesOf({ ...BOUNDS, snapshot: true, tableBytes: true, bytesMax: true, sync: true }),
};

export const INGEST: CallShape<keyof IngestOptions> = {
  title: 'ingest',
  names: namesOf({ level: true, replace: true, marks: true, verify: true, flush: true }),
};

export const REPLACED_RANGE: CallShape<keyof KeyBounds> = {
  title: "ingest's replace",
  names: namesOf(BOUNDS),
};

export const COMPACT: CallShape<keyof CompactOptions> = {
  title: 'compact',
  names: namesOf({ pace: true, signal: true, waitMs: true }),
};

export const SCRUB: CallShape<keyof ScrubOptions> = {
  title: 'scrub',
  names: namesOf({ pace: true, signal: true, start: true, files: true }),
};
