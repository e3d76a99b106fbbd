// The log of one group in memory: what its core reads. It shows a write at once; a write that fails is taken back.
//
//   compacted | applied: on disk alone | in memory ......... |
//             start (term, index)      #stored.next          lastIndex
//
// Of entries that are applied memory keeps no data, only where it is on disk (entries-on-disk.ts): a node would hold all that it wrote since its
// tables were last written, a second time, and V8 would collect its whole heap again and again to be rid of it. A group at rest has a
// handful of fields and no entries: there are a thousand.
//
// *Marks* say where in the log on disk the entries are, by the span (checkpoint to checkpoint) they were written in: pairs of the
// first index and the number of the span, both ascending. Looked up by the position of the oldest entry only.

import { NO_ENTRIES } from '../core/message.js';
import { entriesBytes, entryBytes, entryBytesWith, fittingCount } from '../entry-size.js';
import type { GroupLog, GroupWrite } from '../multi/ports.js';
import type { Entry, EntryId, HardState } from '../types.js';
import { type DataPositions, type ReadLog, StoredEntries } from './entries-on-disk.js';
import { misuse } from './storage-error.js';

/** Something that was changed in memory ahead of the disk. */
export interface Step {
  /** It is durable, in a record at this position whose data of entries begins at `bodiesAt`. */
  settle(position: number, bodiesAt: number): void;
  /** It failed. Steps are undone from the last one back. */
  undo(): void;
}

/** What a group's memory is made of, as recovery hands it over. */
export interface GroupContent {
  readonly hardState: HardState;
  readonly start: EntryId;
  /** The first entries, of which memory has no data. */
  readonly stored: StoredEntries;
  /** Those behind them. */
  readonly entries: Entry[];
  readonly spanStarts: number[];
  readonly positions: DataPositions;
}

/** Shared by all groups that have none in memory: never written to. */
const NONE: Entry[] = [];
const NO_SPAN_STARTS: number[] = [];

/** See the top of this file. */
export class GroupMemory implements GroupLog {
  readonly groupId: number;
  readonly replicaId: number;
  // Fields rather than objects: each object more is a place more that the processor has to fetch for a write.
  #term: number;
  #vote: number;
  #commit: number;
  /** Number of the last write that named this group: one write names a group once. */
  lastWrite = 0;
  #startTerm: number;
  #startIndex: number;
  #stored: StoredEntries;
  /** Those behind them. */
  #entries: Entry[];
  /** Of `#entries`, by `entryBytes`. */
  #bytes: number;
  /** Term of the last entry, which each write asks for; undefined: look it up. */
  #lastTerm: number | undefined;
  #spanStarts: number[];
  readonly #positions: DataPositions;
  readonly #readLog: ReadLog;
  /** Entries up to here are applied and durable. */
  #released = 0;
  /** Entries up to here are durable in the state machine: if they are still there, then for other replicas. */
  #storedTo = 0;
  /** Of those, the ones up to here are kept as long as there is room. */
  #spareTo = 0;
  /** Times that entries are being written once more. Until they are, nobody knows where they will be. */
  #carrying = 0;
  /** Entries up to here are durable, and part of the log as it is now. */
  #durableLast: number;
  /** Grows when the log is cut or begun anew: what was under way then says nothing of what is durable. */
  #version = 0;

