// Shows a scan of a callback transaction the keys that the transaction has written or deleted, but not yet committed.
// The SDK has their values. The node decides which of them belong to a page, so that limits, counts and cursors hold.
import { LIMITS } from 'norikv-protocol';
import { keyText } from '../../domain/codec/byte-text.js';
import { NO_VALUE, NO_VERSION, type ScanEntry } from '../../domain/kv/read.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import { listProblem } from '../requests/txn-validation.js';
import { invalid, keyProblem } from '../requests/validation.js';
import { coveredRange, isInRange } from './covered-range.js';
import { encodeToken, NO_TOKEN, pageLimit } from './scan-range.js';

/**
 * @param scan reads the stored keys
 * @throws NodeError
 */
export const scanWithBufferedKeys = async (
  query: ScanQuery,
  scan: (query: ScanQuery) => Promise<ScanPage>,
): Promise<ScanPage> => {
  const { addedKeys = [], removedKeys = [], ...plain } = query;
  const { countOnly = false, reverse } = query;
  const keyCount = addedKeys.length + removedKeys.length;
  if (keyCount === 0) return scan(query);
  if (keyCount > LIMITS.txnOperationsMax) {
    throw invalid(`The scan has ${keyCount} added and removed keys; the limit is ${LIMITS.txnOperationsMax}.`);
  }
  const problem = listProblem('Added key', addedKeys, keyProblem);
  if (problem !== undefined) throw problem;
  const ahead = coveredRange(query, NO_TOKEN);
  const removed = new Set(removedKeys.filter((key) => isInRange(key, ahead)).map(keyText));
  const limit = pageLimit(query.limit || (countOnly ? LIMITS.scanLimitMax : 0));
  // Only the keys show whether a write adds one. Each removed key may take the place of an entry.
  const stored = await scan({
    ...plain,
    countOnly: false,
    keysOnly: countOnly || query.keysOnly,
    limit: Math.min(limit + removed.size, LIMITS.scanLimitMax),
  });
  const covered = coveredRange(query, stored.nextToken);
  const placeholder = { value: NO_VALUE, version: NO_VERSION, ...(query.withExpiry && { expiresAtMs: 0 }) };
  const added = addedKeys.filter((key) => isInRange(key, covered)).map((key): ScanEntry => ({ key, ...placeholder }));
  const byKey = new Map([...added, ...stored.entries].map((entry) => [keyText(entry.key), entry]));
  for (const id of removed) byKey.delete(id);
  const merged = [...byKey.values()].sort((a, b) => compareKeys(a.key, b.key) * (reverse ? -1 : 1));
  const entries = merged.slice(0, limit);
  const nextToken = merged.length > limit ? encodeToken(entries.at(-1)!.key) : stored.nextToken;
  return countOnly ? { entries: [], count: entries.length, nextToken } : { entries, nextToken };
};
