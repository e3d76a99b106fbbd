import type { FileSystem } from 'nori-io';
import { closeReadHandle, inDirectory, type Segment } from './segment.js';
import { spareName } from './segment-format.js';
import { isBusy } from './wal-error.js';

interface Spare {
  readonly path: string;
  readonly bytes: number;
}

/**
 * Files of dropped segments, kept for recycling. Their blocks are already allocated, which makes fdatasync cheaper.
 * Their old records never validate, because checksums are salted with the segment ID.
 *
 *     rename to NNN.spare ─► directory sync ─► new header ─► fdatasync ─► rename to NNN.wal ─► directory sync
 *
 * This order ensures that a file with a segment name always has its own header. The caller syncs the directory and then
 * calls {@link SpareFiles.settle}.
 */
export class SpareFiles {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #filesMax: number;
  readonly #bytesMin: number;
  readonly #spares: Spare[] = [];
  /** Files whose rename is not durable yet. They must not be overwritten until it is. */
  readonly #retired: Spare[] = [];
  /** Spares that were busy when they were to be used or removed. */
  readonly #abandoned: string[] = [];

  /** Keeps at most `filesMax` files, of at least `bytesMin` each. */
  constructor(fs: FileSystem, dir: string, filesMax: number, bytesMin: number) {
    this.#fs = fs;
    this.#dir = dir;
    this.#filesMax = filesMax;
    this.#bytesMin = bytesMin;
  }

  get count(): number {
    return this.#spares.length;
  }

  get bytes(): number {
    let bytes = 0;
    for (const spare of this.#spares) bytes += spare.bytes;
    return bytes;
  }

  /** Turns a dropped segment's file into a spare, or deletes it. */
  async retire(segment: Segment): Promise<void> {
    segment.leaving = true;
    try {
      closeReadHandle(segment);
      await this.#removeOrKeep(segment);
    } catch (error) {
      segment.leaving = false;
      throw error;
    }
  }

  /** Makes retired files available. Call it after a directory sync. */
  settle(): void {
    this.#spares.push(...this.#retired.splice(0));
  }

  /** Takes ownership of a spare, if there is one. */
  take(): Spare | undefined {
    return this.#spares.pop();
  }

  /** Removes all spares. True if any was removed. */
  async clear(): Promise<boolean> {
    let any = false;
    for (let spare = this.take(); spare; spare = this.take()) {
      if (await this.discard(spare.path)) any = true;
    }
    return any;
  }

  /** Removes a spare that was taken. True if it was removed. */
  async discard(path: string): Promise<boolean> {
    try {
      await this.#fs.unlink(path);
      return true;
    } catch (error) {
      // Otherwise the file is already gone, or the next recovery removes it.
      if (isBusy(error)) this.abandon(path);
      return false;
    }
  }

  /** Gives up a busy spare that was taken. {@link SpareFiles.takeAbandoned} returns it for removal. */
  abandon(path: string): void {
    this.#abandoned.push(path);
  }

  takeAbandoned(): string[] {
    return this.#abandoned.splice(0);
  }

  async #removeOrKeep(segment: Segment): Promise<void> {
    const { id, path, endOffset, readers, hasOldKey } = segment;
    const kept = this.#spares.length + this.#retired.length;
    // A spare would keep an old key in use.
    if (readers > 0 || hasOldKey || endOffset < this.#bytesMin || kept >= this.#filesMax) {
      await this.#fs.unlink(path);
      return;
    }
    const spare = { path: inDirectory(this.#dir, spareName(id)), bytes: endOffset };
    await this.#fs.rename(path, spare.path);
    this.#retired.push(spare);
  }
}