  constructor(groupId: number, replicaId: number, content: GroupContent, readLog: ReadLog) {
    const { hardState, start, stored, entries, spanStarts, positions } = content;
    this.#positions = positions;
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

  // What a core reads.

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

  dataBytes(from: number, to: number): number {
    const { next } = this.#stored;
    let bytes = this.#stored.bytesBetween(from, to);
    const end = Math.min(to - next, this.#entries.length);
    for (let i = Math.max(0, from - next); i < end; i++) bytes += this.#entries[i]!.data.length;
    return bytes;
  }

  /** As {@link GroupLog.entries}, of entries that are there. @throws RaftError `RAFT_CORRUPT_STATE`, `RAFT_STORAGE_FAILED` */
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

  // What the storage reads.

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

  /** Bytes of data that is on disk alone. */
  get bytesOnDisk(): number {
    return this.#stored.bytes;
  }

  /** Span of the oldest entry; undefined if there is none. */
  get oldestSpan(): number | undefined {
    return this.#spanStarts[1];
  }

  /** Span of the oldest entry that this replica itself would need after a restart; undefined if there is none. */
  get neededSpan(): number | undefined {
    if (this.#storedTo >= this.lastIndex()) return undefined;
    const spanStarts = this.#spanStarts;
    let at = 0;
    while (at + 2 < spanStarts.length && spanStarts[at + 2]! <= this.#storedTo + 1) at += 2;
    return spanStarts[at + 1];
  }

  /** @throws RaftError as {@link GroupMemory.entries} */
  allEntries(): readonly Entry[] {
    return this.#read(this.firstIndex(), this.lastIndex() + 1, Number.POSITIVE_INFINITY);
  }

  // What changes it.

  /**
   * Says whether a write can follow what is there, before anything of it takes effect. Returns the bytes of its data.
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
    // Without a hard state of its own, the write raises the commit to the start.
    const commit = hardState ? this.#committed(hardState.commit) : Math.max(this.#commit, startIndex);
    if (commit < Math.max(this.#commit, startIndex) || commit > last) {
      throw this.#refuse(
        `its commit would go from ${this.#commit} to ${commit}, in a log from ${startIndex} to ${last}`,
      );
    }
    return bytes;
  }

  /** A hard state as it is stored. What is compacted is committed, though a write that waited for its turn did not know. */
  asStored(hardState: HardState | undefined): HardState | undefined {
    if (hardState === undefined || hardState.commit >= this.#startIndex) return hardState;
    const { term, vote, commit } = hardState;
    return { term, vote, commit: this.#committed(commit) };
  }

  #committed(commit: number): number {
    return commit < this.#startIndex ? this.#startIndex : commit;
  }

  /**
   * Carries out a write that was checked.
   * @param bodyOffset where the data of its entries begins in that of the whole record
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
    if (index > this.#spareTo) this.#spareTo = index;
    if (storedTo > this.#storedTo) this.#storedTo = storedTo;
    return this.#drop(Math.min(index, wantedFrom - 1));
  }

  /** Drops what was written up to the end of a span and is kept only as long as there is room. Returns whether there was any. */
  makeRoom(span: number): boolean {
    const spanStarts = this.#spanStarts;
    let at = 0;
    while (at < spanStarts.length && spanStarts[at + 1]! <= span) at += 2;
    const end = at < spanStarts.length ? spanStarts[at]! - 1 : this.lastIndex();
    return this.#drop(Math.min(end, this.#spareTo));
  }

  /**
   * Drops entries up to `index`, as far as they are durable. Whoever says that they are durable in the state machine also says
   * that they are committed. Returns whether there were any.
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

  /** Entries up to `index` are applied: as far as they are durable, their data need not stay in memory. */
  release(index: number): void {
    if (this.#carrying > 0) return;
    const to = Math.min(index, this.#durableLast);
    const stored = this.#stored;
    let count = 0;
    while (stored.next <= to) {
      const entry = this.#entries[count]!;
      const position = this.#positions.pass(entry.index, entry.data.length);
      // Nobody knows where it is: it stays, and so do those behind it, until it is compacted or carried.
      if (position === undefined) break;
      stored.push(entry, position);
      count += 1;
    }
    if (count > 0) this.#evict(count);
    if (to > this.#released) this.#released = to;
  }

  /** The first `count` entries do not stay in memory. */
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
   * All entries, `carried`, are written once more, in `span`. Those in memory get memory of their own, since they are to stay for long.
   * @param bodyOffset as for {@link GroupMemory.write}
   */
  carry(carried: readonly Entry[], span: number, bodyOffset: number): Step {
    const [stored, entries] = [this.#stored, this.#entries];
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

  /** The data of `carried` is there from `position` on, too, and will soon be nowhere else. What was `stored` then still is. */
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

  /** Called by the step of a write. */
  settled({ version, lastAfter, firstEntry }: WriteStep, dataAt: number): void {
    if (firstEntry > 0) this.#positions.add(firstEntry, dataAt);
    if (version === this.#version) this.#durableLast = lastAfter;
  }

  /** Called by the step of a write. */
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
      // A checkpoint may have moved them meanwhile, which looked at the new log.
      this.#positions.clear();
    } else {
      this.#cutAt(cutFrom ?? lastBefore + 1);
      this.#push(cut);
    }
    // What was committed stays so.
    this.#setHardState(hardState);
    // All that was under way is undone, the oldest last.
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
          `entry ${entry.index} of term ${entry.term} stands where ${index} of terms ${term} to ${termMax} must`,
        );
      }
      term = entry.term;
      bytes += entry.data.length;
      index += 1;
    }
    return bytes;
  }

  /** As it is stored, see {@link GroupMemory.asStored}. */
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
    // A copy has room for no more than it holds, an array that grows for sixteen.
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

  /** Drops marks of spans that hold nothing of the log any more. */
  #dropSpanStarts(): void {
    const first = this.firstIndex();
    let count = 0;
    while (count + 2 < this.#spanStarts.length && this.#spanStarts[count + 2]! <= first) count += 2;
    if (this.entryCount === 0) this.#spanStarts = NO_SPAN_STARTS;
    else if (count > 0) this.#spanStarts.splice(0, count);
  }

  #refuse(why: string): Error {
    return misuse(`The log of group ${this.groupId} cannot take this write: ${why}.`);
  }
}

/** A log that was begun anew, as it was. */
interface LogBefore {
  readonly start: EntryId;
  readonly stored: StoredEntries;
  readonly entries: Entry[];
  readonly bytes: number;
  readonly released: number;
}

/** A write as one group sees it: what there was before. */
class WriteStep implements Step {
  readonly #group: GroupMemory;
  readonly hardState: HardState;
  readonly lastBefore: number;
  /** Index of the first entry written; 0: there is none. */
  readonly firstEntry: number;
  readonly #bodyOffset: number;
  lastAfter = 0;
  version = 0;
  /** The whole log, when it was begun anew. */
  before: LogBefore | undefined = undefined;
  /** Where entries were replaced, and those that were. */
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
