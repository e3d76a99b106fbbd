import { mustHold } from 'nori-observe/invariants';
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { ScanEntry, ScanRange } from '../../domain/kv/read.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { PinnedStorage } from '../../ports/pinned-storage.js';
import type { PinnedPosition } from '../../ports/snapshot-calls.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { SkipCounter } from '../scan/local-scan-reader.js';
import { PageBuilder, type PageShape } from '../scan/page-builder.js';
import { joinParts, mergeInto, type Part, type Step } from '../scan/scan-merge.js';
import type { Merged } from '../scan/scan-read.js';
import type { ScanSlicer } from '../scan/scan-slicer.js';
import { live } from '../state-machine/txn-evaluation.js';
import type { Store } from '../store/store.js';

/** The value of a key in a snapshot, which replaces what the pinned storage has. */
export interface Override {
  readonly key: Uint8Array;
  /** Undefined: absent. */
  readonly stored: StoredValue | undefined;
  readonly group: GroupId;
}

/** One page of a snapshot, or one pinner's part of it. */
export interface PinnedPage {
  readonly range: ScanRange;
  readonly shape: PageShape;
  readonly slicer: ScanSlicer;
  /** How long it may skip deleted keys, or count keys. */
  readonly skipMs: number;
}

/**
 * The state of some groups at a cut: pinned storage, and an *overlay* of the keys that differ from it. On a pinner, the
 * overlay has the writes of transactions that had committed, but were not resolved yet. In a mirror, it also has the
 * old values of the keys that were written after the cut.
 */
export class PinnedState {
  readonly positions: Map<GroupId, PinnedPosition>;
  /** By `keyText`: the earlier time by which the expiry of a key is judged, because a lock postpones it. */
  readonly lockedSinceMs: Map<string, number> = new Map();
  /** If set, the state is valid only for the keys with this prefix. */
  readonly prefix: Uint8Array | undefined;
  /** Set for a partial cut, by `keyText`: the keys that a transaction writes whose home is not in the cut. */
  keysInDoubt: ReadonlySet<string> | undefined;
  readonly #storage: PinnedStorage;
  readonly #unpins: readonly (() => void)[];
  /** Ascending. */
  #overlay: readonly Override[] = [];
  #isClosed = false;

