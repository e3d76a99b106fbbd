// Encodes and searches a key directory. docs/formats/key-directory.md describes the layout.
//
//   header | tables | segments | rows | anchor ends | prefixes | anchors | CRC
import { Buffer } from 'node:buffer';
import { crc32c, type FileSystem, readU32LE, writeU32LE } from 'nori-io';
import { compareRange } from '../base/bytes.js';
import type { Table } from './table.js';

/** `NORIDIR`, a zero byte and the format version. */
const SIGNATURE = [0x49524f4e, 0x00524944, 1];
const HEADER_WORDS = 9;
const TABLE_WORDS = 3;
export const SEGMENT_WORDS = 3;
const CRC_BYTES = 4;
const TWO_32 = 2 ** 32;

export const ROWS_PER_ANCHOR = 16;
/** A row is its segment's number, followed by this many bits for the entry in the segment's key block. */
export const ENTRY_BITS = 8;
export const ENTRY_MASK = (1 << ENTRY_BITS) - 1;
/** Keeps segment numbers within a row, and the check of a file's CRC on the event loop short. */
export const ROWS_MAX = 1 << 22;

/** Identifies a prefix among those of its length. */
export type PrefixId = number | string;

export const prefixIdOf = (bytes: Uint8Array, start: number, length: number): PrefixId => {
  if (length > 6) return bytes.subarray(start, start + length).join();
  let id = 0;
  for (let i = 0; i < length; i++) id = id * 256 + bytes[start + i]!;
  return id;
};

export interface KeyDirectoryContents {
  readonly prefixLength: number;
  readonly hasTies: boolean;
  readonly tables: readonly { readonly number: number; readonly checksum: number }[];
  readonly prefixes: readonly Uint8Array[];
  /** For each segment: its table, key block and prefix. */
  readonly segments: readonly number[];
  readonly rows: Uint32Array;
  readonly anchors: readonly Uint8Array[];
}

export const encodeKeyDirectory = (contents: KeyDirectoryContents): Uint8Array => {
  const { prefixLength, hasTies, tables, prefixes, segments, rows, anchors } = contents;
  const counts = [tables.length, segments.length / SEGMENT_WORDS, rows.length, prefixes.length];
  let anchorEnd = 0;
  const sections = [
    [...SIGNATURE, prefixLength, Number(hasTies), ...counts],
    tables.flatMap(({ number, checksum }) => [number % TWO_32, Math.floor(number / TWO_32), checksum]),
    segments,
    rows,
    anchors.map(({ length }) => (anchorEnd += length)),
  ].map((words) => new Uint8Array(new Uint32Array(words).buffer));
  const bytes = Buffer.concat([...sections, ...prefixes, ...anchors, new Uint8Array(CRC_BYTES)]);
  const end = bytes.length - CRC_BYTES;
  writeU32LE(bytes, end, crc32c(bytes, 0, end));
  return bytes;
};

/**
 * Lists the entries of one L0 run in the order of their keys without a prefix, so that a merged cursor seeks once in
 * the run instead of once for each prefix.
 *
 * - A row refers to one entry of a scan index. Rows are ordered by key, then by prefix, then newest first.
 * - A segment is the part of one key block that has one prefix.
 * - An anchor is the key of every 16th row. A seek searches these first, and so needs only a few key blocks.
 *
 * A directory stays valid while compactions remove tables from its run: readers skip their rows.
 */
export class KeyDirectory {
  readonly sizeBytes: number;
  readonly prefixLength: number;
  /** True if some key occurs under several prefixes. */
  readonly hasTies: boolean;
  readonly prefixIds: readonly PrefixId[];
  readonly segments: Uint32Array;
  readonly rows: Uint32Array;
  readonly #tables: Uint32Array;
  readonly #anchorEnds: Uint32Array;
  readonly #anchors: Uint8Array;

  /** Undefined if the file is absent, unreadable, invalid or larger than `bytesMax`. */
  static async read(fs: FileSystem, path: string, bytesMax = Infinity): Promise<KeyDirectory | undefined> {
    try {
      const file = await fs.open(path, 'read');
      try {
        const size = file.sizeSync();
        if (size > bytesMax) return undefined;
        const bytes = new Uint8Array(size);
        await file.read(bytes, 0);
        return new KeyDirectory(bytes);
      } finally {
        await file.close();
      }
    } catch {
      return undefined;
    }
  }

  /** @throws RangeError if the bytes are invalid */
  private constructor(bytes: Uint8Array) {
    const end = bytes.length - CRC_BYTES;
    let at = 0;
    const take = (count: number): Uint32Array => {
      const words = new Uint32Array(bytes.buffer, at, count);
      at += words.byteLength;
      return words;
    };
    const header = take(HEADER_WORDS);
    if (SIGNATURE.some((word, i) => header[i] !== word) || readU32LE(bytes, end) !== crc32c(bytes, 0, end)) {
      throw new RangeError('The key directory has a wrong signature or checksum.');
    }
    const [length = 0, ties, tables = 0, segments = 0, rows = 0, prefixes = 0] = header.subarray(SIGNATURE.length);
    this.sizeBytes = bytes.length;
    this.prefixLength = length;
    this.hasTies = ties !== 0;
    this.#tables = take(tables * TABLE_WORDS);
    this.segments = take(segments * SEGMENT_WORDS);
    this.rows = take(rows);
    this.#anchorEnds = take(Math.ceil(rows / ROWS_PER_ANCHOR));
    const anchorsAt = at + prefixes * length;
    if (length === 0 || anchorsAt + (this.#anchorEnds.at(-1) ?? 0) !== end) {
      throw new RangeError('The sections of the key directory do not add up to its size.');
    }
    this.prefixIds = Array.from({ length: prefixes }, (_, i) => prefixIdOf(bytes, at + i * length, length));
    this.#anchors = bytes.subarray(anchorsAt, end);
  }

  /** The position of a table in the directory. -1 unless the directory was built from its present scan index. */
  indexOf({ meta, keyFile }: Table): number {
    const words = this.#tables;
    for (let at = 0; at < words.length; at += TABLE_WORDS) {
      const number = words[at]! + words[at + 1]! * TWO_32;
      if (number === meta.number && words[at + 2] === keyFile?.checksum) return at / TABLE_WORDS;
    }
    return -1;
  }

  /** The number of anchors before a stored key, whose prefix is ignored. */
  anchorsBefore(key: Uint8Array): number {
    const { prefixLength } = this;
    const length = key.length - prefixLength;
    const ends = this.#anchorEnds;
    let low = 0;
    for (let high = ends.length; low < high;) {
      const middle = (low + high) >>> 1;
      const start = middle === 0 ? 0 : ends[middle - 1]!;
      if (compareRange(this.#anchors, start, ends[middle]! - start, key, prefixLength, length, 0) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
