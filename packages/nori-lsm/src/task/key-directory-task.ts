// Builds the key directory of an L0 run from its scan indexes, on the current thread.
import type { FileSystem } from 'nori-io';
import { type KeyBlock, KeyFile, SSTableReader } from 'nori-sstable';
import { compareKeys, prefixEnd } from '../base/bytes.js';
import { invalid, LsmError } from '../base/errors.js';
import { keyDirectoryName, scanIndexName, tableName } from '../base/table-meta.js';
import type { KeyDirectoryTask, TaskResult } from '../base/task.js';
import {
  ENTRY_BITS,
  ENTRY_MASK,
  encodeKeyDirectory,
  type KeyDirectoryContents,
  ROWS_PER_ANCHOR,
  SEGMENT_WORDS,
} from '../table/key-directory.js';
import { MergeKey } from '../table/merge-key.js';
import type { TaskHost } from './run-task.js';

/** Cursors would select too few of so many prefixes to use the directory. */
const PREFIXES_MAX = 16_384;
const ROWS_PER_SLICE = 4096;
const BLOCKS_PER_SLICE = 64;

/** The entries of `block` from `start` to before `end`. */
interface Segment {
  readonly block: KeyBlock;
  readonly prefix: number;
  readonly start: number;
  readonly end: number;
}

/** The next entry of one prefix. */
interface Head {
  readonly key: MergeKey;
  segment: number;
  entry: number;
}

/** Cuts key blocks into segments, and merges the prefixes with a binary heap. */
class DirectoryBuilder implements KeyDirectoryContents {
  readonly prefixLength: number;
  hasTies = false;
  readonly tables: { readonly number: number; readonly checksum: number }[] = [];
  readonly prefixes: Uint8Array[] = [];
  readonly segments: number[] = [];
  rows = new Uint32Array(0);
  readonly anchors: Uint8Array[] = [];
  readonly #parts: Segment[] = [];
  readonly #heap: Head[] = [];
  readonly #previous: Head = { key: new MergeKey(), segment: 0, entry: 0 };

  constructor(prefixLength: number) {
    this.prefixLength = prefixLength;
  }

  /** Adds block `n` of the last of `tables`. Keys that are shorter than a prefix get no row. */
  addBlock(block: KeyBlock, n: number): void {
    const { prefixLength, prefixes } = this;
    if (block.count > ENTRY_MASK || prefixes.length > PREFIXES_MAX) throw invalid('The run does not fit a directory');
    for (let start = 0, end = 0; start < block.count; start = end) {
      const key = new MergeKey();
      key.setEntry(block, start, prefixLength);
      end = start + 1;
      if (key.length < prefixLength) continue;
      const prefix = key.slice(0).slice(0, prefixLength);
      const after = prefixEnd(prefix);
      end = after === undefined ? block.count : Math.max(end, block.lowerBound(after));
      if (prefixes.length === 0 || compareKeys(prefixes.at(-1)!, prefix) !== 0) {
        prefixes.push(prefix);
        this.#heap.push({ key, segment: this.segments.length / SEGMENT_WORDS, entry: start });
      }
      this.segments.push(this.tables.length - 1, n, prefixes.length - 1);
      this.#parts.push({ block, prefix: prefixes.length - 1, start, end });
    }
  }

  /** Fills the rows and anchors, and yields between slices. */
  *merge(): Generator<void, void, void> {
    this.rows = new Uint32Array(this.#parts.reduce((sum, { start, end }) => sum + end - start, 0));
    this.#heap.sort(compareHeads);
    for (let row = 0; row < this.rows.length; row++) {
      if (row % ROWS_PER_SLICE === 0) yield;
      this.#addRow(row, this.#heap[0]!);
      this.#advance(this.#heap[0]!);
    }
  }

  #addRow(row: number, { key, segment, entry }: Head): void {
    const previous = this.#previous;
    this.rows[row] = (segment << ENTRY_BITS) | entry;
    if (row % ROWS_PER_ANCHOR === 0) this.anchors.push(key.slice(this.prefixLength));
    const isSameKey = row > 0 && key.compare(previous.key) === 0;
    if (isSameKey && this.#parts[segment]!.prefix !== this.#parts[previous.segment]!.prefix) this.hasTies = true;
    previous.key.assign(key, true);
    previous.segment = segment;
  }

  #advance(top: Head): void {
    const { end, prefix } = this.#parts[top.segment]!;
    if (++top.entry === end) {
      const next = this.#parts[++top.segment];
      if (next?.prefix !== prefix) {
        const last = this.#heap.pop()!;
        if (last !== top) this.#replaceTop(last);
        return;
      }
      top.entry = next.start;
    }
    top.key.setEntry(this.#parts[top.segment]!.block, top.entry, this.prefixLength);
    this.#replaceTop(top);
  }

  #replaceTop(head: Head): void {
    const heap = this.#heap;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && compareHeads(heap[child + 1]!, heap[child]!) < 0) child++;
      if (compareHeads(head, heap[child]!) < 0) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = head;
  }
}

const compareHeads = (a: Head, b: Head): number => a.key.compare(b.key) || a.segment - b.segment;

/** Replaces an existing file. A failure may leave an incomplete one. */
export const runKeyDirectoryTask = async (
  fs: FileSystem,
  task: KeyDirectoryTask,
  host: TaskHost,
): Promise<TaskResult> => {
  const { dir } = task;
  const pause = async (): Promise<void> => {
    await host.pause?.();
    if (Atomics.load(task.cancel, 0) !== 0) throw new LsmError('LSM_CANCELLED', 'The task was cancelled.');
  };
  const builder = new DirectoryBuilder(task.prefixLength);
  let bytesRead = 0;
  for (const number of task.tables) {
    const table = SSTableReader.openSync({ fs, path: `${dir}/${tableName(number)}` });
    let keyFile: KeyFile | undefined;
    try {
      keyFile = await KeyFile.open({ fs, path: `${dir}/${scanIndexName(number)}`, table });
      builder.tables.push({ number, checksum: keyFile.checksum });
      bytesRead += keyFile.fileBytes;
      for (let n = 0; n < keyFile.blockCount; n++) {
        if (n % BLOCKS_PER_SLICE === 0) await pause();
        builder.addBlock(keyFile.block(n), n);
      }
    } finally {
      await keyFile?.close().catch(() => {});
      table.closeSync();
    }
  }
  for (const _ of builder.merge()) await pause();
  const bytes = encodeKeyDirectory(builder);
  const path = `${dir}/${keyDirectoryName(task.runSeq)}`;
  await fs.unlink(path).catch(() => {});
  const file = await fs.open(path, 'create');
  try {
    await file.write([bytes], 0);
  } finally {
    await file.close();
  }
  return { tables: [], bytesRead, bytesWritten: bytes.length };
};
