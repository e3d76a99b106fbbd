import type { ReadThreads } from 'nori-io';

/** The file of an open table, as a {@link BlockSource} sees it. */
export interface BlockFile {
  readonly path: string;
  /** Fills `bytes` from `offset` and returns the filled part. */
  readSync(offset: number, bytes: Uint8Array): Uint8Array;
  /**
   * Reads up to `length` bytes, and resolves to the filled part of the buffer. Closing the table waits for it.
   * @param into a buffer of `length` bytes. Default: a new one.
   * @param threads see `File.read`
   */
  load(offset: number, length: number, into?: Uint8Array, threads?: ReadThreads): Promise<Uint8Array>;
  /**
   * Reads into `scratch`, only to fill the operating system's cache, and resolves to the number of bytes. It does not
   * count as a read of the table. Closing the table waits for it.
   */
  warm?(offset: number, scratch: Uint8Array): Promise<number>;
}

/**
 * Performs the file reads of a lookup or a cursor, so that the caller decides which of them may block.
 *
 * To avoid blocking, a source starts `file.load` and throws {@link READ_DEFERRED}. The caller waits for the load and
 * repeats the lookup or the cursor move, and the source then returns the loaded bytes. The table verifies and caches
 * them like any others. A source must keep its bytes until the operation completes, because the cache may refuse them.
 *
 * The source of a lookup may instead return `READ_DEFERRED`, which the lookup then returns. A throw costs more than the
 * whole lookup.
 */
export interface BlockSource<Deferred extends typeof READ_DEFERRED = never> {
  /** If true, a lookup may return a view of the cached block, which must not be modified. Default: it returns a copy. */
  readonly acceptsViews?: boolean;
  /**
   * Returns `length` bytes from `offset`, or fewer at the end of the file.
   * @param allocate returns the buffer for `file.readSync`
   */
  read(
    file: BlockFile,
    offset: number,
    length: number,
    allocate: (length: number) => Uint8Array,
  ): Uint8Array | Deferred;
}

/** Thrown or returned by a {@link BlockSource} to abandon an operation that the caller will repeat. */
export const READ_DEFERRED: unique symbol = Symbol('READ_DEFERRED');

/** The default source: every read blocks. */
export const BLOCKING_SOURCE: BlockSource = {
  read: (file, offset, length, allocate) => file.readSync(offset, allocate(length)),
};
