import { copyOf } from '../base/bytes.js';
import type { BlockLoader } from './block-loader.js';
import type { MergingIterator } from './merging-iterator.js';

/** Where a seek positions a merge: at or after `key`, or before it if the seek is backward. */
export interface StoredTarget {
  readonly key: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** A trial merge over a cursor's tables, whose reads go through `loader`. */
export interface Prefetch {
  readonly merge: MergingIterator;
  readonly loader: BlockLoader;
  readonly isBackward: boolean;
  /** False once the prefetch is no longer wanted. */
  readonly isWanted: () => boolean;
}

/**
 * Seeks to every target on trial, so that the loader reads what those seeks need. Deferred seeks are tried again after
 * the wait, because an index partition or a block can lead to a further read. Never throws or rejects.
 */
export const prefetchSeeks = (prefetch: Prefetch, targets: readonly StoredTarget[]): Promise<void> | undefined => {
  const { merge, loader, isBackward, isWanted } = prefetch;
  const deferred: StoredTarget[] = [];
  for (const { key, end } of targets) {
    try {
      if (isBackward) merge.seekBefore(key);
      else merge.seek(key, Number.MAX_SAFE_INTEGER, end);
      if (merge.isDeferred) deferred.push({ key: copyOf(key), end: end && copyOf(end) });
    } catch {
      // The real seek reports the error.
    }
  }
  return loader.pending?.then(() => (isWanted() ? prefetchSeeks(prefetch, deferred) : undefined));
};
