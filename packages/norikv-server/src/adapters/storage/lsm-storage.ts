import type { Clock, FileSystem } from 'nori-io';
import { type FoundEntry, Lsm, LsmError, type LsmOptions, type TaskExecutor, WriteBatch } from 'nori-lsm';
import { type Meter, noopMeter } from 'nori-observe';
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { ScanRange } from '../../domain/kv/read.js';
import { NodeError } from '../../domain/node-error.js';
import type { StorageCompacted, StorageCompaction } from '../../ports/compaction.js';
import type { PinnedStorage } from '../../ports/pinned-storage.js';
import type { ScanCursor } from '../../ports/scan-cursor.js';
import {
  type CacheStats,
  type ExpiringTable,
  type HasReached,
  INHERITED_TABLE_ID,
  NOT_CACHED,
  type Storage,
  type StorageHooks,
  type StorageStats,
} from '../../ports/storage.js';
import type { StorageChanges } from '../../ports/storage-changes.js';
import type { StorageCursor } from '../../ports/storage-cursor.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { GroupSnapshots } from '../raft-snapshot/group-snapshots.js';
import { readAppliedMarks } from './applied-marks.js';
import { openGroupCursor } from './group-cursor.js';
import { lsmChanges } from './lsm-changes.js';
import { EFFECTS_START, LsmEffects } from './lsm-effects.js';
import { LsmExpiryIndex } from './lsm-expiry-index.js';
import { LsmIntegrity } from './lsm-integrity.js';
import { pinLsm } from './lsm-pin.js';
import { LsmScanCursor } from './lsm-scan-cursor.js';
import { MemtableExpiries } from './memtable-expiries.js';
import { SkippedExpiries } from './skipped-expiries.js';
import {
  decodeStored,
  describeDamage,
  GROUP_BYTES,
  groupOfStored,
  isDamage,
  KEY_BYTES_MAX,
  prefixOf,
  readFailure,
} from './stored-entry.js';
import type { TableCompression } from './table-compression.js';
import { ValueMeter } from './value-meter.js';

/** Beyond the two sealed memtables of a stall: room for the entries in flight, and for prepared transactions. */
const OVERFILL_BYTES_MAX = 64 * 1024 * 1024;
/** About what a memtable needs for an entry besides its key and value. */
const ENTRY_OVERHEAD_BYTES = 48;
const SCRATCH_KEEP_BYTES_MAX = 4 * 1024 * 1024;
const PAGE_CACHE_BYTES_DEFAULT = 512 * 1024 * 1024;
/** Tables that exceeded the cache fit again at this share of it. Their size swings with every flush and compaction. */
const FITS_AGAIN_SHARE = 0.8;
/** Slow reads show that the page cache does not hold the tables, whatever its size. It is not relied on for so long. */
const COLD_MS = 600_000;
const SIZE_CHECK_INTERVAL_MS = 1_000;
/** A second tree is never read. Its memtables have half the size of the first one's, unless those are small. */
const SECOND_TREE = { memtableBytesMin: 16 * 1024 * 1024, blockCacheBytesMax: 1024 * 1024, openFilesMax: 64 };
/** Writes are slowed at 12 runs. */
const BACKLOG_L0_RUNS = 10;

/** Repeats the writes of a storage in another one, whose stalls then hold up the first one too. */
export interface StorageFollower {
  /** @param stored undefined for a delete. Both arguments are valid only during the call */
  onStaged(key: Uint8Array, stored: StoredValue | undefined): void;
  onCommit(): void;
  readonly isStalled: boolean;
  /** Never rejects. */
  whenWritable(): Promise<void>;
}

export interface LsmStorageOptions
  extends Pick<LsmOptions, 'diskReads' | 'concurrentReadsMax' | 'readThreads' | 'maxOpenFiles'> {
  /** Whether flushes and compactions leave most of the time to requests. Default: true. */
  readonly paceBackground?: boolean;
  readonly dir: string;
  /** Holds the temporary tables of snapshot transfers. */
  readonly snapshotsDir: string;
  /** Whether the free space is the Raft log's reserve, which snapshots must leave to it. Default: never. */
  readonly isLogFull?: () => boolean;
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly memtableBytes: number;
  readonly blockCacheBytes: number;
  /** Limit for the block cache and the pinned indexes and filters together. Default: none. */
  readonly tableMemoryBytes?: number | undefined;
  /** The size up to which tables can stay in the page cache. Default: 512 MiB, without warming. */
  readonly pageCacheBytes?: number | undefined;
  /** Of the tables that flushes, compactions and snapshots write. Default: `none`. */
  readonly compression?: TableCompression | undefined;
  /** Default: nori-lsm's own (worker threads on the real file system). */
  readonly executor?: TaskExecutor;
}

