import { resolve } from 'node:path';
import {
  baseFileSystem,
  type Clock,
  type Compression,
  type EncryptionKeys,
  type FileSystem,
  nodeFileSystem,
  systemClock,
} from 'nori-io';
import { type Meter, noopMeter } from 'nori-observe';
import { wholeMs } from 'nori-observe/option-names';
import { checkOptions } from './check-options.js';
import { fileSystemOf } from './encryption.js';
import type { WalRecord } from './log-reader.js';
import { writingCodec } from './record-compression.js';
import { checkSink } from './record-sink.js';
import { HEADER_BYTES } from './segment-format.js';
import { WalError } from './wal-error.js';

const NAMES = (
  'dir fs encryptionKeys clock meter segmentBytesMax fsync recordBytesMax stagingBytesMax compression ' +
  'preallocateBytes spareSegmentsMax syncIntervalMs syncBehindBytes slowSyncMs onRecords onRecordsFrom lock ' +
  'lockWaitMs'
).split(' ');

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * When an append is acknowledged.
 * - `sync`: after an fdatasync that starts as soon as possible
 * - `batch`: after an fdatasync shared with concurrent appends (group commit)
 * - `os`: after the write to the page cache, which survives a process crash but not a power failure
 */
export type Durability = 'sync' | 'batch' | 'os';

/** The default durability of appends. `always` means `sync`. */
export type FsyncPolicy = 'always' | 'batch' | 'os';

/** Options of `Wal.open`. */
export interface WalOptions {
  /** A directory used only by this log. Created if missing. */
  readonly dir: string;
  /** Default: `nodeFileSystem`. */
  readonly fs?: FileSystem;
  /**
   * Encrypts the files. The first key encrypts and all decrypt, and files of other keys are rewritten. With
   * `'plaintext'` first, they are decrypted. Default: no encryption.
   */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  /** Default: `systemClock`. */
  readonly clock?: Clock;
  /** Receives metrics and events. Default: none. */
  readonly meter?: Meter;
  /** Size at which the log rotates to a new segment. Default: 128 MiB. Minimum: 4 KiB. */
  readonly segmentBytesMax?: number;
  /** Default durability of appends. Default: `batch`. */
  readonly fsync?: FsyncPolicy;
  /**
   * Maximum size of a record, or of all records in a batch. It must cover the uncompressed size of the compressed
   * records that are already in the log. Default: 64 MiB.
   */
  readonly recordBytesMax?: number;
  /** Backpressure limit: appends wait while this many bytes are pending. Default: 16 MiB. */
  readonly stagingBytesMax?: number;
  /**
   * Per-record compression, done on the calling thread: `none` (default), `lz4`, `deflate` or `zstd`. A log can mix
   * codecs. A record that shrinks by less than an eighth is stored uncompressed.
   */
  readonly compression?: Compression;
  /**
   * Maximum bytes of zeros written ahead of the records, which makes syncs of small groups cheaper. Default: 256 KiB. 0
   * disables it. Preallocation never exceeds `segmentBytesMax`, and is released when the disk is full.
   */
  readonly preallocateBytes?: number;
  /**
   * Maximum number of dropped segment files kept for recycling while the log is open. 0 disables recycling. Default: 1.
   */
  readonly spareSegmentsMax?: number;
  /** Maximum delay before a background sync of `os` appends starts. Default: 200. */
  readonly syncIntervalMs?: number;
  /**
   * A background sync starts when this many bytes of `os` appends are unsynced, so that segment rotation does not have
   * to sync them all at once. Default: 4 MiB.
   */
  readonly syncBehindBytes?: number;
  /** Syncs that take longer emit a `wal.slow_sync` event. Default: 250. */
  readonly slowSyncMs?: number;
  /**
   * Receives the existing records during recovery, which saves a second pass. Records arrive in order, in arrays, once
   * recovery is certain to keep them. A returned promise is awaited. If the callback throws, `open` rejects with that
   * error. If `open` rejects, discard the records received.
   */
  readonly onRecords?: (records: WalRecord[]) => void | Promise<void>;
  /** Position of the first record passed to {@link WalOptions.onRecords}. Default: the start of the log. */
  readonly onRecordsFrom?: number;
  /** Whether to acquire the `LOCK` file in the directory. Default: true. Pass false if the caller holds a lock. */
  readonly lock?: boolean;
  /** How long `open` waits for another writer to close the log, before it fails with `WAL_LOCKED`. Default: 0. */
  readonly lockWaitMs?: number;
}

