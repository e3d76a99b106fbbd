// Entry sizes, as used by all byte limits.
import type { Entry } from './types.js';

/** Accounted size of an entry in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 16;

/** The size with which an entry counts towards the limits of messages and batches. */
export function entryBytes(entry: Entry): number {
  return entryBytesWith(entry.data.length);
}

/** {@link entryBytes} for a given data size. */
export function entryBytesWith(dataBytes: number): number {
  return dataBytes + ENTRY_OVERHEAD_BYTES;
}

/** Sum of {@link entryBytes}. */
export function entriesBytes(entries: readonly Entry[]): number {
  let bytes = entries.length * ENTRY_OVERHEAD_BYTES;
  for (let i = 0; i < entries.length; i++) bytes += entries[i]!.data.length;
  return bytes;
}

/** Total data size, without overhead. Empty entries, such as a leader's first, count as 0. */
export function payloadBytes(entries: readonly { readonly data: Uint8Array }[]): number {
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) bytes += entries[i]!.data.length;
  return bytes;
}

/** How many entries in [from, to) fit in `bytesMax`. At least one, unless the range is empty. */
export function fittingCount(entries: readonly Entry[], from: number, to: number, bytesMax: number): number {
  if (from >= to) return 0;
  let bytes = entryBytes(entries[from]!);
  let i = from + 1;
  for (; i < to; i++) {
    bytes += entryBytes(entries[i]!);
    if (bytes > bytesMax) break;
  }
  return i - from;
}
