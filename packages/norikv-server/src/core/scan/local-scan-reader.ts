import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ScanRange } from '../../domain/kv/read.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import type { ReadConsistency } from '../../ports/kv.js';
import type { StorageCursor } from '../../ports/storage-cursor.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { Store } from '../store/store.js';
import { within } from '../time/waiting.js';
import type { ExpiryVerdict, GroupExpiry, ScanExpiry } from './scan-expiry.js';
import type { RunItem, ScanRun } from './scan-merge.js';
import { NearestKeys } from './scan-nearest.js';
import { compareKeys, isBeyond } from './scan-range.js';
import type { ScanSlicer } from './scan-slicer.js';

/** Values up to this size are buffered until the merge reaches their key. A run ends at a larger one. */
const KEPT_VALUE_BYTES_MAX = 2048;
/** Bytes of values in one run. */
const RUN_BYTES_MAX = 64 * 1024;
/** Deleted or expired entries that the first run of a group skips. Each further run may skip twice as many. */
const FIRST_SKIPS_MAX = 64;
const SKIPS_MAX = 1024;
/** About how many entries a cursor has passed when it suspends a move. */
const SKIPS_PER_MOVE = 64;
/** Consecutive slow disk reads without a live key, after which a run ends with a placeholder. */
const FRUITLESS_READS_MAX = 4;
/** The groups that one page reads concurrently from a slow disk. */
const CURSORS_MAX = 32;

/**
 * Returns the groups that this node leads, once their applied state contains every write acknowledged before the call.
 * A group whose read barrier fails or takes longer than `barrierTimeoutMs` is left out.
 */
export const readableGroups = async (
  store: Store,
  groups: readonly GroupId[],
  consistency: ReadConsistency,
  barrierTimeoutMs: number,
  clock: Clock,
): Promise<{ readonly readable: readonly GroupId[]; readonly failure: NodeError | undefined }> => {
  if (consistency === 'stale_ok' || groups.length === 0) return { readable: groups, failure: undefined };
  const readable: GroupId[] = [];
  const waits: Promise<void>[] = [];
  let failure: NodeError | undefined;
  const hasLease = store.reads.leases();
  for (const group of groups) {
    if (consistency === 'lease' && hasLease(group)) readable.push(group);
    else {
      waits.push(
        store.reads.barrier(group).then(
          () => void readable.push(group),
          (error: unknown) => {
            failure = asNodeError(error);
          },
        ),
      );
    }
  }
  if (waits.length === 0) return { readable, failure };
  await within(clock, barrierTimeoutMs, Promise.all(waits));
  // A replica that was removed during the wait has no data to read.
  return { readable: readable.filter((group) => store.leads(group)), failure };
};

export interface GroupReading {
  readonly store: Store;
  readonly range: ScanRange;
  /** The number of keys wanted from all groups together. */
  readonly limit: number;
  readonly slicer: ScanSlicer;
  readonly expiry: ScanExpiry;
}

/** A group, with its applied index and time when the cursor was opened. */
interface OpenedGroup {
  readonly group: GroupId;
  readonly index: number;
  readonly timeMs: number;
}

/**
 * Reads the local groups of one page from one moment's state.
 *
 * Each group is read in short runs, each of which starts with a seek. A page thus costs one seek per group, and holds
 * one run per group in memory.
 *
 *  - Most groups contribute no key to a short page. Once enough keys are known to fill it, a group is only checked for
 *    a nearer key ({@link NearestKeys}).
 *  - Small values are buffered if most of them will be needed. Others are read when the merge reaches them.
 *  - A run that meets many deleted or expired keys ends with a placeholder for the last one. The merge then advances
 *    all groups evenly through such keys, and can end the page among them.
 *  - One cursor serves all groups. On a slow disk several do, so that their cache misses overlap. They are opened
 *    together, and each group stays with one of them.
 */
export class LocalScanReader {
  readonly reading: GroupReading;
  /** Empty if none of the groups has data. */
  readonly #cursors: StorageCursor[] = [];
  readonly #sources: OpenedGroup[] = [];
  /** Undefined: there are too few groups to fill a page with the first key of each. */
  readonly #nearest: NearestKeys | undefined;
  /** The number of keys in one run. */
  readonly runKeys: number;
  readonly keepsValues: boolean;

