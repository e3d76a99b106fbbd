import type { FileSystem } from 'nori-io';
import { hashKey, KeyHash, SSTableReader } from 'nori-sstable';
import { compareKeys } from '../base/bytes.js';
import { isDescribedBy, type TableMeta, tableName } from '../base/table-meta.js';

interface Opened {
  readonly meta: TableMeta;
  /** Undefined if the table cannot be read. It may then hold any key of its range. */
  readonly reader: SSTableReader | undefined;
}

/**
 * The Bloom filters of the tables that may hold older versions of a compaction's keys. A table is opened when a key
 * falls into its range, and closed when the keys have passed it.
 */
export class OlderFilters {
  readonly #fs: FileSystem;
  readonly #dir: string;
  /** The tables that no key has reached yet, the first one last. */
  readonly #ahead: TableMeta[];
  #opened: Opened[] = [];
  readonly #hash = new KeyHash();

  constructor(fs: FileSystem, dir: string, tables: readonly TableMeta[]) {
    this.#fs = fs;
    this.#dir = dir;
    this.#ahead = tables.toSorted((a, b) => compareKeys(b.smallestKey, a.smallestKey));
  }

  /** False only if none of the tables holds `key`. Keys must come in ascending order. */
  mayHold(key: Uint8Array): boolean {
    const isPassed = (meta: TableMeta): boolean => compareKeys(meta.largestKey, key) < 0;
    if (this.#opened.some(({ meta }) => isPassed(meta))) {
      for (const { meta, reader } of this.#opened) if (isPassed(meta)) reader?.closeSync();
      this.#opened = this.#opened.filter(({ meta }) => !isPassed(meta));
    }
    while (this.#ahead.length > 0 && compareKeys(this.#ahead.at(-1)!.smallestKey, key) <= 0) {
      const meta = this.#ahead.pop()!;
      if (!isPassed(meta)) this.#opened.push({ meta, reader: this.#open(meta) });
    }
    hashKey(key, this.#hash);
    return this.#opened.some(({ reader }) => reader === undefined || reader.mayContain(this.#hash));
  }

  close(): void {
    for (const { reader } of this.#opened.splice(0)) reader?.closeSync();
  }

  #open(meta: TableMeta): SSTableReader | undefined {
    try {
      const reader = SSTableReader.openSync({ fs: this.#fs, path: `${this.#dir}/${tableName(meta.number)}` });
      if (isDescribedBy(reader.properties, meta)) return reader;
      reader.closeSync();
    } catch {
      // The tombstones are kept.
    }
    return undefined;
  }
}
