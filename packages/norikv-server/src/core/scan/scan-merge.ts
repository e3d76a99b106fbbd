// Chooses the keys of a page from the local groups and the parts of other nodes.
import { LIMITS } from 'norikv-protocol';
import type { ScanEntry } from '../../domain/kv/read.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { ScanCursor } from '../../ports/scan-cursor.js';
import type { PageBuilder } from './page-builder.js';
import type { ScanSlicer } from './scan-slicer.js';

/** A count reads the clock after so many keys. */
const COUNT_STRIDE = 1024;

/**
 * Where a step has left the cursor.
 *
 *  - `live`, `due`: on a key with that verdict (scan-expiry.ts).
 *  - `moving`: on an expired key, or suspended.
 *  - `skipping`: the same, after so many deleted or expired keys that the page may end here.
 */
export type Step = 'live' | 'due' | 'moving' | 'skipping' | 'end';

/** The keys of the local groups, in scan order. */
export interface LocalKeys {
  readonly cursor: ScanCursor;
  step(): Step;
  /** Records that the page depends on the due key under the cursor. Returns whether to look for more of them. */
  noteDue(): boolean;
}

/** The entries of some groups, in scan order. */
export interface Part {
  readonly entries: readonly ScanEntry[];
  /** The part is complete up to this key, which may be deleted or expired. Undefined: the range is exhausted. */
  readonly resume: Uint8Array | undefined;
}

export const EMPTY_PART: Part = { entries: [], resume: undefined };

/** Merges the parts of different groups, up to the nearest key after which any of them is incomplete. */
export const joinParts = (parts: readonly Part[], reverse: boolean): Part => {
  if (parts.length <= 1) return parts[0] ?? EMPTY_PART;
  const order = (a: Uint8Array, b: Uint8Array): number => (reverse ? compareKeys(b, a) : compareKeys(a, b));
  const [resume] = parts.flatMap((part) => (part.resume === undefined ? [] : [part.resume])).sort(order);
  const isWithin = ({ key }: ScanEntry): boolean => resume === undefined || order(key, resume) <= 0;
  const entries = EMPTY_PART.entries.concat(...parts.map((part) => part.entries.filter(isWithin)));
  // V8's sort finds the sorted runs and merges them.
  return { entries: entries.sort((a, b) => order(a.key, b.key)), resume };
};

/**
 * Fills a page, without reading a local value.
 * @returns the key after which the next page starts. Undefined: the range is exhausted
 * @throws NodeError if keys cannot be read, or the scan is cancelled or past its deadline
 */
export const mergeInto = async (
  page: PageBuilder,
  local: LocalKeys,
  remote: Part,
  reverse: boolean,
  slicer: ScanSlicer,
): Promise<Uint8Array | undefined> => {
  const { cursor } = local;
  const sign = reverse ? -1 : 1;
  let at = 0;
  const addRemoteUpTo = (key: Uint8Array | undefined): boolean => {
    for (; at < remote.entries.length; at++) {
      const entry = remote.entries[at]!;
      if (key !== undefined && compareKeys(entry.key, key) * sign > 0) break;
      if (!page.addRemote(entry)) return false;
    }
    return true;
  };
  for (let step = local.step(); step !== 'end'; step = local.step()) {
    // A full page does not search on just to learn whether it is the last one.
    if (step === 'skipping' && page.isFull) return page.last;
    const isAtKey = cursor.valid;
    const key = step === 'moving' ? undefined : isAtKey ? cursor.key() : cursor.passedKey();
    if (key !== undefined) {
      if (remote.resume !== undefined && compareKeys(key, remote.resume) * sign > 0) break;
      if (!addRemoteUpTo(key)) return page.last;
      // Only a count gets this far. It ends when its time is up, and before a key that would make it start over.
      const isLong = page.count > LIMITS.scanLimitMax;
      if (step === 'live') {
        if (isLong && page.count % COUNT_STRIDE === 0 && !slicer.maySkip) return page.last;
        if (!page.addLocal(key, cursor)) return page.last;
      } else if (step === 'due') {
        if (isLong || !local.noteDue()) return page.last;
      } else if (!slicer.maySkip) return key;
    }
    const pause = isAtKey ? slicer.pause() : slicer.pauseAfterRead(cursor.pendingRead);
    if (pause !== undefined) await pause;
  }
  return addRemoteUpTo(undefined) ? remote.resume : page.last;
};