/** Options with every default filled in. */
export type ResolvedWalOptions = Readonly<Required<Omit<WalOptions, 'fsync' | 'onRecords' | 'encryptionKeys'>>> & {
  readonly onRecords: WalOptions['onRecords'] | undefined;
  readonly durability: Durability;
};

const DURABILITIES: Readonly<Record<FsyncPolicy, Durability>> = { always: 'sync', batch: 'batch', os: 'os' };

const COMPRESSIONS: readonly Compression[] = ['none', 'lz4', 'deflate', 'zstd'];

/** Checks options and fills in the defaults. @throws WalError `WAL_INVALID_OPTION`, `WAL_UNSUPPORTED_COMPRESSION` */
export function resolveOptions(options: WalOptions): ResolvedWalOptions {
  checkOptions('Wal.open', options, NAMES);
  const fs = fileSystemOf(options);
  const { dir } = options;
  const resolved = {
    // The process may change its working directory while the log is open.
    dir: baseFileSystem(fs) === nodeFileSystem ? resolve(dir) : dir,
    fs,
    clock: options.clock ?? systemClock,
    meter: options.meter ?? noopMeter,
    segmentBytesMax: options.segmentBytesMax ?? 128 * MIB,
    durability: DURABILITIES[options.fsync ?? 'batch'],
    recordBytesMax: options.recordBytesMax ?? 64 * MIB,
    stagingBytesMax: options.stagingBytesMax ?? 16 * MIB,
    compression: options.compression ?? 'none',
    preallocateBytes: options.preallocateBytes ?? 256 * KIB,
    spareSegmentsMax: options.spareSegmentsMax ?? 1,
    syncIntervalMs: wholeMs(options.syncIntervalMs) ?? 200,
    syncBehindBytes: options.syncBehindBytes ?? 4 * MIB,
    slowSyncMs: wholeMs(options.slowSyncMs) ?? 250,
    onRecords: options.onRecords,
    onRecordsFrom: options.onRecordsFrom ?? 0,
    lock: options.lock ?? true,
    lockWaitMs: wholeMs(options.lockWaitMs) ?? 0,
  };
  checkSink(resolved.onRecords);
  if (resolved.durability === undefined) invalidOption('fsync must be "always", "batch" or "os"');
  checkRange('segmentBytesMax', resolved.segmentBytesMax, 4 * KIB, 2 ** 40);
  checkRange('recordBytesMax', resolved.recordBytesMax, 1, 2 ** 30);
  checkRange('stagingBytesMax', resolved.stagingBytesMax, HEADER_BYTES, 2 ** 40);
  checkRange('preallocateBytes', resolved.preallocateBytes, 0, 2 ** 30);
  checkRange('spareSegmentsMax', resolved.spareSegmentsMax, 0, 64);
  checkRange('syncIntervalMs', resolved.syncIntervalMs, 1, 2 ** 31 - 1);
  checkRange('syncBehindBytes', resolved.syncBehindBytes, 1, 2 ** 40);
  checkRange('slowSyncMs', resolved.slowSyncMs, 0, 2 ** 31 - 1);
  if (resolved.lockWaitMs !== Infinity) checkRange('lockWaitMs', resolved.lockWaitMs, 0, Number.MAX_SAFE_INTEGER);
  if (!COMPRESSIONS.includes(resolved.compression))
    invalidOption(`compression must be one of ${COMPRESSIONS.join(', ')}`);
  writingCodec(resolved.compression);
  if (typeof resolved.meter.counter !== 'function') invalidOption('meter must be a Meter, such as a MetricRegistry');
  return Object.freeze(resolved);
}

function checkRange(name: string, value: number, min: number, max: number): void {
  if (!Number.isSafeInteger(value) || value < min || value > max) {
    invalidOption(
      `${name} must be an integer from ${min} to ${max}, not ${typeof value === 'string' ? 'a string' : String(value)}`,
    );
  }
}

function invalidOption(what: string): never {
  throw new WalError('WAL_INVALID_OPTION', `Cannot open the log: ${what}`);
}
