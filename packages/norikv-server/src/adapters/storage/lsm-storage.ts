import type { Clock, FileSystem } from 'nori-io';
import { type Cursor, Lsm, LsmError, type TaskExecutor, WriteBatch } from 'nori-lsm';
import type { Meter } from 'nori-observe';
import { asGroupId, type GroupId } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { NodeError } from '../../domain/node-error.js';
import type {
  ExpiringTable,
  HasReached,
  Storage,
  StorageCursor,
  StorageHooks,
  StorageStats,
  StoredValue,
} from '../../ports/storage.js';
import { GroupSnapshots } from '../snapshot/group-snapshots.js';
import { MemtableExpiries } from './memtable-expiries.js';

const GROUP_BYTES = 2;
/** Entries that a cursor examines before it suspends a move. That takes far less than a scan's time slice. */
const CURSOR_STEPS_MAX = 64;
/** About what a memtable needs for an entry besides its key and value. */
const ENTRY_OVERHEAD_BYTES = 48;
const SCRATCH_KEEP_BYTES_MAX = 4 * 1024 * 1024;

export interface LsmStorageOptions {
  readonly dir: string;
  /** Holds the temporary tables of snapshot transfers. */
  readonly snapshotsDir: string;
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly memtableBytes: number;
  readonly blockCacheBytes: number;
  /** Default: nori-lsm's own (worker threads on the real file system). */
  readonly executor?: TaskExecutor;
}

/**
 * {@link Storage} on one nori-lsm tree whose own write-ahead log is disabled.
 *
 *  - A stored key is the group ID (2 bytes, big-endian) followed by the user key.
 *  - A stored value is the term and index of its write (two varints) followed by the user's bytes.
 *  - Expiry is nori-lsm's, evaluated against each group's own time.
 *  - Applied states are nori-lsm's marks, and a seal has the number of the memtable that it closes.
 */
export class LsmStorage implements Storage {
  readonly #lsm: Lsm;
  readonly snapshots: GroupSnapshots;
  readonly #memtableExpiries: MemtableExpiries;
  readonly #batch = new WriteBatch();
  /** Keys and values of the staged batch. */
  readonly #staging = new ByteWriter(64 * 1024);
  #lookup = new Uint8Array(GROUP_BYTES + 1024);

  private constructor(lsm: Lsm, snapshots: GroupSnapshots, memtableExpiries: MemtableExpiries) {
    this.#memtableExpiries = memtableExpiries;
    this.#lsm = lsm;
    this.snapshots = snapshots;
  }

  /** Opens the storage. The caller holds the directory lock. */
  static async open(options: LsmStorageOptions, hooks: StorageHooks): Promise<LsmStorage> {
    let opened: Lsm | undefined;
    const memtableExpiries = new MemtableExpiries();
    const lsm = await Lsm.open({
      dir: options.dir,
      fs: options.fs,
      clock: options.clock,
      meter: options.meter,
      memtableBytes: options.memtableBytes,
      paceBackground: true,
      blockCacheBytes: options.blockCacheBytes,
      ...(options.executor === undefined ? {} : { executor: options.executor }),
      wal: false,
      lock: false,
      collectMarks: () => {
        memtableExpiries.clear();
        return opened === undefined ? [] : hooks.collectAppliedStates(opened.sealSequence);
      },
      onDurable: (seal) => hooks.onDurable(seal),
      expiry: {
        readNowMs: (key) => hooks.groupTimeMs(groupOfStored(key)),
        durableNowMs: () => ({ prefixBytes: 2, nowMs: hooks.durableGroupTimesMs() }),
      },
    });
    opened = lsm;
    const snapshots = await GroupSnapshots.open(lsm, options.fs, options.clock, options.snapshotsDir);
    return new LsmStorage(lsm, snapshots, memtableExpiries);
  }

