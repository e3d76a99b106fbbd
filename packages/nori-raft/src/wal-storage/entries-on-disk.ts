// Entries that memory keeps nothing of but where they are: applied ones, which are read again only for a replica that has fallen
// behind, or to be carried.
//
//   written ─► durable, at a known place ─► applied: a row of StoredEntries ─► compacted
//              (DataPlaces)                 read(): Entry
import { crc32c } from 'nori-io';
import { WalError } from 'nori-wal';
import { entryBytesWith } from '../entry-size.js';
import type { Entry } from '../types.js';
import { corrupt } from './storage-error.js';

/** Fills a buffer with what the log has on disk from a position on, unchecked. */
export type ReadLog = (position: number, buffer: Uint8Array) => void;

/**
 * Numbers of a row: term; running total of data bytes including this entry, doubled, plus one for a configuration
 * change; position of the data; its CRC-32C. The running total gives the size of any range in constant time.
 */
const ROW = 4;
const [TERM, TOTAL, POSITION, CRC] = [0, 1, 2, 3];
/** Numbers of a chunk. */
const CHUNK = 32 * ROW;
/** Reading across a gap of this size costs about as much as another system call. */
const GAP_BYTES_MAX = 4096;
const RUN_BYTES_MAX = 256 * 1024;
const NO_CHUNKS: Float64Array[] = [];
const NO_ROWS = new Float64Array(0);

/**
 * Entries of one log, one after the other, whose data is on disk alone. They are rows of numbers in chunks of memory outside of V8's heap: a
 * node has hundreds of thousands of them, which V8 would copy while they are young, and keep until it collects the whole heap.
 */
export class StoredEntries {
  #chunks = NO_CHUNKS;
  /** The last chunk. */
  #last = NO_ROWS;
  /** Of the first entry's row, in the first chunk. */
  #head = 0;
  #first: number;
  #next: number;
  /** Running totals before the first entry and after the last. */
  #droppedBytes = 0;
  #totalBytes = 0;

  /** @param first index of the first entry to come */
  constructor(first: number) {
    this.#first = first;
    this.#next = first;
  }

  /** Index of the first entry; of the next one if there is none. */
  get first(): number {
    return this.#first;
  }

  /** Index of the entry that would come next. */
  get next(): number {
    return this.#next;
  }

  /** Bytes of their data. */
  get bytes(): number {
    return this.#totalBytes - this.#droppedBytes;
  }

  /** What they count for, by `entryBytes`. */
  get countedBytes(): number {
    return this.bytes + (this.#next - this.#first) * entryBytesWith(0);
  }

  /** Takes the next entry, whose data begins at `position`. */
  push({ term, type, data }: Entry, position: number): void {
    const row = this.#place(this.#next) % CHUNK;
    if (row === 0) this.#grow();
    const rows = this.#last;
    rows[row + TERM] = term;
    this.#totalBytes += data.length;
    rows[row + TOTAL] = 2 * this.#totalBytes + (type === 'conf-change' ? 1 : 0);
    rows[row + POSITION] = position;
    rows[row + CRC] = crc32c(data);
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

  dataBytes(index: number): number {
    return this.bytesBetween(index, index + 1);
  }

  /** Bytes of data of the entries in [from, to) that are here. */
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

  /** The entries in [from, to). Those that lie close together take one read. @throws as {@link StoredEntries.read} */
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
      const run = next - first > 1 ? readRun(start, end, readLog) : undefined;
      for (let index = first; index < next; index++) {
        const at = this.#number(index, POSITION) - start;
        const data = run?.subarray(at, at + this.dataBytes(index));
        entries.push(data === undefined ? this.read(index, readLog) : this.#checked(index, data));
      }
    }
    return entries;
  }

  #checked(index: number, data: Uint8Array): Entry {
    if (crc32c(data) !== this.#number(index, CRC)) {
      throw corrupt(`entry ${index} is no longer what was written`, this.#number(index, POSITION));
    }
    const type = this.#number(index, TOTAL) % 2 === 1 ? 'conf-change' : 'normal';
    return { term: this.term(index), index, type, data };
  }

  /** The data of an entry was written once more. Entries that were dropped meanwhile do not matter. */
  move(index: number, position: number): void {
    if (index < this.#first) return;
    const place = this.#place(index);
    this.#chunkOf(place)[(place % CHUNK) + POSITION] = position;
  }

  /** Drops all up to `index`, which may lie behind the last one: the next one then comes behind it. */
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

  /** Where an entry's row begins, in numbers, as if all chunks were one. */
  #place(index: number): number {
    return this.#head + (index - this.#first) * ROW;
  }
}

/** The bytes of the log in [start, end); undefined: they are not in one segment. */
function readRun(start: number, end: number, readLog: ReadLog): Uint8Array | undefined {
  const buffer = new Uint8Array(end - start);
  try {
    if (buffer.length > 0) readLog(start, buffer);
  } catch (error) {
    const { cause } = error as Error;
    if (cause instanceof WalError && cause.code === 'WAL_TRUNCATED') return undefined;
    throw error;
  }
  return buffer;
}

const NO_RUNS: readonly number[] = [];
/** Runs that were passed are cut off when there are so many, and more than are left. */
const PASSED_RUNS_MIN = 32;

/**
 * Where the data of durable entries lies that are in memory. Entries that were written together lie side by side: a *run* is the index of
 * the first one that has not been passed, and the position of its data. Mostly there is one, which has fields of its own.
 */
export class DataPositions {
  /** Index of the first run; 0: there is none. */
  #index = 0;
  #position = 0;
  /** The runs behind it: index and position, ascending. */
  #later: readonly number[] = NO_RUNS;
  /** Of the first of them, in the array. */
  #head = 0;

  /** Entries from `first` on are durable, with their data from `position` on. They replace what was there. */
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

  /** Nothing is known any more of entries that are there: they stay in memory. */
  clear(): void {
    this.#index = 0;
    this.#dropLater();
  }

  #dropLater(): void {
    this.#later = NO_RUNS;
    this.#head = 0;
  }

  /** Goes past an entry, the oldest there is. Returns the position of its data; undefined if it is not known. */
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
