import { NO_ENTRIES } from '../core/message.js';
import { entriesBytes, entryBytes, entryBytesWith, fittingCount } from '../entry-size.js';
import type { GroupLog, GroupWrite } from '../multi/ports.js';
import type { Entry, EntryId, HardState } from '../types.js';
import { DataPositions, type ReadLog, StoredEntries } from './entries-on-disk.js';
import { misuse } from './storage-error.js';

/** The fields of {@link GroupMemory} at which its reservations start: for replicas, and for pins. */
export const RESERVATION_KINDS = ['reservedFrom', 'pinReservedFrom'] as const;

export type ReservationKind = (typeof RESERVATION_KINDS)[number];

/** A change that was applied in memory before it is durable. */
export interface Step {
  /** The change is durable, in the record at `position` whose entry data starts at `bodiesAt`. */
  settle(position: number, bodiesAt: number): void;
  /** The write failed. Steps are undone in reverse order. */
  undo(): void;
}

/** The state of a group as recovered from the log. */
export interface GroupContent {
  readonly hardState: HardState;
  readonly start: EntryId;
  /** All entries. Their data is only on disk. */
  readonly stored: StoredEntries;
  readonly spanStarts: number[];
}

/** Shared by all groups without entries in memory. Never modified. */
const NONE: Entry[] = [];
const NO_SPAN_STARTS: number[] = [];

/**
 * The in-memory log of one group, which its core reads. A write is visible at once, and is undone if it fails.
 *
 *     compacted | applied, only on disk | in memory ......... |
 *               start (term, index)     #stored.next          lastIndex
 *
 * For applied entries only the disk position is kept (entries-on-disk.ts). Otherwise a node would hold a second copy of
 * everything written since its state machines last flushed, which causes frequent major garbage collections.
 *
 * `#spanStarts` records the span (checkpoint to checkpoint) in which entries were written, as ascending (first index,
 * span) pairs.
 */
export class GroupMemory implements GroupLog {
  readonly groupId: number;
  readonly replicaId: number;
  // Separate fields instead of objects, to save a cache miss per write.
  #term: number;
  #vote: number;
  #commit: number;
  /** The number of the last write that included this group, to detect duplicates within one write. */
  lastWrite = 0;
  /** See {@link RaftStorage.reserve}. */
  reservedFrom: number = Number.POSITIVE_INFINITY;
  /** See {@link RaftStorage.reserveForPins}. */
  pinReservedFrom: number = Number.POSITIVE_INFINITY;
  /** See `WalStorage.carryEarly`. */
  isCarriedEarly: boolean = false;
  #startTerm: number;
  #startIndex: number;
  #stored: StoredEntries;
  /** The entries after `#stored`. */
  #entries: Entry[];
  /** Size of `#entries` by `entryBytes`. */
  #bytes: number;
  /** Cached term of the last entry, which each write needs. */
  #lastTerm: number | undefined;
  #spanStarts: number[];
  readonly #positions = new DataPositions();
  readonly #readLog: ReadLog;
  /** Entries up to here are applied and durable. */
  #released = 0;
  /** Entries up to here are durable in the state machine, and are retained only for other replicas and readers. */
  #storedTo = 0;
  /** Entries up to here may be dropped when the log needs space. */
  #droppableTo = 0;
  /** Number of checkpoints in flight that carry these entries. Their positions are unknown meanwhile. */
  #carrying = 0;
  /** The current entries are durable up to here. */
  #durableLast: number;
  /** Incremented when the log is truncated or reset, so that earlier writes do not advance `#durableLast`. */
  #version = 0;

  /** Reads the uncommitted entries, which a leader may replace. @throws RaftError as {@link GroupMemory.entries} */
  constructor(groupId: number, replicaId: number, content: GroupContent, readLog: ReadLog) {
    const { hardState, start, stored, spanStarts } = content;
    const uncommitted = Math.max(hardState.commit + 1, stored.first);
    const entries = stored.readRange(uncommitted, stored.next, readLog);
    for (const { index } of entries) this.#positions.add(index, stored.position(index));
    stored.cutAt(uncommitted);
    this.#readLog = readLog;
    this.groupId = groupId;
    this.replicaId = replicaId;
    this.#term = hardState.term;
    this.#vote = hardState.vote;
    this.#commit = hardState.commit;
    this.#startTerm = start.term;
    this.#startIndex = start.index;
    this.#stored = stored;
    this.#released = stored.next - 1;
    this.#entries = entries.length === 0 ? NONE : entries;
    this.#bytes = entriesBytes(entries);
    this.#durableLast = this.lastIndex();
    this.#spanStarts = this.entryCount === 0 ? NO_SPAN_STARTS : spanStarts;
  }

