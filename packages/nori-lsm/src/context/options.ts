import { resolve } from 'node:path';
import { isUint8Array } from 'node:util/types';
import { type Clock, type Compression, codecFor, type FileSystem, systemClock } from 'nori-io';
import { type Meter, noopMeter } from 'nori-observe';
import { type CompactionFilterSpec, filterSpec } from '../base/compaction-filter.js';
import { LsmError, type LsmErrorCode } from '../base/errors.js';
import { LEVELS } from '../base/limits.js';
import type { DiskReadMode, Durability, ExpirySource, KeyFileMode, LsmOptions } from '../base/options.js';
import { describeValue } from '../base/quote.js';
import type { TaskExecutor } from '../base/task.js';
import { fileSystemOf, isRealFileSystem } from '../fs/encryption.js';
import { FileCache, sharedFileCache } from '../fs/file-cache.js';
import { inlineExecutor } from '../task/inline-executor.js';

const KIB = 1024;
const MIB = 1024 * KIB;
/** A full memtable is flushed as about this many tables. More would make compactions smaller, but cost more syncs. */
const PARTITIONS = 16;
const IDLE_MS = 10_000;
const DURABILITIES: readonly Durability[] = ['sync', 'batch', 'os', 'none'];
const DISK_READ_MODES: readonly DiskReadMode[] = ['auto', 'sync', 'async'];
const KEY_FILE_MODES: readonly KeyFileMode[] = ['auto', 'always', 'never'];

/** Validated options, with defaults applied. */
export interface ResolvedOptions {
  readonly dir: string;
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly createIfMissing: boolean;
  readonly errorIfExists: boolean;
  readonly readOnly: boolean;
  readonly memtableBytes: number;
  readonly memtablesMax: number;
  readonly blockCacheBytes: number;
  readonly tableMemoryBytes: number;
  readonly pageCacheBytes: number;
  readonly diskReads: DiskReadMode;
  readonly concurrentReadsMax: number | undefined;
  readonly readThreads: boolean;
  readonly copyValues: boolean;
  readonly l0Trigger: number;
  /** Number of L0 runs from which writes are slowed. */
  readonly l0Slowdown: number;
  readonly l0Stop: number;
  readonly levelBytesBase: number;
  readonly levelRatio: number;
  readonly tableBytes: number;
  readonly splitKey: Uint8Array | undefined;
  readonly keyFiles: KeyFileMode;
  /** Target size of the tables into which a flush is split. */
  readonly partitionBytes: number;
  /** Limits the L0 input of one compaction. */
  readonly compactionBytesMax: number;
  readonly compactionBytesPerSecond: number | undefined;
  readonly paceBackground: boolean;
  /** By level. */
  readonly compression: readonly Compression[];
  readonly blockBytes: number;
  readonly bloomBitsPerKey: number;
  readonly autoCompact: boolean;
  readonly wal: boolean;
  readonly walSegmentBytesMax: number;
  readonly durability: Durability;
  readonly executor: TaskExecutor;
  /** Runs the small tasks that `open` and `close` wait for, which take less time than the start of a thread. */
  readonly smallTaskExecutor: TaskExecutor;
  readonly idleMs: number;
  /** A cache whose size the caller chose is not released. */
  readonly keepsIdleCache: boolean;
  readonly collectMarks: (() => Iterable<readonly [number, Uint8Array]>) | undefined;
  readonly onDurable: ((sealSequence: number) => void) | undefined;
  readonly expiry: ExpirySource;
  /** False if the caller's `expiry` decides, which may use another time for each key. */
  readonly expiresByClock: boolean;
  readonly compactionFilter: CompactionFilterSpec | undefined;
  readonly tolerateDamage: boolean;
  /** See `VersionSetOptions`. A server wants to know its damage at the start, and no read that blocks. */
  readonly defersTables: boolean;
  readonly onDamageChange: (() => void) | undefined;
  readonly lock: boolean;
  readonly lockWaitMs: number;
  /** Limits the open table files. */
  readonly openFiles: FileCache;
}

