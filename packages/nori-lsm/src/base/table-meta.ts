import type { TableProperties } from 'nori-sstable';
import { compareKeys } from './bytes.js';

/** The manifest's metadata for one table. */
export interface TableMeta {
  /** The file number, as in `000042.sst`. Never reused. */
  readonly number: number;
  readonly fileBytes: number;
  readonly entries: number;
  readonly tombstones: number;
  /** Number of entries with an expiry. `earliestExpiryMs` is 0 if there are none. */
  readonly expiring: number;
  readonly earliestExpiryMs: number;
  /** Older versions of keys in this table, kept for snapshots. */
  readonly shadowed: number;
  readonly smallestSeq: number;
  readonly largestSeq: number;
  /** No range tombstone up to this sequence number covers an entry of the table. */
  readonly cleanSeq: number;
  /** For an ingested table, the global sequence number that overrides those in the file. Otherwise 0. */
  readonly sequence: number;
  readonly smallestKey: Uint8Array;
  readonly largestKey: Uint8Array;
}

/**
 * Checks that a file is the table that `meta` describes. Its sequence number range may be narrower, because a repaired
 * table keeps its original metadata.
 */
export const isDescribedBy = (properties: TableProperties, meta: TableMeta): boolean =>
  properties.fileBytes === meta.fileBytes &&
  properties.entries === meta.entries &&
  compareKeys(properties.smallestKey, meta.smallestKey) === 0 &&
  compareKeys(properties.largestKey, meta.largestKey) === 0 &&
  (meta.sequence > 0 || (properties.smallestSeq >= meta.smallestSeq && properties.largestSeq <= meta.largestSeq));

/** File name of a table. */
export const tableName = (number: number): string => `${String(number).padStart(6, '0')}.sst`;

/** The number in a table's file name; undefined for other files. */
export const tableNumber = (name: string): number | undefined =>
  /^\d{6,15}\.sst$/.test(name) ? Number.parseInt(name, 10) : undefined;

/** File name of a table's scan index. */
export const scanIndexName = (number: number): string => `${String(number).padStart(6, '0')}.keys`;

/** The number in a scan index's name; undefined for other files. */
export const scanIndexNumber = (name: string): number | undefined =>
  /^\d{6,15}\.keys$/.test(name) ? Number.parseInt(name, 10) : undefined;

/** File name of the key directory of the L0 run whose tables have this `largestSeq`. */
export const keyDirectoryName = (runSeq: number): string => `${String(runSeq).padStart(6, '0')}.kdir`;

/** The sequence number in a key directory's name; undefined for other files. */
export const keyDirectorySeq = (name: string): number | undefined =>
  /^\d{6,16}\.kdir$/.test(name) ? Number.parseInt(name, 10) : undefined;

/** The metadata of a newly written table. */
export const metaOf = (number: number, properties: TableProperties): TableMeta => ({
  number,
  fileBytes: properties.fileBytes,
  entries: properties.entries,
  tombstones: properties.tombstones,
  expiring: properties.expiring,
  earliestExpiryMs: properties.earliestExpiryMs,
  shadowed: properties.entries - properties.keys,
  smallestSeq: properties.smallestSeq,
  largestSeq: properties.largestSeq,
  cleanSeq: 0,
  sequence: 0,
  smallestKey: properties.smallestKey,
  largestKey: properties.largestKey,
});
