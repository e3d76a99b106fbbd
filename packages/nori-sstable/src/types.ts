import type { Compression } from 'nori-io';

/** 1 is a put. 2 is a tombstone, which hides older versions of its key. */
export type EntryKind = 1 | 2;

/** One version of one key. */
export interface TableEntry {
  readonly key: Uint8Array;
  /** Sequence number, 0 to 2^53 - 1. */
  readonly seq: number;
  readonly kind: EntryKind;
  /** Expiry time in milliseconds since the epoch, or 0 for none. Tables store it but do not enforce it. */
  readonly expiresAtMs: number;
  /** A read-only view into a block. It stays valid, and keeps the block in memory. */
  readonly value: Uint8Array;
}

/** A table's metadata. Counts are exact, and keys are copies. */
export interface TableProperties {
  /** All entries, tombstones included. */
  readonly entries: number;
  /** Distinct keys. */
  readonly keys: number;
  readonly tombstones: number;
  /** Entries with an expiry time. */
  readonly expiring: number;
  /** Key of the first entry; empty if there are no entries. */
  readonly smallestKey: Uint8Array;
  /** Key of the last entry; empty if there are no entries. */
  readonly largestKey: Uint8Array;
  /** 0 if there are no entries. */
  readonly smallestSeq: number;
  readonly largestSeq: number;
  /** Earliest and latest expiry time in milliseconds since the epoch. 0 if no entry expires. */
  readonly earliestExpiryMs: number;
  readonly latestExpiryMs: number;
  /** Sums of key and value lengths before prefix compression. */
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly dataBlocks: number;
  /** Size of all data blocks in the file. */
  readonly dataBytes: number;
  readonly fileBytes: number;
  /** How much larger the data blocks would be without compression. 0 in tables of release 0.4.0 and earlier. */
  readonly savedBytes: number;
  /** The LSM level that the table was written for. A hint, 0 by default. */
  readonly level: number;
  readonly blockBytes: number;
  readonly restartInterval: number;
  /** 0 if the table has no filter. */
  readonly bloomBitsPerKey: number;
  /** The configured compression. Individual blocks may be uncompressed. */
  readonly compression: Compression;
  /** User properties, and unknown properties from later format versions. */
  readonly extra: ReadonlyMap<string, Uint8Array>;
}
