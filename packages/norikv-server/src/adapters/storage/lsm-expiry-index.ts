import type { Clock } from 'nori-io';
import { type Cursor, type DamagedRange, type Lsm, WriteBatch } from 'nori-lsm';
import { ScanSlicer } from '../../core/scan/scan-slicer.js';
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { type ExpiryIndex, type IndexEntry, type IndexPage, startOf } from '../../ports/expiry-index.js';
import { GROUP_BYTES, prefixOf, rangeOf, readFailure } from './stored-entry.js';

/** Added to a group ID, it gives the key prefix of the group's index and the ID of its mark. */
const INDEX_BASE = 0xc000;
const TIME_BYTES = 8;
const MARK_FORMAT = 1;
const BUILD_BATCH_ENTRIES = 256;
/** A trim leaves a range tombstone, which costs more than fewer entries do. */
const TRIM_ENTRIES_MIN = 256;
const SHRINK_BYTES_MIN = 256 * 1024;
/** A build reads a group of this size long before the sweeps need it. */
const SMALL_GROUP_BYTES = 128 * 1024 * 1024;
const CURSOR = { stepsMax: 64, asyncReads: true, showExpired: true } as const;
const NO_BYTES = new Uint8Array(0);

/** Positive doubles sort like their big-endian bytes. */
const timeBytes = new Uint8Array(TIME_BYTES);
const timeView = new DataView(timeBytes.buffer);

const writeTime = (timeMs: number, to: ByteWriter): void => {
  timeView.setFloat64(0, timeMs);
  to.bytes(timeBytes);
};

const timeAt = (bytes: Uint8Array, offset: number): number => {
  for (let i = 0; i < TIME_BYTES; i++) timeBytes[i] = bytes[offset + i]!;
  return timeView.getFloat64(0);
};

const keyOf = (group: GroupId, timeMs: number, key: Uint8Array = NO_BYTES, to = new ByteWriter(64)): Uint8Array => {
  const start = to.length;
  to.u8((INDEX_BASE + group) >>> 8);
  to.u8(group & 0xff);
  writeTime(timeMs, to);
  to.bytes(key);
  return to.view(start);
};

/** The keys of a group's index. */
export const indexRangeOf = (group: GroupId): { readonly gte: Uint8Array; readonly lt: Uint8Array } => ({
  gte: prefixOf(INDEX_BASE + group),
  lt: prefixOf(INDEX_BASE + group + 1),
});

class GroupIndex {
  completeToMs = 0;
  trimmedToMs = 0;
  /** Since the last shrink: the bytes of the staged entries, and those that the group's keys have lost. */
  changedBytes = 0;
  /** The size of the group's keys at the last check. Before the first one, all of the index may be outdated. */
  keyBytes = Number.POSITIVE_INFINITY;
  /** The bytes of the entries staged since the last shrink that were after the time of the check before them. */
  farBytes = 0;
  nearToMs = Number.POSITIVE_INFINITY;
  /** Until the build that follows a shrink: the size of the group's keys from which that should not wait. */
  outgrownBytes = Number.POSITIVE_INFINITY;
  /** Counts the changes of `completeToMs`, so that a build notices a loss of what it has written. */
  revision = 0;
  /** The running builds. Each misses the writes after its start, so those are indexed whenever they expire. */
  builds = 0;
  onIndexed: ((key: Uint8Array, expiresAtMs: number) => void) | undefined;
}

/**
 * {@link ExpiryIndex} on the tree of `LsmStorage` (docs/formats/expiry-index.md). Its entries share tables with the
 * effect records. How far it is complete is a mark, which a corrupt table cannot take with it. A write only adds
 * entries, so a put needs no read, and each outdated entry costs a lookup later. The index is local, so snapshots and
 * backups need no format for it.
 *
 * A seal collects the marks before the batch that caused it. The mark is lowered before entries are deleted, and raised
 * after they are written, so a durable mark never claims too much.
 */
export class LsmExpiryIndex implements ExpiryIndex {
  readonly #lsm: Lsm;
  readonly #batch: WriteBatch;
  readonly #clock: Clock;
  readonly #groups = new Map<GroupId, GroupIndex>();
  /** The groups whose mark has changed since the last seal. */
  readonly #dirty = new Set<GroupId>();
  readonly #closed = new AbortController();

