import type { File } from 'nori-io';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';

export interface SortLimits {
  /** The memory for records that are not in a run yet. */
  readonly runBytes: number;
  /** The number of runs that are merged at a time. */
  readonly fanIn: number;
}

const LIMITS: SortLimits = { runBytes: 8 * 1024 * 1024, fanIn: 128 };
const BLOCK_BYTES = 32 * 1024;
/** The memory of a buffered record beside its bytes. */
const RECORD_OVERHEAD_BYTES = 96;

/** A record whose byte views stay valid. */
export interface SortedRecord {
  readonly key: Uint8Array;
  /** The key as `keyText`. */
  readonly text: string;
  readonly data: Uint8Array;
}

/** The file offsets at which the blocks of a run begin, and the last one ends. */
type Run = readonly number[];

/**
 * A stable merge sort of more records than fit into memory. It appends sorted runs to one temporary file, and merges
 * them on each iteration. Unlike an LSM tree it serves no lookups, and so writes most records only once. Its I/O blocks.
 */
export class ExternalSort {
  count = 0;
  readonly #file: File;
  readonly #limits: SortLimits;
  readonly #buffer = new ByteWriter();
  #buffered: { readonly text: string; readonly start: number; readonly end: number }[] = [];
  #runs: Run[] = [];
  #fileBytes = 0;

  /** @param file empty; the caller closes it */
  constructor(file: File, limits: SortLimits = LIMITS) {
    this.#file = file;
    this.#limits = limits;
  }

  /** Copies its arguments. */
  add(key: Uint8Array, data: Uint8Array): void {
    const buffer = this.#buffer;
    const start = buffer.length;
    buffer.blob(key);
    buffer.blob(data);
    this.#buffered.push({ text: keyText(key), start, end: buffer.length });
    this.count++;
    if (buffer.length + RECORD_OVERHEAD_BYTES * this.#buffered.length >= this.#limits.runBytes) this.#flush();
  }

  /** By key, and for equal keys in the order of {@link add}. Several iterations may overlap. */
  sorted(): Generator<SortedRecord, void> {
    this.#flush();
    this.#buffer.reset(0);
    const { fanIn } = this.#limits;
    while (this.#runs.length > fanIn) {
      const merged: Run[] = [];
      while (this.#runs.length > 0) {
        const run = this.#writeRun(this.#merge(this.#runs.splice(0, fanIn)), ({ key, data }, to) => {
          to.blob(key);
          to.blob(data);
        });
        merged.push(run);
      }
      this.#runs = merged;
    }
    return this.#merge(this.#runs);
  }

  #flush(): void {
    if (this.#buffered.length === 0) return;
    const bytes = this.#buffer.view();
    this.#buffered.sort((a, b) => (a.text < b.text ? -1 : a.text === b.text ? 0 : 1));
    this.#runs.push(this.#writeRun(this.#buffered, ({ start, end }, to) => to.bytes(bytes.subarray(start, end))));
    this.#buffered = [];
    this.#buffer.reset();
  }

  #writeRun<T>(records: Iterable<T>, write: (record: T, to: ByteWriter) => void): Run {
    const offsets = [this.#fileBytes];
    const block = new ByteWriter();
    const endBlock = (): void => {
      this.#file.writeSync(block.view(), this.#fileBytes);
      this.#fileBytes += block.length;
      offsets.push(this.#fileBytes);
      block.reset();
    };
    for (const record of records) {
      if (block.length >= BLOCK_BYTES) endBlock();
      write(record, block);
    }
    endBlock();
    return offsets;
  }

  *#read(run: Run): Generator<SortedRecord, undefined> {
    for (let at = 1; at < run.length; at++) {
      const block = new Uint8Array(run[at]! - run[at - 1]!);
      if (this.#file.readSync(block, run[at - 1]!) < block.length) throw new Error(`${this.#file.path} is truncated`);
      for (const from = new ByteReader(block); from.remaining > 0;) {
        const key = from.blob();
        yield { key, text: keyText(key), data: from.blob() };
      }
    }
  }

  *#merge(runs: readonly Run[]): Generator<SortedRecord, void> {
    const heap = runs.map((run, age): Head => {
      const rest = this.#read(run);
      return { record: rest.next().value!, rest, age };
    });
    heap.sort((a, b) => (precedes(a, b) ? -1 : 1));
    while (heap.length > 0) {
      let head = heap[0]!;
      yield head.record;
      const next = head.rest.next().value;
      if (next === undefined) head = heap.pop()!;
      else head.record = next;
      if (heap.length > 0) replaceFirst(heap, head);
    }
  }
}

/** The next record of a run. */
interface Head {
  record: SortedRecord;
  readonly rest: Iterator<SortedRecord, undefined>;
  readonly age: number;
}

const precedes = (a: Head, b: Head): boolean =>
  a.age < b.age ? a.record.text <= b.record.text : a.record.text < b.record.text;

const replaceFirst = (heap: Head[], head: Head): void => {
  let at = 0;
  for (let child = 1; child < heap.length; at = child, child = 2 * at + 1) {
    if (child + 1 < heap.length && precedes(heap[child + 1]!, heap[child]!)) child++;
    if (precedes(head, heap[child]!)) break;
    heap[at] = heap[child]!;
  }
  heap[at] = head;
};
