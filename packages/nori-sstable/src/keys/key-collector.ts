import { crc32c, type FileSystem, writeU32LE } from 'nori-io';
import type { MetadataChecksums } from '../read/table-metadata.js';
import { DATA_DIGEST, encodeFingerprint } from './fingerprint.js';
import { ScanIndexEncoder } from './scan-index-format.js';
import { writeScanIndex, writeScanIndexSync } from './write-scan-index.js';

/** From this many entries on, a table whose entries are far too small stops collecting keys. */
const SAMPLE_ENTRIES = 4096;
/** The file is built in memory, so a table with more than this gets none. */
const COLLECTED_BYTES_MAX = 512 * 1024 * 1024;
const COLUMN_BYTES = 16;

/** The part of an `SSTableWriter` that writes the table's scan index. Its failures never fail the table. */
export class KeyCollector {
  /** Undefined once it is clear that the table gets no scan index. */
  encoder: ScanIndexEncoder | undefined = new ScanIndexEncoder();
  writtenBytes = 0;
  readonly #fs: FileSystem;
  readonly #path: string;
  readonly #entryBytesMin: number;
  #isWorthwhile = false;
  #digest = 0;
  #contents: Uint8Array | undefined;

  constructor(fs: FileSystem, path: string, entryBytesMin: number) {
    this.#fs = fs;
    this.#path = path;
    this.#entryBytesMin = entryBytesMin;
  }

  /** Notes a data block whose trailer ends at `end`, and the totals of the table so far. */
  endDataBlock(buffer: Uint8Array, end: number, entries: number, keyBytes: number, valueBytes: number): void {
    this.#digest = crc32c(buffer, end - 4, end, this.#digest);
    const entryBytes = (keyBytes + valueBytes) / entries;
    this.#isWorthwhile = entryBytes >= this.#entryBytesMin;
    const isHopeless = entries >= SAMPLE_ENTRIES && entryBytes < this.#entryBytesMin / 2;
    if (isHopeless || keyBytes + entries * COLUMN_BYTES > COLLECTED_BYTES_MAX) this.encoder = undefined;
  }

  /** Adds the digest to the table's properties, also for a scan index that is built later. */
  withDigest(properties: ReadonlyMap<string, Uint8Array>): ReadonlyMap<string, Uint8Array> {
    const digest = new Uint8Array(4);
    writeU32LE(digest, 0, this.#digest);
    return new Map(properties).set(DATA_DIGEST, digest);
  }

  endTable(fileBytes: number, checksums: MetadataChecksums, partStarts: readonly number[]): void {
    if (this.#isWorthwhile) this.#contents = this.encoder?.finish(encodeFingerprint(fileBytes, checksums), partStarts);
    this.encoder = undefined;
  }

  async write(): Promise<void> {
    if (this.#contents === undefined) return;
    try {
      await writeScanIndex(this.#fs, this.#path, this.#contents);
      this.writtenBytes = this.#contents.length;
    } catch {
      await this.#remove();
    }
  }

  writeSync(): void {
    if (this.#contents === undefined) return;
    try {
      writeScanIndexSync(this.#fs, this.#path, this.#contents);
      this.writtenBytes = this.#contents.length;
    } catch {
      void this.#remove();
    }
  }

  #remove(): Promise<void> {
    return this.#fs.unlink(this.#path).catch(() => {});
  }
}