  appliedStates(): ReadonlyMap<GroupId, Uint8Array> {
    const states = new Map<GroupId, Uint8Array>();
    for (const [group, state] of this.#lsm.durableMarks()) if (state.length > 0) states.set(asGroupId(group), state);
    return states;
  }

  get(group: GroupId, key: Uint8Array): StoredValue | undefined {
    const lookup = this.#lookup;
    const length = GROUP_BYTES + key.length;
    if (length > lookup.length) return undefined; // longer than any stored key
    lookup[0] = group >>> 8;
    lookup[1] = group & 0xff;
    lookup.set(key, GROUP_BYTES);
    let found: { readonly value: Uint8Array; readonly expiresAtMs: number } | undefined;
    try {
      found = this.#lsm.getEntry(lookup.subarray(0, length));
    } catch (error) {
      throw readFailure(error);
    }
    return found === undefined ? undefined : decodeStored(found.value, found.expiresAtMs);
  }

  stagePut(group: GroupId, key: Uint8Array, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    const to = this.#staging;
    const storedKey = this.#stageKey(group, key);
    const start = to.length;
    to.varint(term);
    to.varint(index);
    to.bytes(value);
    this.#batch.put(storedKey, to.view(start), expiresAtMs);
    if (expiresAtMs !== 0)
      this.#memtableExpiries.add(group, expiresAtMs, key.length + value.length + ENTRY_OVERHEAD_BYTES);
  }

  stageDelete(group: GroupId, key: Uint8Array): void {
    this.#batch.delete(this.#stageKey(group, key));
  }

  #stageKey(group: GroupId, key: Uint8Array): Uint8Array {
    const to = this.#staging;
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
    } finally {
      this.#batch.clear();
      this.#staging.reset(SCRATCH_KEEP_BYTES_MAX);
    }
  }

  get stalled(): boolean {
    return this.#lsm.stalled;
  }

  whenWritable(): Promise<void> {
    return this.#lsm.whenWritable();
  }

  get refusal(): string | undefined {
    const error = this.#lsm.stalled ? this.#lsm.backgroundError : undefined;
    if (error === undefined) return undefined;
    return error.code === 'LSM_NO_SPACE'
      ? 'The disk that holds the SSTables is full, so writes are not applied. Free some space to resume them.'
      : `Cannot write SSTables: ${error.message}`;
  }

  get isFull(): boolean {
    return this.#lsm.backgroundError?.code === 'LSM_NO_SPACE';
  }

  cursor(reverse: boolean): StorageCursor {
    const options = { reverse, showExpired: true, unpositioned: true, stepsMax: CURSOR_STEPS_MAX };
    return new GroupCursor(this.#lsm.cursor(options), reverse);
  }

  flush(): Promise<void> {
    return this.#lsm.flush();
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

  releaseMemory(): Promise<void> {
    return this.#lsm.releaseMemory();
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
      levelTables: Array.from(levelTables, (tables) => tables ?? 0),
      levelBytes: Array.from(levelBytes, (bytes) => bytes ?? 0),
      blockCacheBytes: stats.cache.bytes,
    };
  }

  close(): Promise<void> {
    return this.#lsm.close();
  }
}

/** Prefixes one user key with different group IDs, in a reused buffer. */
class StoredKeyBuffer {
  #stored = new Uint8Array(0);
  #key: Uint8Array | undefined;

  /** Returns the stored key, or the group's bare prefix without a key. Valid until the next call. */
  in(group: number, key: Uint8Array | undefined): Uint8Array {
    if (key !== this.#key || this.#stored.length === 0) {
      this.#key = key;
      this.#stored = new Uint8Array(GROUP_BYTES + (key?.length ?? 0));
      if (key !== undefined) this.#stored.set(key, GROUP_BYTES);
    }
    this.#stored[0] = group >>> 8;
    this.#stored[1] = group & 0xff;
    return this.#stored;
  }
}

class GroupCursor implements StorageCursor {
  readonly #cursor: Cursor;
  readonly #reverse: boolean;
  readonly #from = new StoredKeyBuffer();
  readonly #before = new StoredKeyBuffer();
  /** Caches the current key, because each access to the cursor's key copies it. */
  #key: Uint8Array | undefined;

  constructor(cursor: Cursor, reverse: boolean) {
    this.#cursor = cursor;
    this.#reverse = reverse;
  }

  seek(group: GroupId, key: Uint8Array | undefined, before?: Uint8Array): void {
    this.#key = undefined;
    // No user key is empty, so a group's bare prefix sorts before its first key and after the previous group's last.
    const first = this.#reverse && key === undefined ? group + 1 : group;
    const last = this.#reverse || before !== undefined ? group : group + 1;
    try {
      this.#cursor.seek(this.#from.in(first, key), this.#before.in(last, before));
    } catch (error) {
      throw readFailure(error);
    }
  }

  next(): void {
    this.#key = undefined;
    try {
      this.#cursor.next();
    } catch (error) {
      throw readFailure(error);
    }
  }

  get isSuspended(): boolean {
    return this.#cursor.isUnderWay;
  }

  resume(): void {
    try {
      this.#cursor.resume();
    } catch (error) {
      throw readFailure(error);
    }
  }

  passedKey(): Uint8Array | undefined {
    return this.#cursor.passedKey?.subarray(GROUP_BYTES);
  }

  get valid(): boolean {
    return this.#cursor.valid;
  }

  key(): Uint8Array {
    this.#key ??= this.#cursor.key.subarray(GROUP_BYTES);
    return this.#key;
  }

  get expiresAtMs(): number {
    return this.#cursor.expiresAtMs;
  }

  entry(): StoredValue {
    return decodeStored(this.#cursor.value, this.#cursor.expiresAtMs);
  }

  close(): void {
    this.#cursor.close();
  }
}

const groupOfStored = (key: Uint8Array): GroupId => asGroupId((key[0]! << 8) | key[1]!);

const decodeStored = (stored: Uint8Array, expiresAtMs: number): StoredValue => {
  const reader = new ByteReader(stored);
  const term = reader.varint();
  const index = reader.varint();
  return { value: stored.subarray(stored.length - reader.remaining), term, index, expiresAtMs };
};

const readFailure = (error: unknown): unknown =>
  error instanceof LsmError && error.code.includes('CORRUPT')
    ? new NodeError('CORRUPTION', error.message, { cause: error })
    : error;
