// The index of committed entries whose data is only on disk. They are read again only for a replay, for a lagging
// follower, or to be carried by a checkpoint. Those reads block the event loop. Keeping the data in memory would cause
// a full garbage collection every few seconds.
//
//   written ─► durable, position known ─► applied, evicted ─► compacted
//              (DataPositions)            (StoredEntries)
import { crc32c } from 'nori-io';
import { WalError } from 'nori-wal';
import { entryBytesWith } from '../entry-size.js';
import type { Entry } from '../types.js';
import { corrupt } from './storage-error.js';

/** Fills a buffer from a log position, without verifying checksums. */
export type ReadLog = (position: number, buffer: Uint8Array) => void;

/**
 * A row has four numbers: the term; the running total of data bytes including this entry, doubled, plus one for a
 * configuration change; the data's position; and its CRC-32C. The running total gives the size of any range in constant
 * time.
 */
const ROW = 4;
const TERM = 0;
const TOTAL = 1;
const POSITION = 2;
const CRC = 3;
/** Numbers per chunk. */
const CHUNK = 32 * ROW;
/** Reading across a gap of this size costs about as much as another system call. */
const GAP_BYTES_MAX = 4096;
const RUN_BYTES_MAX = 256 * 1024;
const NO_CHUNKS: Float64Array[] = [];
const NO_ROWS: Float64Array = new Float64Array(0);

/**
 * A contiguous range of one group's entries whose data is only on disk. They are rows in typed arrays outside V8's
 * heap. As objects, a node's hundreds of thousands of entries would be copied by minor collections and then stay until
 * a major one.
 */
export class StoredEntries {
  #chunks = NO_CHUNKS;
  /** The last chunk. */
  #last = NO_ROWS;
  /** Offset of the first entry's row in the first chunk. */
  #head = 0;
  #first: number;
  #next: number;
  /** Running totals before the first entry and after the last. */
  #droppedBytes = 0;
  #totalBytes = 0;

  /** @param first the index of the first entry to be pushed */
  constructor(first: number) {
    this.#first = first;
    this.#next = first;
  }

  /** The index of the first entry; equals `next` if there is none. */
  get first(): number {
    return this.#first;
  }

  /** The index after the last entry. */
  get next(): number {
    return this.#next;
  }

  /** Total data size. */
  get bytes(): number {
    return this.#totalBytes - this.#droppedBytes;
  }