  /** Pins the store as it is now. */
  constructor(store: Store, positions: readonly PinnedPosition[], prefix?: Uint8Array) {
    this.prefix = prefix;
    this.positions = new Map(positions.map((position) => [position.group, position]));
    this.#storage = store.storage.pin();
    this.#unpins = positions.map(({ group, timeMs }) =>
      store.snapshots.pinExpiry(group, Math.min(timeMs, store.settledMachine(group)!.horizonMs)),
    );
  }

  get overlay(): readonly Override[] {
    return this.#overlay;
  }

  set overlay(overrides: readonly Override[]) {
    this.#overlay = overrides.toSorted((a, b) => compareKeys(a.key, b.key));
  }

  /** @throws NodeError `CORRUPTION` */
  async get(group: GroupId, key: Uint8Array): Promise<StoredValue | undefined> {
    globalThis.NORI_CHECKS && mustHold('a released pin serves no read', !this.#isClosed);
    globalThis.NORI_CHECKS && mustHold('a pin serves only the groups of its cut', this.positions.has(group));
    const override = this.#overlay[this.#countBelow(key, { orEqual: false })];
    if (override !== undefined && compareKeys(override.key, key) === 0) return override.stored;
    return live(await this.#storage.read(group, key), this.#timeMsOf(group, key));
  }

  #timeMsOf(group: GroupId, key: Uint8Array): number {
    const sinceMs = this.lockedSinceMs.size > 0 ? this.lockedSinceMs.get(keyText(key)) : undefined;
    return sinceMs ?? this.positions.get(group)!.timeMs;
  }

  /**
   * Reads a page of these groups, and merges it with `others`. Closing the state meanwhile does not disturb it.
   * @throws NodeError
   */
  async scan(
    groups: readonly GroupId[],
    { range, shape, slicer, skipMs }: PinnedPage,
    others?: Promise<readonly Part[]>,
  ): Promise<Merged> {
    globalThis.NORI_CHECKS && mustHold('a released pin serves no read', !this.#isClosed);
    globalThis.NORI_CHECKS &&
      mustHold(
        'a pin serves only the groups of its cut',
        groups.every((group) => this.positions.has(group)),
      );
    let lockedMs = Number.POSITIVE_INFINITY;
    for (const sinceMs of this.lockedSinceMs.values()) lockedMs = Math.min(lockedMs, sinceMs);
    const expiredToMs = groups.map((group) => Math.min(this.positions.get(group)!.timeMs, lockedMs));
    const cursor = this.#storage.scanCursor(groups, range, expiredToMs);
    try {
      const overrides = this.#overridesIn(range, new Set(groups));
      const remote = joinParts([...((await others) ?? []), partOf(overrides, shape)], range.reverse);
      const skips = new SkipCounter();
      const sign = range.reverse ? -1 : 1;
      let next = 0;
      const isOverridden = (): boolean => {
        for (; next < overrides.length; next++) {
          const order = compareKeys(overrides[next]!.key, cursor.key()) * sign;
          if (order >= 0) return order === 0;
        }
        return false;
      };
      const step = (): Step => {
        cursor.advance();
        if (!cursor.valid) return skips.stopped(cursor);
        const { expiresAtMs } = cursor;
        const isExpired = expiresAtMs !== 0 && expiresAtMs <= this.#timeMsOf(groups[cursor.groupAt]!, cursor.key());
        return isExpired || isOverridden() ? skips.skip(1) : skips.live();
      };
      const page = new PageBuilder(shape);
      slicer.allowSkipping(skipMs);
      const resume = await mergeInto(page, { cursor, step, noteDue: () => false }, remote, range.reverse, slicer);
      await page.readValues(cursor, slicer);
      return { entries: page.entries, count: page.count, resume };
    } finally {
      cursor.close();
    }
  }

  /** In scan order. */
  #overridesIn(
    { lower, lowerExclusive, upper, upperExclusive, reverse }: ScanRange,
    groups: ReadonlySet<GroupId>,
  ): Override[] {
    const from = lower && this.#countBelow(lower, { orEqual: lowerExclusive });
    const to = upper && this.#countBelow(upper, { orEqual: !upperExclusive });
    const overrides = this.#overlay.slice(from, to).filter(({ group }) => groups.has(group));
    return reverse ? overrides.reverse() : overrides;
  }

  #countBelow(key: Uint8Array, { orEqual }: { readonly orEqual: boolean }): number {
    let low = 0;
    for (let high = this.#overlay.length; low < high;) {
      const middle = (low + high) >>> 1;
      const order = compareKeys(this.#overlay[middle]!.key, key);
      if (order < 0 || (orEqual && order === 0)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** See {@link PinnedStorage.retainedBytes}. */
  retainedBytes(nowMs: number): number {
    const timesMs = Array.from(this.positions.values(), ({ timeMs }) => timeMs);
    return this.#storage.retainedBytes(Math.max(...timesMs), nowMs);
  }

  get isOutdated(): boolean {
    return this.#storage.isOutdated();
  }

  close(): void {
    this.#isClosed = true;
    // Closing the storage's pin resumes compaction, which must see the released expiry horizons.
    for (const unpin of this.#unpins) unpin();
    this.#storage.close();
  }
}

/** The present keys among the overrides, as far as one page can need them. */
const partOf = (overrides: readonly Override[], { keysMax, withExpiry }: PageShape): Part => {
  const entries: ScanEntry[] = [];
  for (const { key, stored } of overrides) {
    if (stored === undefined) continue;
    if (entries.length === Math.min(keysMax, LIMITS.scanLimitMax)) return { entries, resume: entries.at(-1)!.key };
    const { value, term, index, expiresAtMs } = stored;
    entries.push(
      withExpiry ? { key, value, version: { term, index }, expiresAtMs } : { key, value, version: { term, index } },
    );
  }
  return { entries, resume: undefined };
};