interface Opened {
  readonly lsm: Lsm;
  readonly batch: WriteBatch;
  readonly snapshots: GroupSnapshots;
  readonly integrity: LsmIntegrity;
  readonly effects: LsmEffects;
  readonly expiryIndex: LsmExpiryIndex;
  readonly hooks: StorageHooks;
  readonly memtableExpiries: MemtableExpiries;
  readonly skippedExpiries: SkippedExpiries;
}

/**
 * {@link Storage} on one nori-lsm tree whose own write-ahead log is disabled.
 *
 * All groups of a worker share the tree, yet each must be copied, replaced and deleted by itself. With user keys as
 * they are, the groups would be interleaved, and deleting one would take a tombstone per key. So each group has its own
 * key range. For example, `greeting` in group 7 is stored under the bytes 0, 7 and `greeting`, and the whole group is
 * the range from 0, 7 up to 0, 8.
 *
 *  - A stored key is the group ID (2 bytes, big-endian) followed by the user key.
 *  - A stored value is the term and index of its write (two varints) followed by the user's bytes.
 *  - Expiry is nori-lsm's. Reads compare it with the group's time here, and compaction with the group's horizon.
 *  - Applied states are nori-lsm's marks, and a seal has the number of the memtable that it closes.
 *  - Effect records have keys and marks above those of all groups, and tables of their own: see {@link LsmEffects}.
 *    The {@link LsmExpiryIndex} follows them.
 */
export class LsmStorage implements Storage {
  readonly sizes: ValueMeter;
  readonly #lsm: Lsm;
  readonly snapshots: GroupSnapshots;
  readonly integrity: LsmIntegrity;
  readonly effects: LsmEffects;
  readonly expiryIndex: LsmExpiryIndex;
  readonly changes: StorageChanges;
  readonly compression: TableCompression;
  /** Set while the keys are copied for a split. */
  follower: StorageFollower | undefined;
  readonly #hooks: StorageHooks;
  readonly #memtableExpiries: MemtableExpiries;
  readonly #skippedExpiries: SkippedExpiries;
  readonly #batch: WriteBatch;
  /** Keys and values of the staged batch. */
  readonly #staging = new ByteWriter(64 * 1024);
  readonly #lookup = new Uint8Array(GROUP_BYTES + KEY_BYTES_MAX);
  readonly #options: LsmStorageOptions;
  #exceedsCache = false;
  #exceedsMemory = false;
  #cachesKeys = true;
  #coldUntilMs = Number.NEGATIVE_INFINITY;
  #nextSizeCheckMs = Number.NEGATIVE_INFINITY;

