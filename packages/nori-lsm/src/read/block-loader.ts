import { isTaken } from 'nori-io';
import { type BlockFile, type BlockSource, READ_DEFERRED } from 'nori-sstable';
import { type AsyncRead, type DiskReads, readId } from './disk-reads.js';

/** A source that never reads. */
export const CACHE_ONLY: BlockSource = {
  read: () => {
    throw READ_DEFERRED;
  },
};

/**
 * The `BlockSource` of one operation that can wait: a point read or a cursor move. It lets blocking and asynchronous
 * reads share one lookup path.
 *
 * 1. On a cache miss while the disk is slow, or with {@link BlockLoader.mustDefer}, it starts an asynchronous read and
 *    throws `READ_DEFERRED`.
 * 2. The operation awaits {@link BlockLoader.pending} and runs again.
 * 3. The loader now returns the bytes, or throws the read's error. The table verifies and decodes them as usual.
 *
 * It holds every read until {@link BlockLoader.clear}. So an operation reads each block at most once, and completes
 * even if the cache keeps nothing.
 */
export class BlockLoader implements BlockSource {
  /** Set while the operation cannot wait. */
  mustBlock = false;
  /** Defers reads although the disk is fast, until {@link BlockLoader.clear}. */
  mustDefer = false;
  readonly #disk: DiskReads;
  #reads: Map<string, AsyncRead> | undefined;
  /** The reads that the operation is deferred for. */
  #awaited: AsyncRead[] = [];

  constructor(disk: DiskReads) {
    this.#disk = disk;
  }

  read(file: BlockFile, offset: number, length: number, allocate: (length: number) => Uint8Array): Uint8Array {
    const disk = this.#disk;
    if (!disk.isAsync && !this.mustDefer && this.#reads === undefined) {
      return disk.read(file, offset, length, allocate);
    }
    const id = readId(file, offset, length);
    let read = this.#reads?.get(id);
    if (read?.outcome !== undefined) {
      if ('error' in read.outcome) throw read.outcome.error;
      if (!isTaken(read.outcome.bytes)) return read.outcome.bytes;
      // A caller has detached the buffer through one of its values.
      read = undefined;
    }
    const blocks = this.mustBlock || (read === undefined && !this.mustDefer && !disk.shouldDefer());
    if (blocks) return disk.read(file, offset, length, allocate);
    read ??= disk.start(id, file, offset, length);
    (this.#reads ??= new Map()).set(id, read);
    this.#awaited.push(read);
    throw READ_DEFERRED;
  }

  /** Resolves when the operation can run again. Undefined if it can run now. Never rejects. */
  get pending(): Promise<void> | undefined {
    const awaited = (this.#awaited = this.#awaited.filter((read) => read.outcome === undefined));
    return awaited.length > 1 ? allDone(awaited.slice()) : awaited[0]?.done;
  }

  /** Drops the reads of a completed or abandoned operation. */
  clear(): void {
    this.mustDefer = false;
    this.#reads = undefined;
    this.#awaited = [];
  }
}

const allDone = async (reads: readonly AsyncRead[]): Promise<void> => {
  for (const read of reads) if (read.outcome === undefined) await read.done;
};
