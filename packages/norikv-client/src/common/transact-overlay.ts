// Shows a scan the writes that its `transact` function has buffered. clients/views.md has the rules.
import { type KeyRangeFields, LIMITS, type TxnWriteFields } from 'norikv-protocol';
import { binaryText, coverTest, rangeTest } from './key-order.js';
import type { ScanPage, ScanRange, ScanSource } from './scan-pages.js';
import type { ScanEntry } from './types.js';
import { invalidKey } from './values.js';

export type CoveredPage = ScanPage & { readonly covered: KeyRangeFields };

/** The entry of a key after its write, or undefined if the key is then absent. */
const entryAfter = (write: TxnWriteFields, stored: ScanEntry | undefined, nowMs: number): ScanEntry | undefined => {
  if (write.kind === 'delete') return undefined;
  const expiresAtMs = (write.kind === 'put' && write.expiresAtMs) || (write.ttlMs && nowMs + write.ttlMs);
  if (write.kind === 'touch') return stored && { ...stored, expiresAtMs };
  const isPut = write.kind === 'put';
  return {
    key: new Uint8Array(write.key),
    value: new Uint8Array(isPut ? write.value : []),
    version: { term: 0, index: 0 },
    expiresAtMs: isPut && write.keepTtl ? (stored?.expiresAtMs ?? 0) : expiresAtMs,
  };
};

/**
 * Returns the function that fetches the pages of a scan, with the writes that are buffered at this call.
 *
 * @param writes by {@link binaryText} of the key
 * @throws NoriError `INVALID_ARGUMENT` if the scan needs the result of an increment
 */
export const overlaidPages = (
  range: ScanRange,
  writes: ReadonlyMap<string, TxnWriteFields>,
  nowMs: number,
  fetch: (range: ScanRange, token: Uint8Array, limit: number) => Promise<CoveredPage>,
): ScanSource['page'] => {
  const { withExpiry, countOnly, reverse } = range;
  const contains = rangeTest(range);
  let ahead = [...writes].filter(([id, { kind }]) => contains(id) && (withExpiry || kind !== 'touch'));
  if (ahead.length === 0) return (token, limit) => fetch(range, token, limit);
  const keysOnly = range.keysOnly || countOnly;
  const [, increment] = ahead.find(([, { kind }]) => kind === 'increment') ?? [];
  if (increment !== undefined && (withExpiry || !keysOnly)) {
    throw invalidKey(
      'The transaction has incremented a key of this range. Read first, and then increment',
      increment.key,
    );
  }
  // Only the keys show whether a put adds one.
  const asked = { ...range, keysOnly, countOnly: false };
  return async (token, limit) => {
    const deleteCount = ahead.filter(([, { kind }]) => kind === 'delete').length;
    const page = await fetch(asked, token, Math.min((limit || LIMITS.scanLimitMax) + deleteCount, LIMITS.scanLimitMax));
    const isCovered = coverTest(page.covered);
    const due = ahead.filter(([id]) => isCovered(id));
    if (due.length === 0) return page;
    ahead = ahead.filter(([id]) => !isCovered(id));
    const merged = new Map(page.entries.map((entry) => [binaryText(entry.key), entry]));
    for (const [id, write] of due) {
      const entry = entryAfter(write, merged.get(id), nowMs);
      if (entry === undefined) merged.delete(id);
      else merged.set(id, withExpiry ? entry : { ...entry, expiresAtMs: 0 });
    }
    const ids = [...merged.keys()].sort();
    return { ...page, entries: (reverse ? ids.reverse() : ids).map((id) => merged.get(id)!) };
  };
};
