// A group's archived log: for each entry its term, index and length as varints, and then its data.
import { crc32c } from 'nori-io';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { LogEntry, LogPosition } from '../../ports/backup.js';
import type { ArchivedGroup } from './backup.js';

const HEADER_BYTES_MAX = 24;

/** Whether `entry` can be the next entry of a log that ends at `position`. */
export const follows = (entry: LogPosition, position: LogPosition): boolean =>
  entry.index === position.index + 1 && entry.term >= position.term;

export const encodeEntries = (entries: readonly LogEntry[]): Uint8Array => {
  const writer = new ByteWriter(entries.reduce((sum, { data }) => sum + HEADER_BYTES_MAX + data.length, 0));
  for (const { term, index, data } of entries) {
    writer.varint(term);
    writer.varint(index);
    writer.blob(data);
  }
  return writer.view();
};

/** Decodes a log from chunks that may end anywhere, and checks that it is continuous. Methods throw a RangeError. */
export class LogDecoder {
  #position: LogPosition;
  #checksum: number | undefined;
  /** The start of an incomplete entry. */
  #partial: Uint8Array[] = [];
  /** That entry lacks at least this many bytes. */
  #lackingBytes = 0;

  /** @param start the position before the first entry */
  constructor(start: LogPosition) {
    this.#position = start;
  }

  /** Returns the entries that `chunk` completes. Their data may be views of it. */
  push(chunk: Uint8Array): LogEntry[] {
    this.#partial.push(chunk);
    this.#lackingBytes -= chunk.length;
    if (this.#lackingBytes > 0) return [];
    const bytes = this.#partial.length === 1 ? chunk : concat(this.#partial);
    this.#partial = [];
    this.#lackingBytes = 0;
    const reader = new ByteReader(bytes);
    const entries: LogEntry[] = [];
    while (reader.remaining > 0) {
      const start = bytes.length - reader.remaining;
      const entry = this.#read(reader);
      if (entry === undefined) {
        this.#partial.push(bytes.slice(start));
        break;
      }
      entries.push(entry);
    }
    if (entries.length > 0) this.#checksum = crc32c(entries.at(-1)!.data);
    return entries;
  }

  /** Checks that the log so far ends where a manifest says. */
  expectEnd({ position, checksum }: Pick<ArchivedGroup, 'position' | 'checksum'>): void {
    const { term, index } = this.#position;
    if (this.#partial.length > 0) throw new RangeError(`entry ${index + 1} is incomplete`);
    if (term !== position.term || index !== position.index) {
      throw new RangeError(`it ends at ${term}.${index} instead of ${position.term}.${position.index}`);
    }
    // Without entries, the checksum is that of an entry which the snapshot covers.
    if (this.#checksum === undefined || checksum === this.#checksum) return;
    throw new RangeError(`entry ${index} has another checksum`);
  }

  /** Undefined if the entry is incomplete. */
  #read(reader: ByteReader): LogEntry | undefined {
    const mayBeCut = reader.remaining < HEADER_BYTES_MAX;
    let header: [number, number, number];
    try {
      header = [reader.varint(), reader.varint(), reader.varint()];
    } catch (error) {
      if (mayBeCut) return undefined;
      throw error;
    }
    const [term, index, length] = header;
    if (!follows({ term, index }, this.#position)) {
      throw new RangeError(`entry ${term}.${index} follows ${this.#position.term}.${this.#position.index}`);
    }
    if (length > reader.remaining) {
      this.#lackingBytes = length - reader.remaining;
      return undefined;
    }
    this.#position = { term, index };
    return { term, index, data: reader.bytes(length) };
  }
}

const concat = (chunks: readonly Uint8Array[]): Uint8Array => {
  const { buffer, byteOffset, length } = Buffer.concat(chunks);
  return new Uint8Array(buffer, byteOffset, length);
};