  /** @param batch the batch in which the storage stages its writes */
  constructor(lsm: Lsm, batch: WriteBatch, clock: Clock) {
    this.#lsm = lsm;
    this.#batch = batch;
    this.#clock = clock;
    for (const [id, mark] of lsm.durableMarks()) {
      // A mark of an unknown format counts as none, which only causes a build.
      if (id < INDEX_BASE || id >= INDEX_BASE + GROUP_COUNT_MAX || mark[0] !== MARK_FORMAT) continue;
      const index = new GroupIndex();
      index.completeToMs = timeAt(mark, 1);
      this.#groups.set(asGroupId(id - INDEX_BASE), index);
    }
  }

  open(group: GroupId, onIndexed: (key: Uint8Array, expiresAtMs: number) => void): void {
    const index = this.#groups.get(group) ?? new GroupIndex();
    index.onIndexed = onIndexed;
    this.#groups.set(group, index);
  }

  /** @param staging holds the bytes of the batch */
  stage(group: GroupId, key: Uint8Array, expiresAtMs: number, staging: ByteWriter): void {
    const index = this.#groups.get(group);
    if (index === undefined) return;
    if (expiresAtMs <= index.completeToMs || index.builds > 0) {
      const stored = keyOf(group, expiresAtMs, key, staging);
      this.#batch.put(stored, NO_BYTES);
      index.changedBytes += stored.length;
      if (expiresAtMs > index.nearToMs) index.farBytes += stored.length;
    }
    index.onIndexed?.(key, expiresAtMs);
  }

  completeToMs(group: GroupId): number {
    return this.#groups.get(group)?.completeToMs ?? 0;
  }

