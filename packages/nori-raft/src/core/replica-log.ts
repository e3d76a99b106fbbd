import { mustAscend, mustHold } from 'nori-observe/invariants';
import { entriesBytes, entryBytes, fittingCount } from '../entry-size.js';
import { corruptState, type RaftError } from '../errors.js';
import { none, withLast } from '../short-list.js';
import type { Entry, LogReader, Snapshot } from '../types.js';
import { NO_ENTRIES } from './message.js';

/**
 * A replica's log: the durable entries in the storage, followed by the unstable ones in memory.
 *
 *     compacted | storage ............... | in progress ...... | not emitted yet
 *               first                     offset               offsetInProgress     last
 *
 * Invariant: `applied <= applying <= committed <= last`. Entries in progress were emitted by a Ready and are being
 * written; `stableTo` marks them durable. A snapshot from the leader is unstable too, and resets the log.
 */
export class ReplicaLog {
  readonly storage: LogReader;
  /** The commit index. */
  committed: number;
  /** The last index emitted for applying. */
  applying: number;
  applied: number;

  #last: number;
  #snapshot: Snapshot | undefined;
  #snapshotInProgress = false;
  #entries: readonly Entry[] = none();
  /** Index of the first of #entries. */
  #offset: number;
  /** Cached term of the entry before `#offset`, which each append needs. Undefined: read it from the storage. */
  #termBefore: number | undefined;
  #offsetInProgress: number;

  readonly #applyingBytesMax: number;
  #applyingBytes = 0;
  #applyingPaused = false;
  /** The driver's own limit of `#applyingBytes`; 0 suspends applying. */
  applyingBytesLimit = Number.POSITIVE_INFINITY;
  /** Committed entries up to here have been searched for configuration changes, and this is the last one found. */
  #searchedTo = 0;
  #lastConfChange = 0;

  constructor(storage: LogReader, applyingBytesMax: number) {
    this.storage = storage;
    this.#applyingBytesMax = applyingBytesMax;
    const first = storage.firstIndex();
    this.#last = storage.lastIndex();
    this.#offset = this.#last + 1;
    this.#offsetInProgress = this.#offset;
    this.committed = first - 1;
    this.applying = first - 1;
    this.applied = first - 1;
  }

  get lastIndex(): number {
    return this.#last;
  }

  get firstIndex(): number {
    return this.#snapshot === undefined ? this.storage.firstIndex() : this.#snapshot.index + 1;
  }