/** @throws LsmError `LSM_INVALID_OPTIONS` naming the option and its allowed values */
export const resolveOptions = (options: LsmOptions, workerExecutor: () => TaskExecutor): ResolvedOptions => {
  if (typeof options !== 'object' || options === null) throw invalid('options must be an object with a dir');
  const fs = fileSystemOf(options);
  const clock = options.clock ?? systemClock;
  const wal = options.wal ?? true;
  if (typeof options.dir !== 'string' || options.dir === '') throw invalid('dir must be a non-empty path');
  if (wal && options.collectMarks !== undefined) throw invalid('collectMarks requires wal: false');
  const readOnly = options.readOnly ?? false;
  if (readOnly) checkReadOnly(options);
  // A default of 4 causes 50% more compaction during a load, and no faster scans after it.
  const l0Trigger = integer(options, 'l0Trigger', 8, 1, 1_000);
  const l0Stop = integer(options, 'l0Stop', Math.max(20, l0Trigger + 12), l0Trigger, 10_000);
  // The arena is made of 32-bit words.
  const memtableBytes = Math.ceil(integer(options, 'memtableBytes', 32 * MIB, KIB, 1024 * MIB) / 4) * 4;
  const levelBytesBase = integer(options, 'levelBytesBase', l0Trigger * memtableBytes, KIB, Number.MAX_SAFE_INTEGER);
  const tableBytes = integer(options, 'tableBytes', 8 * MIB, KIB, 1024 * MIB);
  return Object.freeze({
    dir: absolutePath(fs, options.dir),
    fs,
    clock,
    meter: options.meter ?? noopMeter,
    createIfMissing: options.createIfMissing ?? true,
    errorIfExists: options.errorIfExists ?? false,
    readOnly,
    memtableBytes,
    memtablesMax: integer(options, 'memtablesMax', 3, 2, 64),
    blockCacheBytes: integer(options, 'blockCacheBytes', 64 * MIB, 0, Number.MAX_SAFE_INTEGER),
    tableMemoryBytes: integer(options, 'tableMemoryBytes', Number.MAX_SAFE_INTEGER, 0, Number.MAX_SAFE_INTEGER),
    pageCacheBytes: integer(options, 'pageCacheBytes', 0, 0, Number.MAX_SAFE_INTEGER),
    diskReads: checkMode('diskReads', options.diskReads ?? 'auto', DISK_READ_MODES),
    concurrentReadsMax:
      options.concurrentReadsMax === undefined ? undefined : integer(options, 'concurrentReadsMax', 0, 1, 1_024),
    readThreads: options.readThreads ?? true,
    copyValues: options.copyValues !== false,
    l0Trigger,
    l0Slowdown: l0Trigger + Math.ceil((l0Stop - l0Trigger) / 3),
    l0Stop,
    levelBytesBase,
    levelRatio: integer(options, 'levelRatio', 10, 2, 100),
    tableBytes,
    splitKey: checkSplitKey(options.splitKey),
    keyFiles: checkMode('keyFiles', options.keyFiles ?? 'auto', KEY_FILE_MODES),
    partitionBytes: Math.max(memtableBytes / PARTITIONS, tableBytes / 4, 2 * KIB),
    compactionBytesMax: Math.max(levelBytesBase / 2, 4 * memtableBytes, 8 * tableBytes),
    compactionBytesPerSecond:
      options.compactionBytesPerSecond === undefined
        ? undefined
        : integer(options, 'compactionBytesPerSecond', 0, KIB, Number.MAX_SAFE_INTEGER),
    paceBackground: options.paceBackground ?? false,
    compression: resolveCompression(options.compression ?? 'none'),
    blockBytes: integer(options, 'blockBytes', 4 * KIB, 64, 16 * MIB),
    bloomBitsPerKey: integer(options, 'bloomBitsPerKey', 10, 0, 64),
    autoCompact: !readOnly && (options.autoCompact ?? true),
    wal,
    walSegmentBytesMax: integer(options, 'walSegmentBytesMax', 64 * MIB, 4 * KIB, 1024 * MIB),
    durability: checkDurability(options.durability ?? (wal ? 'batch' : 'none'), wal, 'LSM_INVALID_OPTIONS'),
    ...executorsOf(
      options.executor,
      inlineExecutor(fs, { clock }),
      isRealFileSystem(fs) && !readOnly ? workerExecutor : undefined,
    ),
    idleMs: duration(options, 'idleMs', wal && isRealFileSystem(fs) ? IDLE_MS : Infinity),
    keepsIdleCache: options.blockCacheBytes !== undefined,
    collectMarks: options.collectMarks,
    onDurable: options.onDurable,
    expiry: options.expiry ?? { readNowMs: () => clock.now(), durableNowMs: () => clock.now() },
    expiresByClock: !options.expiry,
    compactionFilter: options.compactionFilter && filterSpec(options.compactionFilter),
    tolerateDamage: !readOnly && (options.tolerateDamage ?? false),
    defersTables: !options.tolerateDamage && !options.onDamageChange && options.diskReads !== 'async',
    onDamageChange: options.onDamageChange,
    lock: options.lock ?? true,
    lockWaitMs: duration(options, 'lockWaitMs', 0),
    openFiles: openFilesOf(options, fs),
  });
};

