import { Fingerprint } from './fingerprint.js';

/** The unit in which unsynced bytes survive a crash or do not. */
export const MEMORY_PAGE_BYTES = 4096;
const SECTOR_BYTES = 512;

/** Source of random numbers in [0, 1) for a crash. */
export interface RandomSource {
  next(): number;
}

interface DirtyPage {
  /** The page's content on disk. */
  readonly durable: Uint8Array;
  /** True after a failed sync. Later syncs skip the page until it is written again. */
  lost: boolean;
}

const ZERO_PAGE = new Uint8Array(MEMORY_PAGE_BYTES);

/**
 * The content of one file, in the page cache and on disk. `#durablePages` keeps the on-disk content of every dirty 4
 * KiB page, and a crash chooses between the two versions page by page.
 *
 * - A write or truncate makes pages dirty.
 * - A sync makes them clean and the size durable.
 * - A failed sync marks them lost. As on Linux, reads still return the new data, but later syncs skip these pages until
 *   they are written again.
 */
export class MemoryInode {
  #data = new Uint8Array(0);
  #sizeBytes = 0;
  #durableSizeBytes = 0;
  readonly #durablePages = new Map<number, DirtyPage>();
  /** Hash of what survived, if {@link crash} created this inode. */
  #crashFingerprint = '';

  get crashFingerprint(): string {
    return this.#crashFingerprint;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Whole pages in use, in bytes. */
  get allocatedBytes(): number {
    return Math.ceil(this.#sizeBytes / MEMORY_PAGE_BYTES) * MEMORY_PAGE_BYTES;
  }

  read(buffer: Uint8Array, position: number): number {
    const end = Math.min(position + buffer.length, this.#sizeBytes);
    if (end <= position) return 0;
    buffer.set(this.#data.subarray(position, end));
    return end - position;
  }

  write(buffer: Uint8Array, position: number): void {
    if (buffer.length === 0) return;
    const end = position + buffer.length;
    this.#touch(position, end);
    this.#reserve(end);
    this.#data.set(buffer, position);
    this.#sizeBytes = Math.max(this.#sizeBytes, end);
  }

  truncate(sizeBytes: number): void {
    if (sizeBytes < this.#sizeBytes) {
      this.#touch(sizeBytes, this.#sizeBytes);
      this.#data.fill(0, sizeBytes, this.#sizeBytes);
    } else {
      this.#reserve(sizeBytes);
    }
    this.#sizeBytes = sizeBytes;
  }

  /** Makes the pages that overlap [start, end) durable, along with the file size that they need. */
  datasync(start: number, end: number): void {
    for (const [page, dirty] of this.#durablePages) {
      if (!dirty.lost && isWithin(page, start, end)) this.#durablePages.delete(page);
    }
    this.#durableSizeBytes = end >= this.#sizeBytes ? this.#sizeBytes : Math.max(this.#durableSizeBytes, end);
  }

  failDatasync(start: number, end: number): void {
    for (const [page, dirty] of this.#durablePages) if (isWithin(page, start, end)) dirty.lost = true;
  }

  /** Copies the file, including its unsynced state. */
  clone(): MemoryInode {
    const copy = new MemoryInode();
    copy.#data = this.#data.slice();
    copy.#sizeBytes = this.#sizeBytes;
    copy.#durableSizeBytes = this.#durableSizeBytes;
    for (const [page, dirty] of this.#durablePages) copy.#durablePages.set(page, { ...dirty });
    return copy;
  }

  /** Returns the file after a power failure. `keep` is the probability that an unsynced page survives. */
  crash(rng: RandomSource, keep: number): MemoryInode {
    const copy = new MemoryInode();
    const fingerprint = new Fingerprint();
    const sizeBytes = this.#crashedSize(rng, keep);
    fingerprint.number(sizeBytes);
    copy.#reserve(Math.max(sizeBytes, this.#sizeBytes, this.#durableSizeBytes));
    copy.#data.set(this.#data.subarray(0, this.#sizeBytes));
    for (const [page, dirty] of this.#durablePages) {
      const keptBytes = dirty.lost ? 0 : survivingBytes(rng, keep);
      const start = page * MEMORY_PAGE_BYTES;
      // Bytes beyond the size that survived cannot be read: they make no difference.
      fingerprint.number(Math.max(0, Math.min(keptBytes, sizeBytes - start)));
      if (keptBytes === MEMORY_PAGE_BYTES) continue;
      const room = copy.#data.length - start;
      if (room > keptBytes) {
        copy.#data.set(dirty.durable.subarray(keptBytes, Math.min(MEMORY_PAGE_BYTES, room)), start + keptBytes);
      }
    }
    copy.#data.fill(0, sizeBytes);
    copy.#sizeBytes = sizeBytes;
    copy.#durableSizeBytes = sizeBytes;
    copy.#crashFingerprint = fingerprint.toString();
    return copy;
  }

  /** The size survives independently of the data: the old size, the new one, or a page boundary in between. */
  #crashedSize(rng: RandomSource, keep: number): number {
    if (this.#sizeBytes === this.#durableSizeBytes || rng.next() < keep) return this.#sizeBytes;
    const grown = this.#sizeBytes - this.#durableSizeBytes;
    if (grown < MEMORY_PAGE_BYTES || rng.next() < 0.5) return this.#durableSizeBytes;
    const between = this.#durableSizeBytes + Math.floor(rng.next() * grown);
    return Math.max(this.#durableSizeBytes, between - (between % MEMORY_PAGE_BYTES));
  }

  /** Saves the durable content of the pages in [start, end) before they change. */
  #touch(start: number, end: number): void {
    const last = Math.floor((end - 1) / MEMORY_PAGE_BYTES);
    for (let page = Math.floor(start / MEMORY_PAGE_BYTES); page <= last; page++) {
      const dirty = this.#durablePages.get(page);
      if (dirty) {
        dirty.lost = false;
        continue;
      }
      const from = page * MEMORY_PAGE_BYTES;
      let durable = ZERO_PAGE;
      if (from < this.#sizeBytes) {
        durable = new Uint8Array(MEMORY_PAGE_BYTES);
        durable.set(this.#data.subarray(from, Math.min(from + MEMORY_PAGE_BYTES, this.#data.length)));
      }
      this.#durablePages.set(page, { durable, lost: false });
    }
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#data.length) return;
    const grown = new Uint8Array(
      Math.max(bytes, Math.min(this.#data.length * 2, this.#data.length + 16_777_216), 1024),
    );
    grown.set(this.#data.subarray(0, this.#sizeBytes));
    this.#data = grown;
  }
}

/** Number of leading bytes of a dirty page that reach the disk: usually all or none, sometimes a torn write. */
function survivingBytes(rng: RandomSource, keep: number): number {
  const fate = rng.next();
  if (keep > 0 && keep < 1 && rng.next() < 0.125) {
    return Math.floor(fate * (MEMORY_PAGE_BYTES / SECTOR_BYTES)) * SECTOR_BYTES;
  }
  return fate < keep ? MEMORY_PAGE_BYTES : 0;
}

const isWithin = (page: number, start: number, end: number): boolean =>
  page * MEMORY_PAGE_BYTES < end && (page + 1) * MEMORY_PAGE_BYTES > start;