  async read(group: GroupId, from: IndexEntry, toMs: number, limit: number): Promise<IndexPage> {
    const entries: IndexEntry[] = [];
    let next = startOf(this.completeToMs(group) + 1);
    if (from.expiresAtMs >= next.expiresAtMs) return { entries, next: from };
    const range = { gte: keyOf(group, from.expiresAtMs, from.key), lt: keyOf(group, next.expiresAtMs) };
    await this.#visit(range, this.#closed.signal, ({ key }) => {
      const entry = { expiresAtMs: timeAt(key, GROUP_BYTES), key: key.slice(GROUP_BYTES + TIME_BYTES) };
      const fits = entry.expiresAtMs <= toMs && entries.length < limit;
      if (fits) entries.push(entry);
      else next = entry;
      return fits;
    });
    return { entries, next };
  }

  async build(group: GroupId, horizonMs: number, signal: AbortSignal): Promise<void> {
    const index = this.#groups.get(group)!;
    const { revision } = index;
    const afterMs = Math.max(horizonMs, index.completeToMs);
    const batch = new WriteBatch();
    const staging = new ByteWriter();
    const write = async (): Promise<boolean> => {
      while (batch.count > 0 && this.#lsm.stalled) await this.#lsm.whenWritable();
      signal.throwIfAborted();
      if (batch.count > 0) this.#lsm.apply(batch);
      batch.clear();
      staging.reset();
      return true;
    };
    index.builds++;
    try {
      await this.#visit({ ...rangeOf(group), fillCache: false, expiringTablesOnly: true }, signal, (cursor) => {
        if (cursor.expiresAtMs <= afterMs) return true;
        batch.put(keyOf(group, cursor.expiresAtMs, cursor.key.slice(GROUP_BYTES), staging), NO_BYTES);
        return batch.count < BUILD_BATCH_ENTRIES || write();
      });
      await write();
    } finally {
      index.builds--;
    }
    const isIntact = this.#groups.get(group) === index && index.revision === revision;
    if (isIntact) this.#setComplete(group, Number.POSITIVE_INFINITY);
  }

  /** Calls `each` at every position of a cursor, in time slices, until it returns false. */
  async #visit(
    options: Parameters<Lsm['cursor']>[0],
    signal: AbortSignal,
    each: (cursor: Cursor) => boolean | Promise<boolean>,
  ): Promise<void> {
    const slicer = new ScanSlicer({ deadlineMs: Number.POSITIVE_INFINITY, signal }, this.#clock);
    let cursor: Cursor | undefined;
    try {
      cursor = this.#lsm.cursor({ ...CURSOR, ...options });
      while (cursor.valid || cursor.isUnderWay) {
        const step = cursor.isUnderWay ? cursor.pendingRead : each(cursor);
        if (step === false) return;
        const wait = typeof step === 'object' ? step : slicer.pause();
        if (wait !== undefined) {
          await wait;
          // A closed cursor would look like the end of the range.
          this.#closed.signal.throwIfAborted();
        }
        if (cursor.isUnderWay) cursor.resume();
        else cursor.next();
      }
    } catch (error) {
      throw readFailure(error);
    } finally {
      cursor?.close();
    }
  }

  async trim(group: GroupId, horizonMs: number): Promise<void> {
    const index = this.#groups.get(group)!;
    const { entries } = await this.read(group, startOf(index.trimmedToMs + 1), horizonMs, TRIM_ENTRIES_MIN);
    if (entries.length < TRIM_ENTRIES_MIN || this.#groups.get(group) !== index) return;
    this.#delete(indexRangeOf(group).gte, keyOf(group, horizonMs + 1));
    index.trimmedToMs = horizonMs;
  }

  /** A build reads no more bytes than have changed since the last one, so its cost per write is constant. */
  shrink(group: GroupId, afterMs: number): void {
    // The tree refuses writes while it ingests a snapshot of any group. A later call does the work.
    if (this.#lsm.stalled) return;
    const index = this.#groups.get(group)!;
    const keyBytes = this.#lsm.approximateSize(rangeOf(group), { uncompressed: true });
    index.changedBytes += Math.max(0, index.keyBytes - keyBytes);
    index.keyBytes = keyBytes;
    index.nearToMs = afterMs;
    if (index.changedBytes < SHRINK_BYTES_MIN || index.completeToMs <= afterMs) return;
    const range = { gte: keyOf(group, afterMs + 1), lt: indexRangeOf(group).lt };
    const flushedBytes = Math.min(index.changedBytes, this.#lsm.approximateSize(range, { uncompressed: true }));
    // A new store has no tables yet, and would index every renewal until several flushes have shown their size.
    const bytes = Math.max(flushedBytes, keyBytes < SMALL_GROUP_BYTES ? index.farBytes : 0);
    if (bytes < Math.max(SHRINK_BYTES_MIN, 2 * keyBytes)) return;
    this.#setComplete(group, afterMs);
    this.#delete(range.gte, range.lt);
    index.changedBytes = index.farBytes = 0;
    index.outgrownBytes = keyBytes * 2 + SMALL_GROUP_BYTES;
  }

  isOutgrown(group: GroupId): boolean {
    const index = this.#groups.get(group);
    return index !== undefined && index.keyBytes > index.outgrownBytes;
  }

  /** Call it right before these unreadable ranges are deleted. */
  onDiscard(damaged: readonly DamagedRange[]): void {
    for (const group of this.#groups.keys()) {
      const range = indexRangeOf(group);
      const overlaps = ({ gte, lt }: DamagedRange): boolean =>
        Buffer.compare(gte, range.lt) < 0 && (lt === undefined || Buffer.compare(lt, range.gte) > 0);
      if (damaged.some(overlaps)) this.#setComplete(group, 0);
    }
  }

  /**
   * Call it before an ingestion replaces the group's keys. The ingestion flushes first, so no crash leaves the former
   * mark with the new keys.
   * @returns whether the group had an index
   */
  forget(group: GroupId): boolean {
    if (this.#groups.has(group)) this.#dirty.add(group);
    return this.#groups.delete(group);
  }

  /** The marks that have changed since the last call. An empty one stands for no index. */
  collectMarks(): [id: number, mark: Uint8Array][] {
    const marks = Array.from(this.#dirty, (group): [number, Uint8Array] => {
      const to = new ByteWriter(16);
      if (this.#groups.has(group)) {
        to.u8(MARK_FORMAT);
        writeTime(this.completeToMs(group), to);
      }
      return [INDEX_BASE + group, to.view()];
    });
    this.#dirty.clear();
    return marks;
  }

  /** Call it before the tree is closed. */
  close(): void {
    this.#closed.abort();
  }

  #setComplete(group: GroupId, toMs: number): void {
    const index = this.#groups.get(group)!;
    index.completeToMs = toMs;
    index.outgrownBytes = Number.POSITIVE_INFINITY;
    index.revision++;
    this.#dirty.add(group);
  }

  #delete(gte: Uint8Array, lt: Uint8Array): void {
    const batch = new WriteBatch();
    batch.deleteRange(gte, lt);
    this.#lsm.apply(batch);
  }
}
