import type { File } from 'nori-io';
import { WalError } from './wal-error.js';

const KIB = 1024;
/** Minimum preallocation step. The step grows with the segment's size, so small logs stay small. */
const STEP_BYTES_MIN = 64 * KIB;
/** Zeros are written in slices of this size, which bounds how long a group waits for them. */
const SLICE_BYTES = 128 * KIB;

const zeros = new Uint8Array(SLICE_BYTES);

/**
 * The file of the segment being written: appends, syncs and preallocation.
 *
 *     0 ──── records ──── end ──── zeros, or stale bytes of a recycled file ──── allocatedEnd
 *
 * Overwriting allocated blocks saves a metadata update in every fdatasync. On ext4 (2 cores, Node 20), writing and
 * syncing 8 KiB takes 155 µs over allocated blocks and 300 µs at the end of a file. Zeros are therefore written ahead
 * in the background. Preallocation stops silently on a full disk.
 *
 * The caller writes one group at a time. Only zeros are written concurrently, and never into a group's range.
 */
export class ActiveSegment {
  readonly #file: File;
  /** Opens a second handle whose writes are durable when they return. */
  readonly #openThrough: () => Promise<File>;
  #through: File | undefined;
  /** File offset up to which blocks are known to be allocated. */
  #allocatedEnd: number;
  /** The preallocation in progress, if any. Never rejects. */
  #zeroing: Promise<void> | undefined;
  /** File offset at which it started. */
  #zeroingFrom = 0;
  /** A group is waiting for the preallocation, so it must stop after the current slice. */
  #isWriteWaiting = false;
  #stopped = false;
  /** Allocates the space of each group before encrypting it, so that a full disk fails before offsets are used up. */
  allocatesFirst = false;
  /** File offset up to which writes, even failed ones, have used the key stream. 0 without encryption. */
  encryptedEnd = 0;

  constructor(file: File, allocatedEnd: number, openThrough: () => Promise<File>) {
    this.#file = file;
    this.#openThrough = openThrough;
    this.#allocatedEnd = allocatedEnd;
  }

  get allocatedEnd(): number {
    return this.#allocatedEnd;
  }

  write(pieces: readonly Uint8Array[], offset: number, bytes: number): Promise<void> {
    return this.#write(this.#file, pieces, offset, bytes);
  }

  /**
   * Writes these bytes durably in one thread pool call instead of two. Earlier writes are not synced. On ext4 (2 cores,
   * Node 20), with 1 KiB every 5 ms, this takes 130 µs of CPU time against 210 µs for write plus fdatasync.
   */
  async writeThrough(pieces: readonly Uint8Array[], offset: number, bytes: number): Promise<void> {
    this.#through ??= await this.#openThrough();
    await this.#write(this.#through, pieces, offset, bytes);
  }

  async #write(file: File, pieces: readonly Uint8Array[], offset: number, bytes: number): Promise<void> {
    if (this.#zeroing && offset + bytes > this.#zeroingFrom) {
      this.#isWriteWaiting = true;
      await this.#zeroing;
      this.#isWriteWaiting = false;
    }
    const { encryption } = file;
    if (this.allocatesFirst && offset + bytes > this.#allocatedEnd)
      await this.#file.encryption?.preallocate(offset, bytes);
    // Large records are written from the caller's buffer, which may have been detached. A short write would leave a gap
    // and lose everything after it.
    if (totalBytes(pieces) !== bytes) throw detachedBuffer();
    if (encryption) this.encryptedEnd = offset + bytes;
    await file.write(pieces, offset);
    if (offset + bytes > this.#allocatedEnd) this.#allocatedEnd = offset + bytes;
  }

  datasync(): Promise<void> {
    return this.#file.datasync();
  }

  /** Starts writing zeros after `end` if at most half a step is allocated there. Never writes beyond `limit`. */
  preallocate(end: number, limit: number, stepBytesMax: number): Promise<void> | undefined {
    if (this.#zeroing || this.#stopped) return undefined;
    const step = Math.min(stepBytesMax, Math.max(STEP_BYTES_MIN, end));
    const from = this.#allocatedEnd;
    const to = Math.min(end + step, limit);
    if (from - end > step / 2 || to <= from) return undefined;
    this.#zeroingFrom = from;
    this.#zeroing = this.#writeZeros(from, to);
    return this.#zeroing;
  }

  /** Truncates the file to `end` and stops preallocation. Durable after the next fdatasync. */
  async trim(end: number): Promise<void> {
    this.#stopped = true;
    await this.#zeroing;
    await this.#file.truncate(end);
    this.#allocatedEnd = end;
  }

  /** Stops preallocation permanently and waits for the slice in flight. */
  async settle(): Promise<void> {
    this.#stopped = true;
    await this.#zeroing;
  }

  async close(): Promise<void> {
    await this.settle();
    await this.#through?.close();
    await this.#file.close();
  }

  async #writeZeros(from: number, to: number): Promise<void> {
    try {
      for (let at = from; at < to && !this.#stopped && !this.#isWriteWaiting; at += SLICE_BYTES) {
        const bytes = Math.min(SLICE_BYTES, to - at);
        this.#allocatedEnd = at + bytes;
        // Encrypted zeros would be the key stream itself.
        if (this.#file.encryption) await this.#file.encryption.preallocate(at, bytes);
        else await this.#file.write([bytes === SLICE_BYTES ? zeros : zeros.subarray(0, bytes)], at);
      }
    } catch {
      // Preallocation is optional. If the error persists, the next group write reports it.
      this.#stopped = true;
    }
    this.#zeroing = undefined;
  }
}

function totalBytes(pieces: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const piece of pieces) bytes += piece.length;
  return bytes;
}

const detachedBuffer = (): WalError =>
  new WalError(
    'WAL_INVALID_OPTION',
    "A record's buffer was detached before it was written. Nothing was appended. Transfer it only after the append",
  );
