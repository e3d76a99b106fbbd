// The encoding of the entries of a scan, in scan parts and forwarded pages (docs/formats/peer-call.md).
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import type { ScanEntry } from '../kv/read.js';

/** Writes the entries without their expiry. */
export const writeEntries = (entries: readonly ScanEntry[], to: ByteWriter): void => {
  to.varint(entries.length);
  for (const { key, value, version } of entries) {
    to.blob(key);
    to.blob(value);
    to.varint(version.term);
    to.varint(version.index);
  }
};

/** Keys and values are views. @throws RangeError */
export const readEntries = (from: ByteReader): ScanEntry[] => {
  const entries: ScanEntry[] = [];
  for (let left = from.varint(); left > 0; left--) {
    entries.push({ key: from.blob(), value: from.blob(), version: { term: from.varint(), index: from.varint() } });
  }
  return entries;
};

/** Writes the column that ends a response `withExpiry`. Writes nothing for other entries. */
export const writeExpiries = (entries: readonly ScanEntry[], to: ByteWriter): void => {
  if (entries[0]?.expiresAtMs !== undefined) for (const { expiresAtMs } of entries) to.varint(expiresAtMs!);
};

/** Adds the column of {@link writeExpiries} to `entries`. @throws RangeError */
export const readExpiries = (entries: readonly ScanEntry[], from: ByteReader): ScanEntry[] =>
  entries.map(({ key, value, version }) => ({ key, value, version, expiresAtMs: from.varint() }));