  private constructor(
    { lsm, batch, snapshots, integrity, effects, expiryIndex, hooks, memtableExpiries, skippedExpiries }: Opened,
    options: LsmStorageOptions,
  ) {
    this.#options = options;
    this.sizes = new ValueMeter(options.clock);
    this.compression = options.compression ?? 'none';
    this.#memtableExpiries = memtableExpiries;
    this.#skippedExpiries = skippedExpiries;
    this.#lsm = lsm;
    this.snapshots = snapshots;
    this.integrity = integrity;
    this.effects = effects;
    this.expiryIndex = expiryIndex;
    this.changes = lsmChanges(lsm, (group, key) => this.#lookupKey(group, key));
    this.#hooks = hooks;
    this.#batch = batch;
  }

  /** Opens the storage. The caller holds the directory lock. */
  static async open(options: LsmStorageOptions, hooks: StorageHooks): Promise<LsmStorage> {
    let opened: Lsm | undefined;
    let integrity: LsmIntegrity | undefined;
    let effects: LsmEffects | undefined;
    let expiryIndex: LsmExpiryIndex | undefined;
    const memtableExpiries = new MemtableExpiries();
    const skippedExpiries = new SkippedExpiries();
    const { compression = 'none' } = options;
    await GroupSnapshots.clear(options.fs, options.snapshotsDir);
    const lsm = await Lsm.open({
      dir: options.dir,
      fs: options.fs,
      clock: options.clock,
      meter: options.meter,
      memtableBytes: options.memtableBytes,
      paceBackground: options.paceBackground ?? true,
      blockCacheBytes: options.blockCacheBytes,
      pageCacheBytes: options.pageCacheBytes ?? 0,
      ...(options.tableMemoryBytes === undefined ? {} : { tableMemoryBytes: options.tableMemoryBytes }),
      ...(options.executor === undefined ? {} : { executor: options.executor }),
      ...(options.diskReads === undefined ? {} : { diskReads: options.diskReads }),
      ...(options.concurrentReadsMax === undefined ? {} : { concurrentReadsMax: options.concurrentReadsMax }),
      readThreads: options.readThreads ?? true,
      ...(options.maxOpenFiles === undefined ? {} : { maxOpenFiles: options.maxOpenFiles }),
      compression,
      // The node never modifies a value that it has read.
      copyValues: false,
      wal: false,
      lock: false,
      // A table with both keys and records would overlap all groups in between, and so would its corruption.
      splitKey: EFFECTS_START,
      tolerateDamage: true,
      onDamageChange: () => integrity?.changed(),
      collectMarks: () => {
        memtableExpiries.clear();
        if (opened === undefined || effects === undefined || expiryIndex === undefined) return [];
        return [
          ...hooks.collectAppliedStates(opened.sealSequence),
          ...effects.collectMarks(),
          ...expiryIndex.collectMarks(),
        ];
      },
      onDurable: (seal) => hooks.onDurable(seal),
      expiry: {
        readNowMs: () => 0,
        durableNowMs: () => ({ prefixBytes: 2, nowMs: hooks.durableGroupTimesMs() }),
        onSkipped: (key, expiresAtMs, entries) => skippedExpiries.add(groupOfStored(key), expiresAtMs, entries),
      },
    });
    opened = lsm;
    const batch = new WriteBatch();
    effects = new LsmEffects(lsm, batch);
    expiryIndex = new LsmExpiryIndex(lsm, batch, options.clock);
    const groups = [...readAppliedMarks(lsm).states.keys()].filter((id) => id !== INHERITED_TABLE_ID);
    integrity = new LsmIntegrity(lsm, options.clock, groups, effects, expiryIndex);
    const { fs, clock, snapshotsDir: dir } = options;
    const snapshots = new GroupSnapshots({
      lsm,
      integrity,
      effects,
      expiryIndex,
      fs,
      clock,
      dir,
      compression,
      isLogFull: options.isLogFull,
    });
    return new LsmStorage(
      { lsm, batch, snapshots, integrity, effects, expiryIndex, hooks, memtableExpiries, skippedExpiries },
      options,
    );
  }

  /** Opens another tree with this one's keys and format, but with little memory and without metrics. */
  openSecond(dir: string, snapshotsDir: string, hooks: StorageHooks, executor?: TaskExecutor): Promise<LsmStorage> {
    const { memtableBytes, blockCacheBytes, maxOpenFiles = SECOND_TREE.openFilesMax } = this.#options;
    const options = {
      ...(executor === undefined ? {} : { executor }),
      ...this.#options,
      dir,
      snapshotsDir,
      meter: noopMeter,
      memtableBytes: Math.max(Math.ceil(memtableBytes / 2), Math.min(memtableBytes, SECOND_TREE.memtableBytesMin)),
      blockCacheBytes: Math.min(blockCacheBytes, SECOND_TREE.blockCacheBytesMax),
      maxOpenFiles: Math.min(maxOpenFiles, SECOND_TREE.openFilesMax),
      tableMemoryBytes: undefined,
      pageCacheBytes: undefined,
    };
    return LsmStorage.open(options, hooks);
  }

  appliedStates(): ReadonlyMap<GroupId, Uint8Array> {
    return readAppliedMarks(this.#lsm).states;
  }

  get(group: GroupId, key: Uint8Array, showsExpired = false): StoredValue | undefined {
    if (key.length > KEY_BYTES_MAX) return undefined;
    try {
      const found = this.#lsm.getEntry(this.#lookupKey(group, key));
      return decodeFound(this.sizes.found(found), this.#readTimeMs(group, showsExpired));
    } catch (error) {
      throw readFailure(error);
    }
  }

  read(
    group: GroupId,
    key: Uint8Array,
    showsExpired = false,
  ): StoredValue | undefined | Promise<StoredValue | undefined> {
    if (key.length > KEY_BYTES_MAX) return undefined;
    try {
      const found = this.#lsm.readEntry(this.#lookupKey(group, key));
      const timeMs = this.#readTimeMs(group, showsExpired);
      return found instanceof Promise
        ? decodeLater(found, timeMs, this.sizes)
        : decodeFound(this.sizes.found(found), timeMs);
    } catch (error) {
      throw readFailure(error);
    }
  }

  getCached(group: GroupId, key: Uint8Array, showsExpired = false): StoredValue | undefined | typeof NOT_CACHED {
    if (key.length > KEY_BYTES_MAX) return undefined;
    try {
      const found = this.#lsm.getCachedEntry(this.#lookupKey(group, key));
      return typeof found === 'symbol'
        ? NOT_CACHED
        : decodeFound(this.sizes.found(found), this.#readTimeMs(group, showsExpired));
    } catch (error) {
      throw readFailure(error);
    }
  }

  #readTimeMs(group: GroupId, showsExpired: boolean): number {
    return showsExpired ? 0 : this.#hooks.groupTimeMs(group);
  }

  get hasSlowReads(): boolean {
    return this.#lsm.readsAreAsync;
  }

  get exceedsCache(): boolean {
    this.#checkSizes();
    return this.#exceedsCache;
  }

  get exceedsMemory(): boolean {
    this.#checkSizes();
    return this.#exceedsMemory;
  }

  get cachesKeys(): boolean {
    this.#checkSizes();
    return this.#cachesKeys;
  }

  #checkSizes(): void {
    const { clock, blockCacheBytes, pageCacheBytes = PAGE_CACHE_BYTES_DEFAULT } = this.#options;
    const nowMs = clock.monotonic();
    if (nowMs < this.#nextSizeCheckMs) return;
    this.#nextSizeCheckMs = nowMs + SIZE_CHECK_INTERVAL_MS;
    const { tableBytes, savedBytes = 0, keyFiles } = this.stats();
    if (this.#lsm.diskIsSlow) this.#coldUntilMs = nowMs + COLD_MS;
    // The block cache mostly duplicates the page cache, so their sizes do not add up. It holds blocks uncompressed.
    const blockBytes = savedBytes === 0 ? blockCacheBytes : (blockCacheBytes * tableBytes) / (tableBytes + savedBytes);
    const cacheBytes = Math.max(blockBytes, nowMs < this.#coldUntilMs ? 0 : pageCacheBytes);
    this.#exceedsCache = tableBytes > cacheBytes * (this.#exceedsCache ? FITS_AGAIN_SHARE : 1);
    const memoryBytes = Math.max(blockBytes, pageCacheBytes);
    this.#exceedsMemory = tableBytes > memoryBytes * (this.#exceedsMemory ? FITS_AGAIN_SHARE : 1);
    // Key blocks take at most half of the block cache.
    this.#cachesKeys = (keyFiles?.bytes ?? 0) <= blockCacheBytes / 2;
  }

  /** The stored key, valid until the next call. */
  #lookupKey(group: GroupId, key: Uint8Array): Uint8Array {
    this.snapshots.assertHasKeys(group);
    const lookup = this.#lookup;
    lookup[0] = group >>> 8;
    lookup[1] = group & 0xff;
    lookup.set(key, GROUP_BYTES);
    return lookup.subarray(0, GROUP_BYTES + key.length);
  }

  stagePut(group: GroupId, key: Uint8Array, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    const to = this.#staging;
    const storedKey = this.#stageKey(group, key);
    const start = to.length;
    to.varint(term);
    to.varint(index);
    to.bytes(value);
    this.sizes.stored(value.length);
    this.#batch.put(storedKey, to.view(start), expiresAtMs);
    this.follower?.onStaged(key, { value, term, index, expiresAtMs });
    if (expiresAtMs === 0) return;
    this.expiryIndex.stage(group, key, expiresAtMs, to);
    this.#memtableExpiries.add(group, expiresAtMs, key.length + value.length + ENTRY_OVERHEAD_BYTES);
  }

  stageDelete(group: GroupId, key: Uint8Array): void {
    this.#batch.delete(this.#stageKey(group, key));
    this.follower?.onStaged(key, undefined);
  }

  #stageKey(group: GroupId, key: Uint8Array): Uint8Array {
    const to = this.#staging;
    this.integrity.setMayHaveKeys(group, true);
    // V8 copies faster if source and target have the same 8-byte alignment, as when a value overwrites an older one.
    to.align();
    const start = to.length;
    to.u8(group >>> 8);
    to.u8(group & 0xff);
    to.bytes(key);
    return to.view(start);
  }

  commit(): void {
    try {
      if (this.#batch.count > 0) this.#lsm.apply(this.#batch);
      this.follower?.onCommit();
    } finally {
      this.#batch.clear();
      this.#staging.reset(SCRATCH_KEEP_BYTES_MAX);
    }
  }

  get stalled(): boolean {
    return this.#lsm.stalled || this.follower?.isStalled === true;
  }

  /** Waits once for each tree. Under a throttle, a caller behind other writers might never find both free at once. */
  whenWritable(): Promise<void> {
    const first = this.#lsm.whenWritable();
    if (this.follower === undefined) return first;
    return first.then(() => (this.follower?.isStalled ? this.follower.whenWritable() : undefined));
  }

  /** Whether flushes or compactions are behind, so that writes which can wait should do so. */
  get hasBacklog(): boolean {
    const { sealedMemtables, memtableBytes, l0Runs } = this.#lsm.stats();
    const isFlushLate = sealedMemtables > 0 && memtableBytes > this.#options.memtableBytes / 2;
    return this.#lsm.stalled || isFlushLate || l0Runs >= BACKLOG_L0_RUNS;
  }

  /** About how many bytes the tables would take for the group's keys without compression. Default: all its keys. */
  uncompressedBytes(group: GroupId, from?: Uint8Array, before?: Uint8Array): number {
    const prefix = prefixOf(group);
    const range = { prefix, gte: from && Buffer.concat([prefix, from]), lt: before && Buffer.concat([prefix, before]) };
    return this.#lsm.approximateSize(range, { uncompressed: true });
  }

  get refusal(): string | undefined {
    const error = this.#lsm.stalled ? this.#lsm.backgroundError : undefined;
    if (error === undefined) return undefined;
    if (isDamage(error)) {
      if (!this.isStalledByDamage) return undefined;
      return `Writes are stalled because compaction cannot read a table. ${describeDamage(error)}`;
    }
    if (error.code === 'LSM_NO_SPACE') {
      return 'The disk that holds the SSTables is full, so writes are not applied. Free some space to resume them.';
    }
    return this.#lsm.stallError === undefined ? undefined : `Cannot write SSTables: ${error.message}`;
  }

  /** Stalls for a flush or an ingestion end by themselves, whatever compaction has met. */
  get isStalledByDamage(): boolean {
    return this.#lsm.stalled && isDamage(this.#lsm.backgroundError) && this.#lsm.stats().stalled === 'l0';
  }

  get mayOverfill(): boolean {
    if (this.refusal === undefined) return false;
    const { stalled, memtableBytes, sealedBytes } = this.#lsm.stats();
    return stalled !== 'ingest' && memtableBytes + sealedBytes < 2 * this.#options.memtableBytes + OVERFILL_BYTES_MAX;
  }

  freeBytes(): Promise<number> {
    return this.#options.fs.freeBytes(this.#options.dir);
  }

  get isFull(): boolean {
    return this.#lsm.backgroundError?.code === 'LSM_NO_SPACE';
  }

  cursor(options?: { readonly fillCache: boolean; readonly skipDamage?: boolean }): StorageCursor {
    return openGroupCursor(this.#lsm, options?.fillCache ?? true, options?.skipDamage);
  }

  scanCursor(
    groups: readonly GroupId[],
    range: ScanRange,
    expiredToMs?: readonly number[],
    showDeletedAfter?: number,
  ): ScanCursor {
    for (const group of groups) this.snapshots.assertHasKeys(group);
    return new LsmScanCursor(this.#lsm, groups, range, { expiredToMs, showDeletedAfter });
  }

  pin(): PinnedStorage {
    return pinLsm(this.#lsm, this.sizes);
  }

  mayExpire(group: GroupId, fromMs: number, toMs: number): boolean {
    if (toMs <= fromMs) return false;
    if (this.#memtableExpiries.mayExpire(group, fromMs, toMs)) return true;
    return this.#lsm
      .expiringRanges(fromMs, toMs)
      .some(({ smallestKey, largestKey }) => groupOfStored(smallestKey) <= group && group <= groupOfStored(largestKey));
  }

  flush(): Promise<void> {
    return this.#lsm.flush();
  }

  async compact({ expiredByMs, ...options }: StorageCompaction): Promise<StorageCompacted> {
    try {
      const { isHeld } = await this.#lsm.compact(options);
      return { isHeld, hasExpired: this.#lsm.expiringRanges(0, expiredByMs).length > 0 };
    } catch (error) {
      const isFull = error instanceof LsmError && error.code === 'LSM_NO_SPACE';
      throw isFull ? new NodeError('RESOURCE_EXHAUSTED', error.message, { cause: error }) : readFailure(error);
    }
  }

  /**
   * Links table files into the tree and stores applied states, atomically and durably. For a restore: unlike the
   * installation of a snapshot, it replaces no keys and fails on a full disk.
   */
  async ingest(
    paths: readonly string[],
    appliedStates: readonly (readonly [GroupId, Uint8Array])[] = [],
  ): Promise<void> {
    for (let group = 0; group < GROUP_COUNT_MAX; group++) this.integrity.setMayHaveKeys(asGroupId(group), true);
    await this.#lsm.ingest(paths, { marks: appliedStates });
  }

  async expiringTables(hasReached: HasReached): Promise<readonly ExpiringTable[]> {
    const tables = await this.#lsm.sampleExpiries((smallestKey, timeMs) =>
      hasReached(groupOfStored(smallestKey), timeMs),
    );
    return tables.map(({ smallestKey, largestKey, ...sample }) => ({
      ...sample,
      firstGroup: groupOfStored(smallestKey),
      lastGroup: groupOfStored(largestKey),
    }));
  }

  expiredMemtableBytes(hasReached: HasReached): number {
    return this.#memtableExpiries.expiredBytes(hasReached);
  }

  takeSkippedExpiries(): Iterable<readonly [GroupId, number]> {
    return this.#skippedExpiries.take();
  }

  releaseMemory(): Promise<void> {
    return this.#lsm.releaseMemory();
  }

  cacheStats(): CacheStats {
    const { cache, pinnedBytes, keyFiles } = this.#lsm.stats();
    return { hits: cache.hits, misses: cache.misses, bytes: cache.bytes, keyBytes: keyFiles.cachedBytes, pinnedBytes };
  }

  stats(): StorageStats {
    const stats = this.#lsm.stats();
    const levelTables: number[] = [];
    const levelBytes: number[] = [];
    for (const { level, tables, bytes } of stats.levels) {
      levelTables[level] = tables;
      levelBytes[level] = bytes;
    }
    return {
      memtableBytes: stats.memtableBytes + stats.sealedBytes,
      memtables: stats.sealedMemtables + 1,
      tableBytes: levelBytes.reduce((sum, bytes) => sum + bytes, 0),
      savedBytes: stats.savedBytes,
      levelTables: Array.from(levelTables, (tables) => tables ?? 0),
      levelBytes: Array.from(levelBytes, (bytes) => bytes ?? 0),
      blockCacheBytes: stats.cache.bytes,
      keyFiles: {
        count: stats.keyFiles.tables,
        bytes: stats.keyFiles.bytes,
        memoryBytes: stats.keyFiles.pinnedBytes + stats.keyFiles.cachedBytes,
      },
    };
  }

  close(): Promise<void> {
    this.integrity.close();
    this.expiryIndex.close();
    return this.#lsm.close();
  }
}

const decodeFound = (found: FoundEntry | undefined, timeMs: number): StoredValue | undefined =>
  found === undefined || (found.expiresAtMs !== 0 && found.expiresAtMs <= timeMs)
    ? undefined
    : decodeStored(found.value, found.expiresAtMs);

const decodeLater = (
  read: Promise<FoundEntry | undefined>,
  timeMs: number,
  sizes: ValueMeter,
): Promise<StoredValue | undefined> => read.then((found) => decodeFound(sizes.found(found), timeMs), throwReadFailure);

const throwReadFailure = (error: unknown): never => {
  throw readFailure(error);
};