  // Read by the core.

  get hardState(): HardState {
    return { term: this.#term, vote: this.#vote, commit: this.#commit };
  }

  firstIndex(): number {
    return this.#startIndex + 1;
  }

  lastIndex(): number {
    return this.#stored.next + this.#entries.length - 1;
  }

  term(index: number): number | undefined {
    const { next } = this.#stored;
    if (index >= next) return this.#entries[index - next]?.term;
    if (index > this.#startIndex) return this.#stored.term(index);
    return index === this.#startIndex ? this.#startTerm : undefined;
  }

  entries(from: number, to: number, bytesMax: number): readonly Entry[] | undefined {
    if (from < this.firstIndex()) return undefined;
    const end = Math.min(to, this.lastIndex() + 1);
    if (from >= end) return NO_ENTRIES;
    const { next } = this.#stored;
    if (from < next) return this.#read(from, end, bytesMax);
    const first = from - next;
    return this.#entries.slice(first, first + fittingCount(this.#entries, first, end - next, bytesMax));
  }

  lastConfChange(from: number, to: number): number {
    const { next } = this.#stored;
    for (let index = Math.min(to, this.lastIndex() + 1) - 1; index >= Math.max(from, this.firstIndex()); index--) {
      const type = index < next ? this.#stored.type(index) : this.#entries[index - next]!.type;
      if (type === 'conf-change') return index;
    }
    return 0;
  }

  dataBytes(from: number, to: number): number {
    const { next } = this.#stored;
    let bytes = this.#stored.bytesBetween(from, to);
    const end = Math.min(to - next, this.#entries.length);
    for (let i = Math.max(0, from - next); i < end; i++) bytes += this.#entries[i]!.data.length;
    return bytes;
  }

  /**
   * {@link GroupLog.entries} for a valid range.
   * @throws RaftError `RAFT_CORRUPT_STATE`, `RAFT_STORAGE_FAILED`
   */
  #read(from: number, end: number, bytesMax: number): readonly Entry[] {
    const { next } = this.#stored;
    let to = from;
    for (let bytes = 0; to < end; to++) {
      bytes += to < next ? entryBytesWith(this.#stored.dataBytes(to)) : entryBytes(this.#entries[to - next]!);
      if (to > from && bytes > bytesMax) break;
    }
    const read = this.#stored.readRange(from, Math.min(to, next), this.#readLog);
    return to > next ? read.concat(this.#entries.slice(Math.max(0, from - next), to - next)) : read;
  }

  // Read by the storage.

  get start(): EntryId {
    return { term: this.#startTerm, index: this.#startIndex };
  }

  get entryCount(): number {
    return this.lastIndex() - this.#startIndex;
  }

  /** Bytes of all entries, by `entryBytes`. */
  get bytes(): number {
    return this.#stored.countedBytes + this.#bytes;
  }

  /** Size of the data that is only on disk. */
  get bytesOnDisk(): number {
    return this.#stored.bytes;
  }

  /** Span of the oldest entry; undefined if there is none. */
  get oldestSpan(): number | undefined {
    return this.#spanStarts[1];
  }

  /** The span of the oldest entry that this replica needs after a restart, if any. */
  get neededSpan(): number | undefined {
    return this.#spanOf(this.#storedTo + 1);
  }

  /** The span of the oldest entry of a reservation, if any. */
  reservedSpan(kind: ReservationKind): number | undefined {
    return this.#spanOf(this[kind]);
  }

  reservedCount(kind: ReservationKind): number {
    return Math.max(0, Math.min(this.entryCount, this.lastIndex() + 1 - this[kind]));
  }

  #spanOf(index: number): number | undefined {
    if (index > this.lastIndex()) return undefined;
    const spanStarts = this.#spanStarts;
    let at = 0;
    while (at + 2 < spanStarts.length && spanStarts[at + 2]! <= index) at += 2;
    return spanStarts[at + 1];
  }

  /** The first entry that was written in `span` or later; the index after the last entry if there is none. */
  firstIndexFrom(span: number): number {
    const spanStarts = this.#spanStarts;
    let at = 0;
    while (at < spanStarts.length && spanStarts[at + 1]! < span) at += 2;
    return at < spanStarts.length ? Math.max(spanStarts[at]!, this.firstIndex()) : this.lastIndex() + 1;
  }

  /** @throws RaftError as {@link GroupMemory.entries} */
  allEntries(): readonly Entry[] {
    return this.#read(this.firstIndex(), this.lastIndex() + 1, Number.POSITIVE_INFINITY);
  }

  // Changes.

  /**
   * Validates a write against the log without changing anything. Returns the size of its entry data.
   * @throws RaftError `RAFT_MISUSE`
   */
  check({ hardState, snapshot, entries }: GroupWrite): number {
    const term = hardState?.term ?? this.#term;
    const vote = hardState?.vote ?? this.#vote;
    if (term < this.#term) throw this.#refuse(`its term would go back from ${this.#term} to ${term}`);
    if (term === this.#term && vote !== this.#vote && this.#vote !== 0) {
      throw this.#refuse(`its vote in term ${term} would change from ${this.#vote} to ${vote}`);
    }
    const startTerm = snapshot?.term ?? this.#startTerm;
    const startIndex = snapshot?.index ?? this.#startIndex;
    const bytes = this.#checkEntries(entries, startTerm, startIndex, snapshot !== undefined, term);
    const last = entries.at(-1)?.index ?? (snapshot ? startIndex : this.lastIndex());
    // A write without a hard state raises the commit index to the start of the log.
    const commit = hardState ? this.#committed(hardState.commit) : Math.max(this.#commit, startIndex);
    if (commit < Math.max(this.#commit, startIndex) || commit > last) {
      throw this.#refuse(
        `its commit would go from ${this.#commit} to ${commit}, in a log from ${startIndex} to ${last}`,
      );
    }
    return bytes;
  }

  /** The hard state to store. Compacted entries are committed, even if a queued write has an older commit index. */
  asStored(hardState: HardState | undefined): HardState | undefined {
    if (hardState === undefined || hardState.commit >= this.#startIndex) return hardState;
    const { term, vote, commit } = hardState;
    return { term, vote, commit: this.#committed(commit) };
  }

  #committed(commit: number): number {
    return commit < this.#startIndex ? this.#startIndex : commit;
  }

  /**
   * Applies a validated write in memory.
   * @param bodyOffset the offset of its entry data within the record's data
   */
  write({ hardState, snapshot, entries }: GroupWrite, span: number, bodyOffset: number): Step {
    const step = new WriteStep(this, this.hardState, this.lastIndex(), entries[0]?.index ?? 0, bodyOffset);
    if (snapshot !== undefined) this.#restart(snapshot, step);
    if (hardState !== undefined) this.#setHardState(hardState);
    if (entries.length > 0) this.#append(entries, span, step);
    step.lastAfter = this.lastIndex();
    step.version = this.#version;
    return step;
  }

  /** See {@link RaftStorage.compact}. Returns whether anything was dropped. */
  compact(index: number, wantedFrom: number, storedTo: number): boolean {
    if (index > this.#droppableTo) this.#droppableTo = index;
    if (storedTo > this.#storedTo) this.#storedTo = storedTo;
    return this.#drop(Math.min(index, wantedFrom - 1));
  }

  /** Drops the entries through `span` that are neither needed nor reserved. Returns whether any were dropped. */
  makeRoom(span: number): boolean {
    const lastInSpan = this.firstIndexFrom(span + 1) - 1;
    return this.#drop(Math.min(lastInSpan, this.#droppableTo, this.pinReservedFrom - 1, this.reservedFrom - 1));
  }

  /**
   * Drops the durable entries up to `index`. They are applied, and therefore committed. Returns whether any were
   * dropped.
   */
  #drop(index: number): boolean {
    const to = Math.min(index, this.#durableLast);
    if (to <= this.#startIndex) return false;
    this.#startTerm = this.term(to)!;
    this.#startIndex = to;
    const { next } = this.#stored;
    for (let index = next; index <= to; index++) this.#positions.pass(index, this.#entries[index - next]!.data.length);
    if (to >= next) this.#evict(to + 1 - next);
    this.#stored.drop(to);
    if (this.#commit < to) this.#commit = to;
    this.#dropSpanStarts();
    return true;
  }

  /** Evicts the data of durable entries up to `index`, which are applied. */
  release(index: number): void {
    if (this.#carrying > 0) return;
    const to = Math.min(index, this.#durableLast);
    const stored = this.#stored;
    let count = 0;
    while (stored.next <= to) {
      const entry = this.#entries[count]!;
      const position = this.#positions.pass(entry.index, entry.data.length);
      // Its position is unknown, so it and later entries stay in memory until they are compacted or carried.
      if (position === undefined) break;
      stored.push(entry, position);
      count += 1;
    }
    if (count > 0) this.#evict(count);
    if (to > this.#released) this.#released = to;
  }

  /** Removes the first `count` entries from memory. */
  #evict(count: number): void {
    const entries = this.#entries;
    if (count === entries.length) {
      this.#entries = NONE;
      this.#bytes = 0;
    } else {
      this.#bytes -= entriesBytes(entries.splice(0, count));
    }
  }

  /**
   * Records that all entries, `carried`, are being rewritten in `span`. Entries in memory will live long, so their data
   * is copied out of larger buffers.
   * @param bodyOffset as in {@link GroupMemory.write}
   */
  carry(carried: readonly Entry[], span: number, bodyOffset: number): Step {
    const stored = this.#stored;
    const entries = this.#entries;
    for (let i = 0; i < entries.length; i++) {
      const { data } = entries[i]!;
      if (data.buffer.byteLength > 2 * data.length) entries[i] = { ...entries[i]!, data: data.slice() };
    }
    const spanStarts = this.#spanStarts;
    this.#spanStarts = [this.firstIndex(), span];
    this.#carrying += 1;
    return {
      settle: (_, bodiesAt) => {
        this.#carrying -= 1;
        this.#carried(carried, stored, bodiesAt + bodyOffset);
      },
      undo: () => {
        this.#carrying -= 1;
        this.#spanStarts = spanStarts.slice();
        this.#dropSpanStarts();
      },
    };
  }

  /** Points the `carried` entries to their new copy at `position`. The old copy will soon be deleted. */
  #carried(carried: readonly Entry[], stored: StoredEntries, position: number): void {
    let at = position;
    for (const { index, data } of carried) {
      if (index < stored.next) stored.move(index, at);
      else if (index > this.#startIndex) {
        this.#positions.add(index, at);
        return;
      }
      at += data.length;
    }
  }

  /** Called when a write is durable. */
  settled({ version, lastAfter, firstEntry }: WriteStep, dataAt: number): void {
    if (firstEntry > 0) this.#positions.add(firstEntry, dataAt);
    if (version === this.#version) this.#durableLast = lastAfter;
  }

  /** Called when a write has failed. */
  undone({ hardState, lastBefore, before, cutFrom, cut, spanStarts }: WriteStep): void {
    this.#version += 1;
    if (before) {
      this.#startTerm = before.start.term;
      this.#startIndex = before.start.index;
      this.#lastTerm = undefined;
      this.#stored = before.stored;
      this.#entries = before.entries;
      this.#bytes = before.bytes;
      this.#released = before.released;
      // A checkpoint may have changed the positions meanwhile, based on the reset log.
      this.#positions.clear();
    } else {
      this.#cutAt(cutFrom ?? lastBefore + 1);
      this.#push(cut);
    }
    // Compacted entries stay committed.
    this.#setHardState(hardState);
    // All writes in flight are being undone, the oldest last.
    this.#durableLast = this.lastIndex();
    if (spanStarts) this.#spanStarts = spanStarts;
    this.#cutSpanStarts(this.lastIndex() + 1);
    this.#dropSpanStarts();
  }

  #checkEntries(
    entries: readonly Entry[],
    startTerm: number,
    startIndex: number,
    isNew: boolean,
    termMax: number,
  ): number {
    if (entries.length === 0) return 0;
    let index = entries[0]!.index;
    const last = isNew ? startIndex : this.lastIndex();
    if (index <= startIndex || index > last + 1) {
      throw this.#refuse(`entry ${index} cannot follow a log from ${startIndex + 1} to ${last}`);
    }
    if (!isNew && index <= this.#released) throw this.#refuse(`entry ${index} is applied and cannot be replaced`);
    const follows = !isNew && index === last + 1 ? this.#lastTerm : undefined;
    let term = follows ?? (isNew || index === startIndex + 1 ? startTerm : this.term(index - 1)!);
    let bytes = 0;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!;
      if (entry.index !== index || entry.term < term || entry.term > termMax) {
        throw this.#refuse(
          `expected entry ${index} of terms ${term} to ${termMax}, not entry ${entry.index} of term ${entry.term}`,
        );
      }
      term = entry.term;
      bytes += entry.data.length;
      index += 1;
    }
    return bytes;
  }

  /** See {@link GroupMemory.asStored}. */
  #setHardState({ term, vote, commit }: HardState): void {
    this.#term = term;
    this.#vote = vote;
    this.#commit = this.#committed(commit);
  }

  #restart(start: EntryId, step: WriteStep): void {
    step.before = {
      start: this.start,
      stored: this.#stored,
      entries: this.#entries,
      bytes: this.#bytes,
      released: this.#released,
    };
    step.spanStarts = this.#spanStarts;
    this.#startTerm = start.term;
    this.#startIndex = start.index;
    this.#stored = new StoredEntries(start.index + 1);
    this.#entries = NONE;
    this.#bytes = 0;
    this.#lastTerm = undefined;
    this.#spanStarts = NO_SPAN_STARTS;
    this.#durableLast = start.index;
    this.#version += 1;
    if (this.#commit < start.index) this.#commit = start.index;
  }

  #append(entries: readonly Entry[], span: number, step: WriteStep): void {
    const first = entries[0]!.index;
    if (first <= this.lastIndex()) {
      step.cutFrom = first;
      step.cut = this.#entries.slice(first - this.#stored.next);
      step.spanStarts ??= this.#spanStarts.slice();
      this.#cutAt(first);
      this.#cutSpanStarts(first);
      this.#durableLast = Math.min(this.#durableLast, first - 1);
      this.#version += 1;
    }
    this.#push(entries);
    if (this.#spanStarts.at(-1) === span) return;
    if (this.#spanStarts === NO_SPAN_STARTS) this.#spanStarts = [first, span];
    else this.#spanStarts.push(first, span);
  }

  #push(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    this.#lastTerm = entries[entries.length - 1]!.term;
    this.#bytes += entriesBytes(entries);
    // A copy allocates exactly its length, while a growing array allocates 16 extra slots.
    if (this.#entries.length === 0) this.#entries = entries.slice();
    else for (let i = 0; i < entries.length; i++) this.#entries.push(entries[i]!);
  }

  /** Drops the entries from `index` on, which are in memory. */
  #cutAt(index: number): void {
    const count = index - this.#stored.next;
    this.#lastTerm = undefined;
    if (count < this.#entries.length) this.#bytes -= entriesBytes(this.#entries.splice(count));
  }

  #cutSpanStarts(index: number): void {
    const spanStarts = this.#spanStarts;
    while (spanStarts.length > 0 && spanStarts[spanStarts.length - 2]! >= index) spanStarts.length -= 2;
  }

  /** Drops the starts of spans that no longer hold any entries. */
  #dropSpanStarts(): void {
    const first = this.firstIndex();
    let count = 0;
    while (count + 2 < this.#spanStarts.length && this.#spanStarts[count + 2]! <= first) count += 2;
    if (this.entryCount === 0) this.#spanStarts = NO_SPAN_STARTS;
    else if (count > 0) this.#spanStarts.splice(0, count);
  }

  #refuse(why: string): Error {
    return misuse(`Invalid write to the log of group ${this.groupId}: ${why}.`);
  }
}

/** The log as it was before a reset. */
interface LogBefore {
  readonly start: EntryId;
  readonly stored: StoredEntries;
  readonly entries: Entry[];
  readonly bytes: number;
  readonly released: number;
}

/** The undo information of one group's write. */
class WriteStep implements Step {
  readonly #group: GroupMemory;
  readonly hardState: HardState;
  readonly lastBefore: number;
  /** The index of the first entry written; 0: none. */
  readonly firstEntry: number;
  readonly #bodyOffset: number;
  lastAfter = 0;
  version = 0;
  /** Set if the write reset the log. */
  before: LogBefore | undefined = undefined;
  /** The index at which the write truncated the log, and the entries removed. */
  cutFrom: number | undefined = undefined;
  cut: readonly Entry[] = NO_ENTRIES;
  spanStarts: number[] | undefined = undefined;

  constructor(group: GroupMemory, hardState: HardState, lastBefore: number, firstEntry: number, bodyOffset: number) {
    this.#group = group;
    this.hardState = hardState;
    this.lastBefore = lastBefore;
    this.firstEntry = firstEntry;
    this.#bodyOffset = bodyOffset;
  }

  settle(_position: number, bodiesAt: number): void {
    this.#group.settled(this, bodiesAt + this.#bodyOffset);
  }

  undo(): void {
    this.#group.undone(this);
  }
}
