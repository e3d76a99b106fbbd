import type { File, FileEncryption, ReadThreads } from 'nori-io';
import { SSTableError } from '../errors.js';
import type { BlockFile } from '../read/block-source.js';

/** The descriptor of a scan index. It can be closed while cursors use it: their later reads fail. */
export class ScanIndexHandle implements BlockFile {
  readonly path: string;
  isClosed = false;
  readonly #file: File;
  readonly #reading = new Set<Promise<number>>();

  constructor(file: File, path: string) {
    this.#file = file;
    this.path = path;
  }

  sizeSync(): number {
    return this.#file.sizeSync();
  }

  readSync(offset: number, bytes: Uint8Array): Uint8Array {
    this.assertOpen();
    const count = this.#file.readSync(bytes, offset);
    return count === bytes.length ? bytes : bytes.subarray(0, count);
  }

  /** @param encryption reads the bytes without decrypting them */
  async read(
    offset: number,
    bytes: Uint8Array,
    encryption?: FileEncryption,
    threads?: ReadThreads,
  ): Promise<Uint8Array> {
    this.assertOpen();
    const reading = encryption?.readStored(bytes, offset) ?? this.#file.read(bytes, offset, threads);
    this.#reading.add(reading);
    try {
      return bytes.subarray(0, await reading);
    } finally {
      this.#reading.delete(reading);
    }
  }

  load(
    offset: number,
    length: number,
    into: Uint8Array = new Uint8Array(length),
    threads?: ReadThreads,
  ): Promise<Uint8Array> {
    return this.read(offset, into, undefined, threads);
  }

  async warm(offset: number, scratch: Uint8Array): Promise<number> {
    return (await this.read(offset, scratch, this.#file.encryption)).length;
  }

  assertOpen(): void {
    if (!this.isClosed) return;
    throw new SSTableError('SSTABLE_CLOSED', 'The scan index was closed. Open it again', { file: this.path });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    // Another file may get the descriptor's number before the thread pool has run these reads.
    if (this.#reading.size > 0) await Promise.allSettled(this.#reading);
    await this.#file.close();
  }
}
