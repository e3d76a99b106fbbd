import { isTaken, type ReadThreads } from 'nori-io';
import type { BlockFile } from 'nori-sstable';

/** Reads up to this size borrow a buffer. A new one would cost the event loop more than the lookup. */
const BUFFER_BYTES = 16 * 1024;
const POOLED_BUFFERS_MAX = 128;

const bufferPool: Uint8Array[] = [];

/**
 * An asynchronous read, shared by all operations that missed the same bytes while it was in flight.
 *
 * A borrowed buffer never leaves this class: each operation gets a copy. It is reused once the read has completed and
 * every operation has released it. If one never does, the buffer is left to the garbage collector.
 */
export class AsyncRead {
  readonly file: BlockFile;
  readonly offset: number;
  readonly length: number;
  /** The monotonic time at which it was queued. */
  readonly startMs: number;
  isDone = false;
  /** Resolves when the read has succeeded or failed. */
  readonly done: Promise<void>;
  #resolve!: () => void;
  #bytes: Uint8Array | undefined;
  #error: unknown;
  #borrowed: Uint8Array | undefined;
  /** The operations, and the read itself until it is done. */
  #holders = 1;

  constructor(file: BlockFile, offset: number, length: number, startMs: number) {
    this.startMs = startMs;
    this.file = file;
    this.offset = offset;
    this.length = length;
    this.done = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** Starts the file read. Pass its outcome to {@link AsyncRead.keep}. */
  load(threads: ReadThreads | undefined): Promise<Uint8Array> {
    const { file, offset, length } = this;
    if (length <= BUFFER_BYTES) this.#borrowed = bufferPool.pop() ?? new Uint8Array(BUFFER_BYTES);
    return file.load(offset, length, this.#borrowed?.subarray(0, length), threads);
  }

  /** @param bytes undefined if the read has failed with `error` */
  keep(bytes: Uint8Array | undefined, error?: unknown): void {
    this.#bytes = bytes;
    this.#error = error;
  }

  /** Hands the outcome to the operations. */
  complete(): void {
    this.isDone = true;
    this.release();
    this.#resolve();
  }

  /**
   * The bytes of a read that is done. Undefined if a caller has detached their buffer through one of its values.
   * @param allocate see `BlockSource.read`
   * @throws the read's error
   */
  bytes(allocate: (length: number) => Uint8Array): Uint8Array | undefined {
    const bytes = this.#bytes;
    if (bytes === undefined) throw this.#error;
    if (this.#borrowed === undefined) return isTaken(bytes) ? undefined : bytes;
    const copy = allocate(bytes.length);
    copy.set(bytes);
    return copy;
  }

  retain(): void {
    this.#holders++;
  }

  release(): void {
    if (--this.#holders > 0 || this.#borrowed === undefined) return;
    if (bufferPool.length < POOLED_BUFFERS_MAX) bufferPool.push(this.#borrowed);
    this.#borrowed = this.#bytes = undefined;
  }
}

/** Reads, found by the bytes that they cover. */
export class ReadSet {
  readonly #byOffset = new Map<number, AsyncRead[]>();

  find(file: BlockFile, offset: number, length: number): AsyncRead | undefined {
    return this.#byOffset.get(offset)?.find((read) => read.file === file && read.length === length);
  }

  add(read: AsyncRead): void {
    const others = this.#byOffset.get(read.offset);
    if (others === undefined) this.#byOffset.set(read.offset, [read]);
    else others.push(read);
  }

  /** The read must be in the set. */
  delete(read: AsyncRead): void {
    const reads = this.#byOffset.get(read.offset)!;
    if (reads.length === 1) this.#byOffset.delete(read.offset);
    else reads.splice(reads.indexOf(read), 1);
  }

  releaseAll(): void {
    for (const reads of this.#byOffset.values()) for (const read of reads) read.release();
  }
}
