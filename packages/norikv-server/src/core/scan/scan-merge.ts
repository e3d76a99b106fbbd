// Merges sorted runs from any number of sources, up to a limit of entries and bytes.
import type { ScanEntry } from '../../domain/kv/read.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { compareKeys } from './scan-range.js';
import type { ScanSlicer } from './scan-slicer.js';

/** A key that waits to be merged. */
export interface RunItem {
  readonly key: Uint8Array;
  /** Undefined: {@link ScanRun.current} reads the value when the merge reaches the key. */
  readonly stored: StoredValue | undefined;
  /** It has expired by the clock but not by its group's applied time. */
  readonly isExpired?: true;
  /** A placeholder: the last of many deleted or expired keys. It is not returned, but a page may end at it. */
  readonly isSkipped?: true;
}

/** The next keys of one source, in scan order. */
export interface ScanRun {
  readonly items: readonly RunItem[];
  at: number;
  /** No items follow the last one. */
  readonly exhausted: boolean;
  /** The source may have keys after this one that the run omits. Undefined: it omits none. */
  readonly completeTo?: Uint8Array | undefined;
  /** Reads the value of an item that has none. Undefined: the key is absent. */
  current(item: RunItem): StoredValue | undefined | Promise<StoredValue | undefined>;
  /** Replaces the items with those that follow the last one. */
  refill(): void | Promise<void>;
}

export interface Merged {
  readonly entries: readonly ScanEntry[];
  /** The last key that was processed, if more may follow. Undefined: the range is exhausted. */
  readonly resume: Uint8Array | undefined;
}

/** The first entry is returned whatever its size. */
export interface MergeLimits {
  readonly entries: number;
  readonly bytes: number;
}

/**
 * @param localCompleteTo like {@link ScanRun.completeTo}, for all local runs together
 * @param withExpiry whether the entries get `expiresAtMs`
 * @throws NodeError if a value cannot be read, or the scan is cancelled or past its deadline
 */
export const mergeRuns = async (
  runs: readonly ScanRun[],
  reverse: boolean,
  limits: MergeLimits,
  slicer: ScanSlicer,
  localCompleteTo?: Uint8Array,
  withExpiry = false,
): Promise<Merged> => {
  const sign = reverse ? -1 : 1;
  let completeTo = localCompleteTo;
  const isPast = (key: Uint8Array): boolean => completeTo !== undefined && compareKeys(key, completeTo) * sign > 0;
  // The page ends at the nearest key after which any source is incomplete.
  for (const run of runs) if (run.completeTo !== undefined && !isPast(run.completeTo)) completeTo = run.completeTo;
  const heap = new RunHeap(reverse);
  for (const run of runs) if (run.items.length > 0) heap.push(run);
  const entries: ScanEntry[] = [];
  let bytes = 0;
  let last: Uint8Array | undefined;
  for (let run = heap.top(); run !== undefined; run = heap.top()) {
    const item = run.items[run.at]!;
    if (isPast(item.key)) break;
    let stored = item.stored;
    if (item.isSkipped) {
      // A full page does not search on just to learn whether it is the last one.
      if (entries.length === limits.entries) return { entries, resume: last };
      if (!slicer.maySkip) return { entries, resume: item.key };
    } else if (stored === undefined) {
      const current = run.current(item);
      stored = current instanceof Promise ? await current : current;
    }
    if (stored !== undefined) {
      const entryBytes = item.key.length + stored.value.length;
      const isFull = entries.length === limits.entries || (entries.length > 0 && bytes + entryBytes > limits.bytes);
      if (isFull) return { entries, resume: last };
      const { key } = item;
      const { value, expiresAtMs } = stored;
      const version = { term: stored.term, index: stored.index };
      entries.push(withExpiry ? { key, value, version, expiresAtMs } : { key, value, version });
      bytes += entryBytes;
    }
    last = item.key;
    run.at++;
    const refilling = run.at === run.items.length && !run.exhausted ? run.refill() : undefined;
    if (refilling !== undefined) await refilling;
    if (run.at === run.items.length) heap.pop();
    else heap.sink();
    const pause = slicer.pause();
    if (pause !== undefined) await pause;
  }
  return { entries, resume: completeTo };
};

/** A binary heap of runs, ordered by their current keys. */
class RunHeap {
  readonly #runs: ScanRun[] = [];
  readonly #sign: number;

  constructor(reverse: boolean) {
    this.#sign = reverse ? -1 : 1;
  }

  top(): ScanRun | undefined {
    return this.#runs[0];
  }

  push(run: ScanRun): void {
    const runs = this.#runs;
    let at = runs.length;
    runs.push(run);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!this.#before(run, runs[parent]!)) break;
      runs[at] = runs[parent]!;
      at = parent;
    }
    runs[at] = run;
  }

  /** Removes the top. */
  pop(): void {
    const last = this.#runs.pop()!;
    if (this.#runs.length === 0) return;
    this.#runs[0] = last;
    this.sink();
  }

  /** Restores the heap order after the top run's key has changed. */
  sink(): void {
    const runs = this.#runs;
    const run = runs[0]!;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= runs.length) break;
      if (child + 1 < runs.length && this.#before(runs[child + 1]!, runs[child]!)) child++;
      if (!this.#before(runs[child]!, run)) break;
      runs[at] = runs[child]!;
      at = child;
    }
    runs[at] = run;
  }

  #before(a: ScanRun, b: ScanRun): boolean {
    return compareKeys(a.items[a.at]!.key, b.items[b.at]!.key) * this.#sign < 0;
  }
}