  /** Captures the current state. */
  constructor(groups: readonly GroupId[], reading: GroupReading) {
    this.reading = reading;
    const { store } = reading;
    for (const group of groups) {
      // A group that has applied nothing has no keys.
      if (!store.isActive(group)) continue;
      this.#sources.push({ group, index: store.position(group)?.index ?? 0, timeMs: store.groupTimeMs(group) });
    }
    const perGroup = reading.limit / Math.max(1, this.#sources.length);
    this.runKeys = Math.ceil(perGroup * 1.25) + (perGroup < 1 ? 0 : 1);
    this.keepsValues = perGroup > 0.5;
    // One more than the limit, to learn whether another page follows.
    const wanted = reading.limit + 1;
    if (wanted < this.#sources.length) this.#nearest = new NearestKeys(wanted, reading.range.reverse);
    while (this.#cursors.length < Math.min(this.#sources.length, CURSORS_MAX)) {
      const cursor = store.storage.cursor(reading.range.reverse);
      this.#cursors.push(cursor);
      if (!cursor.readsAreAsync) break;
    }
  }

  /** The first run of each group that has any key in the range, up to {@link LocalScanReader.completeTo}. */
  async runs(): Promise<ScanRun[]> {
    const { slicer } = this.reading;
    const runs: ScanRun[] = [];
    let next = 0;
    const readWith = async (cursor: StorageCursor): Promise<void> => {
      for (;;) {
        // Another cursor may have used up the new slice already.
        for (let pause = slicer.pause(); pause !== undefined; pause = slicer.pause()) await pause;
        const source = this.#sources[next++];
        if (source === undefined) return;
        const opened = GroupRun.open(this, source, cursor);
        const run = opened instanceof Promise ? await opened : opened;
        if (run === undefined) continue;
        runs.push(run);
        this.#nearest?.add(run.items);
      }
    };
    await Promise.all(this.#cursors.map(readWith));
    return runs;
  }

  /** The runs are complete only up to this key. Undefined: they are complete. */
  get completeTo(): Uint8Array | undefined {
    return this.#nearest?.last;
  }

  /** Resumes a suspended cursor until its move is complete. */
  async finishMove(cursor: StorageCursor): Promise<void> {
    const { slicer } = this.reading;
    while (cursor.isSuspended) {
      const { pendingRead } = cursor;
      if (pendingRead !== undefined) await pendingRead;
      cursor.resume();
      const pause = slicer.pause();
      if (pause !== undefined) await pause;
    }
  }

  /**
   * Detects a replica removed since, which would look empty to a new reader.
   * @throws NodeError `NOT_LEADER`
   */
  checkReplicas(): void {
    const { store } = this.reading;
    for (const { group, index } of this.#sources) {
      if (!store.isActive(group) || (store.position(group)?.index ?? 0) < index) throw store.log.notLeader(group);
    }
  }

  close(): void {
    for (const cursor of this.#cursors) cursor.close();
  }
}

const isSame = (key: Uint8Array, other: Uint8Array | undefined): boolean =>
  other !== undefined && compareKeys(key, other) === 0;

class GroupRun implements ScanRun {
  items: RunItem[] = [];
  at = 0;
  exhausted = false;
  readonly #reader: LocalScanReader;
  readonly #source: OpenedGroup;
  readonly #cursor: StorageCursor;
  #expiry: GroupExpiry | undefined;
  /** The expiry of the due key that ends this run; 0: there is none. */
  #dueMs = 0;
  #skipsMax = FIRST_SKIPS_MAX;
  /** Of the run that is being read: bytes of values, skipped entries, and slow reads since the last live key. */
  #bytes = 0;
  #skips = 0;
  #fruitlessReads = 0;

  private constructor(reader: LocalScanReader, source: OpenedGroup, cursor: StorageCursor) {
    this.#reader = reader;
    this.#source = source;
    this.#cursor = cursor;
  }

  /** Reads a group's first run. Undefined: it has no key in the range that the page may need. */
  static open(
    reader: LocalScanReader,
    source: OpenedGroup,
    cursor: StorageCursor,
  ): GroupRun | undefined | Promise<GroupRun | undefined> {
    const { lower, upper, lowerExclusive, upperExclusive, reverse } = reader.reading.range;
    const from = reverse ? upper : lower;
    cursor.seek(source.group, from, reader.completeTo);
    if (!cursor.valid && !cursor.isSuspended) return undefined;
    const run = new GroupRun(reader, source, cursor);
    const unlessEmpty = () => (run.items.length > 0 ? run : undefined);
    const filling = run.#fill((reverse ? upperExclusive : lowerExclusive) ? from : undefined);
    return filling === undefined ? unlessEmpty() : filling.then(unlessEmpty);
  }

  refill(): Promise<void> | undefined {
    const after = this.items.at(-1)?.key;
    this.#cursor.seek(this.#source.group, after, this.#reader.completeTo);
    return this.#fill(after);
  }

  /** Reads a value that was not buffered, from the same cursor as the run. */
  current({ key, isExpired }: RunItem): StoredValue | undefined | Promise<StoredValue | undefined> {
    if (isExpired) {
      this.#reader.reading.expiry.noteDue(this.#expiry!, this.#dueMs);
      return undefined;
    }
    const cursor = this.#cursor;
    cursor.seek(this.#source.group, key);
    // The key may have many newer versions to skip, or be on a slow disk.
    return cursor.isSuspended ? this.#reader.finishMove(cursor).then(() => cursor.entry()) : cursor.entry();
  }

  #judge(expiresAtMs: number): ExpiryVerdict {
    if (expiresAtMs === 0) return 'live';
    const { group, timeMs } = this.#source;
    if (expiresAtMs <= timeMs) return 'expired';
    this.#expiry ??= this.#reader.reading.expiry.of(group);
    return this.#expiry.judge(expiresAtMs);
  }

  /**
   * Reads the next run from the cursor's position.
   * @param after a key to leave out: the exclusive start of the range, or the end of the previous run
   * @returns a promise if the run is not complete yet, or the scan must yield to the event loop
   */
  #fill(after: Uint8Array | undefined): Promise<void> | undefined {
    this.items = [];
    this.at = 0;
    this.exhausted = false;
    this.#bytes = this.#skips = this.#fruitlessReads = 0;
    return this.#continueFill(after);
  }

  #continueFill(after: Uint8Array | undefined): Promise<void> | undefined {
    const { range, slicer } = this.#reader.reading;
    const cursor = this.#cursor;
    while (cursor.valid || cursor.isSuspended) {
      const verdict = cursor.isSuspended ? undefined : this.#judge(cursor.expiresAtMs);
      if (verdict === 'live' || verdict === 'due') {
        const key = cursor.key();
        if (isBeyond(key, range)) break;
        this.#fruitlessReads = 0;
        if (!isSame(key, after)) {
          if (verdict === 'due') {
            // If the merge gets this far, the page is read again. No later key is needed until then.
            this.#dueMs = cursor.expiresAtMs;
            this.items.push({ key, stored: undefined, isExpired: true });
            break;
          }
          const valueBytes = this.#add(key);
          this.#bytes += valueBytes;
          const isFull = this.#bytes >= RUN_BYTES_MAX || this.items.length === this.#reader.runKeys;
          // Do not advance the cursor: the next run starts with a seek.
          if (isFull || valueBytes > KEPT_VALUE_BYTES_MAX) return undefined;
        }
      } else if (cursor.pendingRead !== undefined) {
        if (++this.#fruitlessReads > FRUITLESS_READS_MAX && this.#endAmongSkipped(after)) return undefined;
        return this.#resumeFill(cursor.pendingRead, after);
      } else {
        this.#skips += cursor.isSuspended ? SKIPS_PER_MOVE : 1;
        const pause = slicer.pause();
        if ((this.#skips >= this.#skipsMax || pause !== undefined) && this.#endAmongSkipped(after)) return pause;
        if (pause !== undefined) return pause.then(() => this.#continueFill(after));
      }
      if (cursor.isSuspended) cursor.resume();
      else cursor.next();
    }
    this.exhausted = true;
    return undefined;
  }

  async #resumeFill(pendingRead: Promise<void>, after: Uint8Array | undefined): Promise<void> {
    await pendingRead;
    this.#reader.reading.slicer.check();
    this.#cursor.resume();
    await this.#continueFill(after);
  }

  /** Ends the run at the last key that the cursor has passed. False: it is still among the versions of the first. */
  #endAmongSkipped(after: Uint8Array | undefined): boolean {
    const cursor = this.#cursor;
    const passed = cursor.isSuspended ? cursor.passedKey() : cursor.key();
    if (passed !== undefined && isBeyond(passed, this.#reader.reading.range)) this.exhausted = true;
    else if (passed !== undefined && !isSame(passed, after)) this.#addPlaceholder(passed);
    return this.exhausted || this.items.length > 0;
  }

  /** Adds the live key under the cursor. @returns the bytes of its value that were read */
  #add(key: Uint8Array): number {
    const stored = this.#reader.keepsValues ? this.#cursor.entry() : undefined;
    const bytes = stored?.value.length ?? 0;
    this.items.push({ key, stored: bytes > KEPT_VALUE_BYTES_MAX ? undefined : stored });
    this.#reader.reading.slicer.read(bytes);
    return bytes;
  }

  #addPlaceholder(key: Uint8Array): void {
    // The cursor may have passed nothing but older versions of the last live key.
    if (isSame(key, this.items.at(-1)?.key)) return;
    this.items.push({ key, stored: undefined, isSkipped: true });
    this.#skipsMax = Math.min(SKIPS_MAX, 2 * this.#skipsMax);
  }
}
