import type { BlockSource, KeyHash, SSTableReader, TableCursor, TableCursorOptions, TableEntry } from 'nori-sstable';
import type { LsmError } from '../base/errors.js';
import type { TableMeta } from '../base/table-meta.js';
import type { ExpirySample } from './expiry-sample.js';
import type { IterableTable } from './table-iterator.js';

const NEWEST = Number.MAX_SAFE_INTEGER;

/**
 * An open table, reference-counted by versions. When the last reference is released the file is closed, and deleted if
 * the manifest no longer lists it.
 *
 * A table that is too corrupt to open stays in the version. Reads that need it fail with its error; other reads work.
 */
export class Table implements IterableTable {
  readonly meta: TableMeta;
  readonly #reader: SSTableReader | LsmError;
  readonly #unused: (table: Table) => void;
  #references = 0;
  /** Undefined until `Lsm.sampleExpiries` samples the table. */
  expirySample: ExpirySample | undefined;

  /**
   * @param reader the open table, or the error from opening it
   * @param unused called when the last reference is released
   */
  constructor(meta: TableMeta, reader: SSTableReader | LsmError, unused: (table: Table) => void) {
    this.meta = meta;
    this.#reader = reader;
    this.#unused = unused;
  }

  get smallestKey(): Uint8Array {
    return this.meta.smallestKey;
  }

  get largestKey(): Uint8Array {
    return this.meta.largestKey;
  }

  /** The latest expiry of any entry, in milliseconds since the epoch; infinite if it is not known. */
  get latestExpiryMs(): number {
    const reader = this.#reader;
    if (reader instanceof Error) return Number.POSITIVE_INFINITY;
    const { latestExpiryMs, earliestExpiryMs } = reader.properties;
    return latestExpiryMs >= earliestExpiryMs ? latestExpiryMs : Number.POSITIVE_INFINITY;
  }

  /** Approximate bytes of data before `key`; 0 if the table is corrupt. See `SSTableReader.approximateOffset`. */
  approximateOffset(key: Uint8Array): number {
    return this.#reader instanceof Error ? 0 : this.#reader.approximateOffset(key);
  }

  /** Total size of its data blocks. */
  get dataBytes(): number {
    return this.#reader instanceof Error ? this.meta.fileBytes : this.#reader.properties.dataBytes;
  }

  get blockBytes(): number {
    return this.#reader instanceof Error ? 0 : this.#reader.properties.blockBytes;
  }

  /** Bytes of the file that are kept in memory: index, filter, properties. */
  get pinnedBytes(): number {
    return this.#reader instanceof Error ? 0 : this.#reader.stats().pinnedBytes;
  }

  /** @throws the error from opening the table, if it is corrupt */
  get reader(): SSTableReader {
    const reader = this.#reader;
    if (reader instanceof Error) throw reader;
    return reader;
  }

  get largestSeq(): number {
    return this.meta.largestSeq;
  }

  /** See {@link TableMeta.sequence}. */
  get sequence(): number {
    return this.meta.sequence;
  }

  /**
   * The newest version of `key` at or below `seq`, tombstones included.
   * @throws SSTableError, IoError
   */
  get(key: Uint8Array, seq: number, hash: KeyHash, source?: BlockSource): TableEntry | undefined {
    const { sequence } = this.meta;
    return sequence === 0
      ? this.reader.get(key, seq, hash, source)
      : this.#renumbered(seq, () => this.reader.get(key, NEWEST, hash, source));
  }

  /** As {@link Table.get}, for a key that is probably here: see `SSTableReader.getExpected`. */
  getExpected(key: Uint8Array, seq: number, source?: BlockSource): TableEntry | undefined {
    const { sequence } = this.meta;
    return sequence === 0
      ? this.reader.getExpected(key, seq, source)
      : this.#renumbered(seq, () => this.reader.getExpected(key, NEWEST, source));
  }

  /** Applies the table's global sequence number to the result of `find`. */
  #renumbered(seq: number, find: () => TableEntry | undefined): TableEntry | undefined {
    const { sequence } = this.meta;
    if (seq < sequence) return undefined;
    const entry = find();
    return entry && { ...entry, seq: sequence };
  }

  /** Checks the bloom filter, without a disk read. False means that the key is absent, or the table corrupt. */
  mayContain(hash: KeyHash): boolean {
    return !(this.#reader instanceof Error) && this.#reader.mayContain(hash);
  }

  openCursor(options?: TableCursorOptions): TableCursor {
    return this.reader.cursor(options);
  }

  /** True while a version refers to the table. */
  get isHeld(): boolean {
    return this.#references > 0;
  }

  retain(): void {
    this.#references++;
  }

  release(): void {
    if (--this.#references === 0) this.#unused(this);
  }

  /** Closes the file, if it is open. */
  async close(): Promise<void> {
    if (!(this.#reader instanceof Error)) await this.#reader.close();
  }
}
