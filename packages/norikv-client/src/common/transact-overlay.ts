// Shows a scan the writes that its `transact` function has buffered. clients/views.md has the rules.
import type { TxnWriteFields } from 'norikv-protocol';
import { binaryText, rangeTest } from './key-order.js';
import type { ScanPage, ScanRange, ScanSource } from './scan-pages.js';
import type { ScanEntry } from './types.js';
import { invalidKey } from './values.js';

/** The entry of a key after its write. */
const entryAfter = (write: TxnWriteFields | undefined, stored: ScanEntry, nowMs: number): ScanEntry => {
  if (write === undefined || write.kind === 'delete' || write.kind === 'increment') return stored;
  const expiresAtMs = (write.kind === 'put' && write.expiresAtMs) || (write.ttlMs && nowMs + write.ttlMs);
  const expiry = stored.expiresAtMs === undefined || (write.kind === 'put' && write.keepTtl) ? {} : { expiresAtMs };
  if (write.kind === 'touch') return { ...stored, ...expiry };
  return { ...stored, value: new Uint8Array(write.value), version: { term: 0, index: 0 }, ...expiry };
};

/**
 * Returns the function that fetches the pages of a scan, with the writes that are buffered at this call. The node puts
 * their keys into the pages, and this function their values.
 *
 * @param writes by {@link binaryText} of the key
 * @throws NoriError `INVALID_ARGUMENT` if the scan needs the result of an increment
 */
export const overlaidPages = (
  range: ScanRange,
  writes: ReadonlyMap<string, TxnWriteFields>,
  nowMs: number,
  fetch: (range: ScanRange, token: Uint8Array, limit: number) => Promise<ScanPage>,
): ScanSource['page'] => {
  const contains = rangeTest(range);
  const inRange = new Map([...writes].filter(([id]) => contains(id)));
  if (inRange.size === 0) return (token, limit) => fetch(range, token, limit);
  const keysOf = (...kinds: TxnWriteFields['kind'][]): Uint8Array[] =>
    [...inRange.values()].filter(({ kind }) => kinds.includes(kind)).map(({ key }) => key);
  const [incremented] = keysOf('increment');
  if (incremented !== undefined && (range.withExpiry || !(range.keysOnly || range.countOnly))) {
    throw invalidKey(
      'The transaction has incremented a key of this range. Read first, and then increment',
      incremented,
    );
  }
  const asked = { ...range, addedKeys: keysOf('put', 'increment'), removedKeys: keysOf('delete') };
  return async (token, limit) => {
    const page = await fetch(asked, token, limit);
    const entries = page.entries.map((entry) => entryAfter(inRange.get(binaryText(entry.key)), entry, nowMs));
    return { ...page, entries };
  };
};