  /** Total size by `entryBytes`. */
  get countedBytes(): number {
    return this.bytes + (this.#next - this.#first) * entryBytesWith(0);
  }

  /** Adds the next entry, whose data starts at `position`. */
  push({ term, type, data }: Entry, position: number): void {
    this.pushRow(term, type, data.length, position, crc32c(data));
  }

  /** Like {@link StoredEntries.push}, given the size and the CRC-32C of the data. */
  pushRow(term: number, type: Entry['type'], dataBytes: number, position: number, crc: number): void {
    const row = this.#place(this.#next) % CHUNK;
    if (row === 0) this.#grow();
    const rows = this.#last;
    rows[row + TERM] = term;
    this.#totalBytes += dataBytes;
    rows[row + TOTAL] = 2 * this.#totalBytes + (type === 'conf-change' ? 1 : 0);
    rows[row + POSITION] = position;
    rows[row + CRC] = crc;
    this.#next += 1;
  }

  #grow(): void {
    this.#last = new Float64Array(CHUNK);
    if (this.#chunks === NO_CHUNKS) this.#chunks = [this.#last];
    else this.#chunks.push(this.#last);
  }

  term(index: number): number {
    return this.#number(index, TERM);
  }

  type(index: number): Entry['type'] {
    return this.#number(index, TOTAL) % 2 === 1 ? 'conf-change' : 'normal';
  }

  position(index: number): number {
    return this.#number(index, POSITION);
  }

  dataBytes(index: number): number {
    return this.bytesBetween(index, index + 1);
  }

  /** Data size of the stored entries in [from, to). */
  bytesBetween(from: number, to: number): number {
    return from < to ? this.#totalBefore(to) - this.#totalBefore(from) : 0;
  }

  #totalBefore(index: number): number {
    if (index <= this.#first) return this.#droppedBytes;
    return index >= this.#next ? this.#totalBytes : Math.floor(this.#number(index - 1, TOTAL) / 2);
  }

  /** @throws RaftError `RAFT_CORRUPT_STATE`; WalError */
  read(index: number, readLog: ReadLog): Entry {
    const position = this.#number(index, POSITION);
    const data = new Uint8Array(this.dataBytes(index));
    if (data.length > 0) readLog(position, data);
    return this.#checked(index, data);
  }

  /**
   * The entries in [from, to). Entries close together share one read.
   * @throws as {@link StoredEntries.read}
   */
  readRange(from: number, to: number, readLog: ReadLog): Entry[] {
    const entries: Entry[] = [];
    for (let first = from; first < to; first = from + entries.length) {
      const start = this.#number(first, POSITION);
      let end = start + this.dataBytes(first);
      let next = first + 1;
      for (; next < to && end - start < RUN_BYTES_MAX; next++) {
        const position = this.#number(next, POSITION);
        if (position < end || position - end > GAP_BYTES_MAX) break;
        end = position + this.dataBytes(next);
      }
      const run = next - first > 1 ? this.#readAdjacent(first, next, end, readLog) : undefined;
      for (let index = first, at = 0; index < next; index++) {
        const dataEnd = at + this.dataBytes(index);
        entries.push(run === undefined ? this.read(index, readLog) : this.#checked(index, run.subarray(at, dataEnd)));
        at = dataEnd;
      }
    }
    return entries;
  }

  /**
   * The data of the entries in [from, to) without the gaps, which can be a hundred times larger and must not stay in
   * memory with them. Undefined if they are not in one segment.
   * @param end the position after their data
   */
  #readAdjacent(from: number, to: number, end: number, readLog: ReadLog): Uint8Array | undefined {
    const start = this.#number(from, POSITION);
    const bytes = this.bytesBetween(from, to);
    const isSparse = end - start > 2 * bytes;
    const buffer = isSparse ? scratchOf(end - start) : new Uint8Array(end - start);
    if (!readRun(start, buffer, readLog)) return undefined;
    for (let index = from, at = 0; index < to; index++) {
      const source = this.#number(index, POSITION) - start;
      const length = this.dataBytes(index);
      if (source !== at) buffer.copyWithin(at, source, source + length);
      at += length;
    }
    return isSparse ? buffer.slice(0, bytes) : buffer;
  }

  #checked(index: number, data: Uint8Array): Entry {
    if (crc32c(data) !== this.#number(index, CRC)) {
      throw corrupt(`entry ${index} fails its checksum`, this.#number(index, POSITION));
    }
    return { term: this.term(index), index, type: this.type(index), data };
  }

  /** Updates the position of an entry that was carried. Ignores entries dropped meanwhile. */
  move(index: number, position: number): void {
    if (index < this.#first) return;
    const place = this.#place(index);
    this.#chunkOf(place)[(place % CHUNK) + POSITION] = position;
  }

  /** Drops the entries from `index` on, which must not be below the first. */
  cutAt(index: number): void {
    if (index >= this.#next) return;
    this.#totalBytes = this.#totalBefore(index);
    this.#next = index;
    this.#chunks.length = Math.ceil(this.#place(index) / CHUNK);
    this.#last = this.#chunks.at(-1) ?? NO_ROWS;
  }

  /** Drops the entries up to `index`. If that is beyond the last one, the range continues at `index + 1`. */
  drop(index: number): void {
    const end = Math.min(index + 1, this.#next);
    this.#droppedBytes = this.#totalBefore(end);
    if (end === this.#next) {
      this.#chunks = NO_CHUNKS;
      this.#last = NO_ROWS;
      this.#head = 0;
    } else {
      const place = this.#place(end);
      this.#head = place % CHUNK;
      if (place >= CHUNK) this.#chunks = this.#chunks.slice(Math.floor(place / CHUNK));
    }
    this.#first = index + 1;
    this.#next = Math.max(this.#next, this.#first);
  }

  #number(index: number, column: number): number {
    const place = this.#place(index);
    return this.#chunkOf(place)[(place % CHUNK) + column]!;
  }

  #chunkOf(place: number): Float64Array {
    return this.#chunks[Math.floor(place / CHUNK)]!;
  }

  /** Offset of an entry's row, as if all chunks were concatenated. */
  #place(index: number): number {
    return this.#head + (index - this.#first) * ROW;
  }
}

let scratch = new Uint8Array(0);

/** A buffer that is valid until the next call. */
function scratchOf(bytes: number): Uint8Array {
  if (scratch.length < bytes) scratch = new Uint8Array(2 * bytes);
  return scratch.subarray(0, bytes);
}

/** Fills `buffer` with the log's bytes from `start` on. Returns false if they are not in one segment. */
function readRun(start: number, buffer: Uint8Array, readLog: ReadLog): boolean {
  try {
    if (buffer.length > 0) readLog(start, buffer);
  } catch (error) {
    const { cause } = error as Error;
    if (cause instanceof WalError && cause.code === 'WAL_TRUNCATED') return false;
    throw error;
  }
  return true;
}

const NO_RUNS: readonly number[] = [];
/** Consumed runs are removed once there are this many and they outnumber the rest. */
const PASSED_RUNS_MIN = 32;

/**
 * The disk positions of durable entries that are still in memory. Entries written together are adjacent, and form a
 * *run*: the index of its first unconsumed entry and the position of that entry's data. Usually there is one run, which
 * has its own fields.
 */
export class DataPositions {
  /** Index of the first run; 0: there is none. */
  #index = 0;
  #position = 0;
  /** Further runs, as ascending (index, position) pairs. */
  #later: readonly number[] = NO_RUNS;
  /** Offset of the first unconsumed pair. */
  #head = 0;

  /** Records that the entries from `first` on are durable, with data from `position` on. Replaces later runs. */
  add(first: number, position: number): void {
    if (this.#index === 0 || this.#index >= first) {
      this.#index = first;
      this.#position = position;
      this.#dropLater();
      return;
    }
    const later = this.#later as number[];
    if (later.length === 0) {
      this.#later = [first, position];
      return;
    }
    while (later.length > this.#head && later[later.length - 2]! >= first) later.length -= 2;
    later.push(first, position);
  }

  /** Forgets all positions. The affected entries then stay in memory. */
  clear(): void {
    this.#index = 0;
    this.#dropLater();
  }

  #dropLater(): void {
    this.#later = NO_RUNS;
    this.#head = 0;
  }

  /** Consumes the oldest entry. Returns the position of its data, if known. */
  pass(index: number, dataBytes: number): number | undefined {
    while (this.#head < this.#later.length && this.#later[this.#head]! <= index) {
      this.#index = this.#later[this.#head]!;
      this.#position = this.#later[this.#head + 1]!;
      this.#head += 2;
    }
    if (this.#head === this.#later.length) this.#dropLater();
    else if (this.#head >= 2 * PASSED_RUNS_MIN && 2 * this.#head > this.#later.length) {
      this.#later = this.#later.slice(this.#head);
      this.#head = 0;
    }
    if (this.#index !== index) return undefined;
    const position = this.#position;
    this.#index = index + 1;
    this.#position = position + dataBytes;
    return position;
  }
}
