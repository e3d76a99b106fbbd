import { type BlockFile, type BlockSource, READ_DEFERRED } from 'nori-sstable';
import { type AsyncRead, ReadSet } from './async-read.js';
import type { DiskReads } from './disk-reads.js';

type Allocate = (length: number) => Uint8Array;

/** The source of a lookup that returns `READ_DEFERRED` instead of throwing it. */
export type LookupSource = BlockSource<typeof READ_DEFERRED>;

/** A source that never reads. */
export const cacheOnly = (acceptsViews: boolean): LookupSource => ({ read: () => READ_DEFERRED, acceptsViews });

/**
 * The `BlockSource` of one operation that can wait. It lets blocking and asynchronous reads share one lookup path.
 *
 * 1. On a cache miss that {@link DiskReads} wants deferred, it starts an asynchronous read and returns `READ_DEFERRED`.
 * 2. The operation awaits {@link LookupLoader.pending} and runs again.
 * 3. The loader now returns the bytes, or throws the read's error. The table verifies and decodes them as usual.
 *
 * It holds every read until {@link LookupLoader.clear}. So an operation reads each block at most once, and completes
 * even if the cache keeps nothing.
 */
export class LookupLoader implements LookupSource {
  /** Set while the operation cannot wait. */
  mustBlock = false;
  readonly acceptsViews: boolean;
  protected readonly isScan: boolean = false;
  readonly #disk: DiskReads;
  #reads: ReadSet | undefined;
  /** The reads that the operation is deferred for. */
  #awaited: AsyncRead[] = [];

  constructor(disk: DiskReads) {
    this.#disk = disk;
    this.acceptsViews = disk.acceptsViews;
  }

  read(file: BlockFile, offset: number, length: number, allocate: Allocate): Uint8Array | typeof READ_DEFERRED {
    const disk = this.#disk;
    let read = this.#reads?.find(file, offset, length);
    if (read?.isDone) {
      const bytes = read.bytes(allocate);
      if (bytes !== undefined) return bytes;
      this.#reads!.delete(read);
      read = undefined;
    }
    if (this.mustBlock || (read === undefined && !disk.shouldDefer())) {
      return disk.read(file, offset, length, allocate, this.isScan);
    }
    if (read === undefined) {
      read = disk.start(file, offset, length);
      (this.#reads ??= new ReadSet()).add(read);
    }
    this.#awaited.push(read);
    return READ_DEFERRED;
  }

  /** Resolves when the operation can run again. Undefined if it can run now. Never rejects. */
  get pending(): Promise<void> | undefined {
    const awaited = (this.#awaited = this.#awaited.filter((read) => !read.isDone));
    return awaited.length > 1 ? allDone(awaited.slice()) : awaited[0]?.done;
  }

  /** Drops the reads of a completed or abandoned operation. */
  clear(): void {
    if (this.#reads === undefined) return;
    this.#reads.releaseAll();
    this.#reads = undefined;
    this.#awaited = [];
  }
}

/** The loader of a cursor, whose moves are deferred by throwing. */
export class BlockLoader extends LookupLoader implements BlockSource {
  protected override readonly isScan = true;

  override read(file: BlockFile, offset: number, length: number, allocate: Allocate): Uint8Array {
    const bytes = super.read(file, offset, length, allocate);
    if (bytes === READ_DEFERRED) throw bytes;
    return bytes;
  }
}

const allDone = async (reads: readonly AsyncRead[]): Promise<void> => {
  for (const read of reads) if (!read.isDone) await read.done;
};