const executorsOf = (
  given: LsmOptions['executor'],
  inline: TaskExecutor,
  threads: (() => TaskExecutor) | undefined,
): Pick<ResolvedOptions, 'executor' | 'smallTaskExecutor'> => {
  if (typeof given === 'string' && given !== 'inline')
    throw invalid(`executor must be 'inline' or a TaskExecutor, not ${JSON.stringify(given)}`);
  const own = given === 'inline' ? inline : given;
  return { executor: own ?? threads?.() ?? inline, smallTaskExecutor: own ?? inline };
};

const checkSplitKey = (key: unknown): Uint8Array | undefined => {
  if (key === undefined) return undefined;
  if (!isUint8Array(key)) throw invalid('splitKey must be a Uint8Array');
  return Uint8Array.from(key);
};

/** Only the real file system has a known descriptor limit. */
const openFilesOf = (options: LsmOptions, fs: FileSystem): FileCache => {
  if (options.maxOpenFiles !== undefined) {
    return new FileCache(integer(options, 'maxOpenFiles', 0, 1, Number.MAX_SAFE_INTEGER));
  }
  return isRealFileSystem(fs) ? sharedFileCache() : new FileCache(Number.POSITIVE_INFINITY);
};

/** Resolves a path now, because the working directory may change later. Invalid paths are returned unchanged. */
export const absolutePath = (fs: FileSystem, path: string): string =>
  isRealFileSystem(fs) && typeof path === 'string' && path !== '' ? resolve(path) : path;

/** @throws LsmError if the mode is unknown, or needs a WAL that the database does not have */
export const checkDurability = (
  durability: Durability,
  wal: boolean,
  code: LsmErrorCode = 'LSM_INVALID_ARGUMENT',
): Durability => {
  if (!DURABILITIES.includes(durability)) {
    throw new LsmError(code, `durability must be one of ${DURABILITIES.join(', ')}, not ${String(durability)}.`);
  }
  if (!wal && durability !== 'none') {
    throw new LsmError(code, 'With wal: false, durability can only be none.');
  }
  return durability;
};

const checkMode = <Mode extends string>(name: string, mode: Mode, modes: readonly Mode[]): Mode => {
  if (modes.includes(mode)) return mode;
  throw invalid(`${name} must be one of ${modes.join(', ')}, not ${String(mode)}`);
};

/** Rejects an unavailable codec at open, instead of failing the first flush. */
const resolveCompression = (choice: Compression | readonly Compression[]): readonly Compression[] => {
  const choices = Array.isArray(choice) ? (choice as readonly Compression[]) : [choice as Compression];
  if (choices.length === 0 || choices.length > LEVELS) {
    throw invalid(`compression must list 1 to ${LEVELS} codecs, one per level from L0, not ${choices.length}`);
  }
  for (const each of choices) {
    try {
      codecFor(each);
    } catch (error) {
      throw new LsmError('LSM_INVALID_OPTIONS', `compression ${each} cannot be used: ${(error as Error).message}`, {
        cause: error,
      });
    }
  }
  return Array.from({ length: LEVELS }, (_, level) => choices[Math.min(level, choices.length - 1)]!);
};

/** Rejects options that only make sense for a writer. */
const checkReadOnly = (options: LsmOptions): void => {
  for (const name of ['errorIfExists', 'collectMarks', 'onDurable'] as const) {
    const value = options[name];
    if (value !== undefined && value !== false) throw invalid(`${name} cannot be combined with readOnly`);
  }
};

type NumberOption = {
  [Name in keyof LsmOptions]-?: LsmOptions[Name] extends number | undefined ? Name : never;
}[keyof LsmOptions];

const integer = (options: LsmOptions, name: NumberOption, fallback: number, min: number, max: number): number => {
  const value = options[name] ?? fallback;
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalid(`${name} must be an integer from ${min} to ${max}, not ${describeValue(value)}`);
};

const duration = (options: LsmOptions, name: NumberOption, fallback: number): number =>
  (options[name] ?? fallback) === Infinity ? Infinity : integer(options, name, fallback, 0, Number.MAX_SAFE_INTEGER);

const invalid = (what: string): LsmError => new LsmError('LSM_INVALID_OPTIONS', `${what}.`);