  get lastTerm(): number {
    const term = this.term(this.#last);
    if (term === undefined) throw corrupt(`the term of its last entry, ${this.#last}, is unknown`);
    return term;
  }

  /** The term of the entry at `index`; undefined if it is compacted or absent. */
  term(index: number): number | undefined {
    if (index >= this.#offset) {
      const i = index - this.#offset;
      if (i < this.#entries.length) return this.#entries[i]!.term;
      if (index > this.#last) return undefined;
    } else if (index === this.#offset - 1 && this.#termBefore !== undefined) {
      return this.#termBefore;
    } else if (this.#snapshot !== undefined) {
      return this.#snapshot.index === index ? this.#snapshot.term : undefined;
    }
    if (index > this.#last) return undefined;
    return this.storage.term(index);
  }

  matches(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /** Whether a log with this last entry is at least as up to date as this one (Raft paper, 5.4.1). */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    const ours = this.lastTerm;
    return lastTerm > ours || (lastTerm === ours && lastIndex >= this.#last);
  }

  /**
   * Appends a leader's entries if the log contains (index, logTerm). Matching entries are left alone, so that a delayed
   * message does not truncate later ones.
   * @returns false if the log does not contain (index, logTerm)
   */
  maybeAppend(index: number, logTerm: number, entries: readonly Entry[], commit: number): boolean {
    if (!this.matches(index, logTerm)) return false;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!;
      if (this.matches(entry.index, entry.term)) continue;
      if (entry.index <= this.committed) {
        throw corrupt(
          `entry ${entry.index} of term ${entry.term} contradicts a committed one (commit ${this.committed})`,
        );
      }
      this.append(i === 0 ? entries : entries.slice(i));
      break;
    }
    this.commitTo(Math.min(commit, index + entries.length));
    return true;
  }

  /** Appends entries, truncating the log at the first one's index. */
  append(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    const first = entries[0]!.index;
    if (first <= this.committed) throw corrupt(`entry ${first} is committed (commit ${this.committed})`);
    if (first > this.#last + 1) throw corrupt(`entry ${first} leaves a gap after ${this.#last}`);
    mustHold('appended entries are consecutive', entries.at(-1)!.index === first + entries.length - 1, first);
    globalThis.NORI_CHECKS &&
      mustAscend('the terms of a log never fall', this.term(first - 1) ?? 0, entries[0]!.term, entries.at(-1)!.term);
    if (first <= this.#offset) {
      // The entries replace durable ones, or directly follow them.
      if (first < this.#offset) this.#termBefore = undefined;
      this.#offset = first;
      this.#offsetInProgress = Math.min(this.#offsetInProgress, first);
      this.#entries = entries.slice();
    } else {
      const kept = first - this.#offset;
      if (kept < this.#entries.length) this.#entries = this.#entries.slice(0, kept);
      this.#offsetInProgress = Math.min(this.#offsetInProgress, first);
      for (let i = 0; i < entries.length; i++) this.#entries = withLast(this.#entries, entries[i]!);
    }
    this.#last = first + entries.length - 1;
    globalThis.NORI_CHECKS &&
      mustAscend('offset <= in progress <= last + 1', this.#offset, this.#offsetInProgress, this.#last + 1);
  }

  /**
   * The last position at or before `index` with a term of at most `term`, where two diverging logs may match. The
   * returned term is 0 if that position is compacted.
   */
  findConflictByTerm(index: number, term: number): { readonly index: number; readonly term: number } {
    for (let i = index; i > 0; i--) {
      const ours = this.term(i);
      if (ours === undefined) return { index: i, term: 0 };
      if (ours <= term) return { index: i, term: ours };
    }
    return { index: 0, term: 0 };
  }

  commitTo(index: number): void {
    if (index <= this.committed) return;
    if (index > this.#last) throw corrupt(`commit index ${index} is beyond the last index, ${this.#last}`);
    this.committed = index;
  }

  /** Commits up to `index` if that entry has `term`. Returns whether the commit index advanced. */
  maybeCommit(index: number, term: number): boolean {
    if (index <= this.committed || !this.matches(index, term)) return false;
    this.commitTo(index);
    return true;
  }

  /** Entries from `from` on that fit in `bytesMax`, at least one; undefined if they are compacted. */
  entriesFrom(from: number, bytesMax: number): readonly Entry[] | undefined {
    return from > this.#last ? NO_ENTRIES : this.slice(from, this.#last + 1, bytesMax);
  }

  /** Entries in [from, to) that fit in `bytesMax`, at least one; undefined if they are compacted. */
  slice(from: number, to: number, bytesMax: number): readonly Entry[] | undefined {
    if (from < this.firstIndex) return undefined;
    if (from >= to) return NO_ENTRIES;
    const offset = this.#offset;
    if (from >= offset) {
      const start = from - offset;
      return this.#entries.slice(start, start + fittingCount(this.#entries, start, to - offset, bytesMax));
    }
    const cut = Math.min(to, offset);
    const stored = this.storage.entries(from, cut, bytesMax);
    if (stored === undefined || stored.length < cut - from || to <= offset) return stored;
    const bytes = entriesBytes(stored);
    const room = bytesMax - bytes;
    if (room < entryBytes(this.#entries[0]!)) return stored;
    return stored.concat(this.#entries.slice(0, fittingCount(this.#entries, 0, to - offset, room)));
  }

  /** Entries up to here are durable. */
  get durable(): number {
    return this.#offset - 1;
  }

  // Work for the next Ready.

  /** Whether any entries are not durable yet. */
  get hasUnstableEntries(): boolean {
    return this.#entries.length > 0;
  }

  get hasNextUnstable(): boolean {
    return this.#offsetInProgress - this.#offset < this.#entries.length;
  }

  nextUnstable(): readonly Entry[] {
    return this.hasNextUnstable ? this.#entries.slice(this.#offsetInProgress - this.#offset) : NO_ENTRIES;
  }

  /** A received snapshot that no Ready has emitted yet. */
  get nextSnapshot(): Snapshot | undefined {
    return this.#snapshotInProgress ? undefined : this.#snapshot;
  }

  /** A snapshot received and not installed yet. */
  get pendingSnapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  acceptUnstable(): void {
    if (this.#entries.length > 0) this.#offsetInProgress = this.#offset + this.#entries.length;
    if (this.#snapshot !== undefined) this.#snapshotInProgress = true;
  }

  #maxAppliable(allowUnstable: boolean): number {
    return allowUnstable ? this.committed : Math.min(this.committed, this.#offset - 1);
  }

  hasNextCommitted(allowUnstable: boolean): boolean {
    if (this.#applyingBytes >= this.applyingBytesLimit) return false;
    return !this.#applyingPaused && this.#snapshot === undefined && this.applying < this.#maxAppliable(allowUnstable);
  }

  nextCommitted(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return NO_ENTRIES;
    const to = this.#maxAppliable(allowUnstable) + 1;
    const bytesMax = Math.min(this.#applyingBytesMax, this.applyingBytesLimit);
    const entries = this.slice(this.applying + 1, to, bytesMax - this.#applyingBytes);
    if (entries === undefined)
      throw corrupt(`committed entry ${this.applying + 1} was compacted before it was applied`);
    return entries;
  }

  acceptApplying(entries: readonly Entry[], allowUnstable: boolean): void {
    mustHold('handed out without a gap', entries[0]!.index === this.applying + 1, this.applying);
    this.applying = entries[entries.length - 1]!.index;
    mustAscend('only committed entries are applied', this.applying, this.committed);
    globalThis.NORI_CHECKS &&
      mustHold('no entry is applied while a snapshot waits', this.#snapshot === undefined, this.applying);
    this.#applyingBytes += entriesBytes(entries);
    // Entries that did not fit wait until others have been applied.
    this.#applyingPaused =
      this.#applyingBytes >= this.#applyingBytesMax || this.applying < this.#maxAppliable(allowUnstable);
  }

  /** Takes back the entries that were emitted and not applied. */
  rewindApplying(): void {
    this.applying = this.applied;
    this.#applyingBytes = 0;
    this.#applyingPaused = false;
  }

  // Completion of that work.

  appliedTo(index: number, bytes: number): void {
    mustAscend('the applied index never goes back', this.applied, index);
    mustAscend('applied <= committed <= last', index, this.committed, this.#last);
    // A snapshot that is not installed yet moves the first index beyond the applied index.
    globalThis.NORI_CHECKS && !this.#snapshot && mustAscend('first <= applied + 1', this.firstIndex, index + 1);
    this.applied = index;
    if (this.applying < index) this.applying = index;
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes);
    this.#applyingPaused = this.#applyingBytes >= this.#applyingBytesMax;
  }

  /**
   * Marks the entries up to `index` durable, provided that the one at `index` still has `term`. Otherwise they have
   * been replaced since the write began.
   */
  stableTo(index: number, term: number): void {
    const count = index + 1 - this.#offset;
    if (count <= 0 || count > this.#entries.length) return;
    if (this.#entries[count - 1]!.term !== term) return;
    this.#termBefore = term;
    this.#entries = count === this.#entries.length ? none() : this.#entries.slice(count);
    this.#offset = index + 1;
    if (this.#offsetInProgress < this.#offset) this.#offsetInProgress = this.#offset;
  }

  /** The snapshot at `index` is installed and durable. */
  stableSnapshotTo(index: number): void {
    if (this.#snapshot?.index !== index) return;
    this.#snapshot = undefined;
    this.#snapshotInProgress = false;
  }

  /** Resets the log to start after a snapshot. */
  restore(snapshot: Snapshot): void {
    mustAscend('the commit index never goes back', this.committed, snapshot.index);
    this.committed = snapshot.index;
    this.#offset = snapshot.index + 1;
    this.#termBefore = undefined;
    this.#offsetInProgress = this.#offset;
    this.#entries = none();
    this.#last = snapshot.index;
    this.#snapshot = snapshot;
    this.#snapshotInProgress = false;
  }

  /** Whether a configuration change is committed but not applied, in which case the voters are not known. */
  hasUnappliedConfChange(): boolean {
    // The entries are replaced by a snapshot that is not installed yet.
    if (this.applied + 1 < this.firstIndex) return true;
    // Committed entries never change, so each is searched once. A suspended replica can have many.
    const found = this.lastConfChangeIn(Math.max(this.applied, this.#searchedTo) + 1, this.committed);
    this.#lastConfChange = Math.max(this.#lastConfChange, found);
    this.#searchedTo = this.committed;
    return this.#lastConfChange > this.applied;
  }

  /** The index of the last configuration change among the entries in [first, to]; 0: none. */
  lastConfChangeIn(first: number, to: number): number {
    let from = Math.max(first, this.firstIndex);
    const storedEnd = Math.min(to + 1, this.#offset);
    const stored = from < storedEnd ? this.storage.lastConfChange?.(from, storedEnd) : undefined;
    if (stored !== undefined) from = storedEnd;
    let found = stored ?? 0;
    while (from <= to) {
      const entries = this.slice(from, to + 1, this.#applyingBytesMax)!;
      for (let i = 0; i < entries.length; i++) if (entries[i]!.type === 'conf-change') found = from + i;
      from += entries.length;
    }
    return found;
  }
}

function corrupt(what: string): RaftError {
  return corruptState(`The log is inconsistent: ${what}.`, 'Stop this replica and restore it from another.');
}
