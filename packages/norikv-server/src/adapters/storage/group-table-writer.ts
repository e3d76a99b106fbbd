import type { FileSystem } from 'nori-io';
import { SSTableWriter } from 'nori-sstable';
import type { GroupId } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { GROUP_BYTES } from './stored-entry.js';
import type { TableCompression } from './table-compression.js';

/** The size of the tables that compactions write, before compression. */
const TABLE_BYTES = 8 * 1024 * 1024;
const KIND_PUT = 1;
/** An ingestion assigns the real sequence number. */
const SEQUENCE = 1;

/** Writes the keys of one group, in ascending order, as tables for `LsmStorage.ingest`. Its writes block. */
export class GroupTableWriter {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #group: GroupId;
  readonly #compression: TableCompression;
  readonly #paths: string[] = [];
  readonly #entry = new ByteWriter();
  #table: SSTableWriter | undefined;

  constructor(fs: FileSystem, dir: string, group: GroupId, compression: TableCompression) {
    this.#fs = fs;
    this.#dir = dir;
    this.#group = group;
    this.#compression = compression;
  }

  add(key: Uint8Array, { value, term, index, expiresAtMs }: StoredValue): void {
    const entry = this.#entry;
    entry.reset();
    entry.u8(this.#group >>> 8);
    entry.u8(this.#group & 0xff);
    entry.bytes(key);
    entry.varint(term);
    entry.varint(index);
    entry.bytes(value);
    const keyBytes = GROUP_BYTES + key.length;
    const table = this.#table ?? this.#beginTable();
    table.add(entry.view().subarray(0, keyBytes), SEQUENCE, KIND_PUT, expiresAtMs, entry.view(keyBytes));
    if (table.estimatedFileBytes + table.savedBytes < TABLE_BYTES) return;
    table.finishSync();
    this.#table = undefined;
  }

  #beginTable(): SSTableWriter {
    const path = `${this.#dir}/${this.#group}-${this.#paths.length}.sst`;
    this.#table = SSTableWriter.createSync({ fs: this.#fs, path, compression: this.#compression });
    this.#paths.push(path);
    return this.#table;
  }

  /** Returns the paths of the tables. */
  finish(): readonly string[] {
    this.#table?.finishSync();
    this.#table = undefined;
    return this.#paths;
  }

  /** Closes and deletes the unfinished table, if there is one. */
  async abandon(): Promise<void> {
    await this.#table?.abandon().catch(() => {});
  }
}
