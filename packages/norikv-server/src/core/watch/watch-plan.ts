// Validates the query of a watch, and resolves it to Raft groups and positions.

import { LIMITS } from 'norikv-protocol';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { isAtEnd, type SplitBoundary } from '../../domain/cluster/split-boundary.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { Holder } from '../../domain/holders.js';
import type { TimedPosition } from '../../domain/kv/timed-position.js';
import { asNodeError } from '../../domain/node-error.js';
import { KeyRanges, keyBytes } from '../../domain/watch/key-ranges.js';
import type { WatchQuery } from '../../ports/change-feed.js';
import type { Router } from '../requests/router.js';
import { invalid, keyProblem } from '../requests/validation.js';
import { compacted } from './change-stream.js';
import { type Cursor, decodeCursor, hashOfRanges } from './cursor.js';

export interface WatchPlan {
  readonly ranges: KeyRanges;
  /** Whether an expiry keeps its own kind. Otherwise it is a plain delete. */
  readonly marksExpiries: boolean;
  readonly rangesHash: number;
  /** Whether the watch merges the parts of transactions. */
  readonly parts: boolean;
  /** Whether it delivers transactions whole. */
  readonly whole: boolean;
  /** Ascending. With `parts`, all groups, because any may be the home of a transaction. */
  readonly groups: readonly GroupId[];
  /** The groups that can have a watched key. Ascending. */
  readonly keyGroups: readonly GroupId[];
  /** Whether the watch must deliver an initial state, or the rest of one. */
  readonly initial: boolean;
  readonly progressIntervalMs: number;
  readonly holder?: Holder;
}

/** Where a watch continues. On a node with one group, there may be too many positions. */
export interface WatchOrigin extends Pick<Cursor, 'starts' | 'mayBeTorn' | 'load'> {
  /** Undefined for a group that the watch has not followed so far. */
  readonly positions: readonly (TimedPosition | undefined)[];
}

const validate = ({ keys, prefixes, progressIntervalMs }: WatchQuery): void => {
  const { watchRangesMax, keyBytesMax, watchProgressMsMin: min, watchProgressMsMax: max } = LIMITS;
  const count = keys.length + prefixes.length;
  if (count === 0) throw invalid('A watch needs a key or a prefix. The empty prefix matches all keys.');
  if (count > watchRangesMax)
    throw invalid(`The watch has ${count} keys and prefixes; the limit is ${watchRangesMax}.`);
  for (const key of keys) {
    const problem = keyProblem(key);
    if (problem !== undefined) throw problem;
  }
  const long = prefixes.find(({ length }) => length > keyBytesMax);
  if (long !== undefined) throw invalid(`The prefix has ${long.length} bytes; the limit is ${keyBytesMax}.`);
  if (progressIntervalMs !== 0 && !(progressIntervalMs >= min && progressIntervalMs <= max)) {
    throw invalid(`The progress interval is ${progressIntervalMs} ms; it must be from ${min} to ${max}.`);
  }
};

/** Plans the watches of one cluster. */
export class WatchPlanner {
  readonly #router: Router;
  readonly #clusterId: Uint8Array;
  readonly #allGroups: readonly GroupId[];
  readonly #boundary: SplitBoundary | undefined;

  constructor(router: Router, clusterId: Uint8Array, boundary: SplitBoundary | undefined) {
    this.#boundary = boundary;
    this.#router = router;
    this.#clusterId = clusterId;
    this.#allGroups = Array.from({ length: router.groupCount }, (_, groupIndex) => groupIdAt(groupIndex));
  }

  /**
   * @returns the plan, and its origin unless it starts afresh
   * @throws NodeError `INVALID_ARGUMENT`, `COMPACTED`
   */
  plan(query: WatchQuery): { readonly plan: WatchPlan; readonly origin: WatchOrigin | undefined } {
    validate(query);
    const ranges = new KeyRanges(query.keys.map(keyText), query.prefixes.map(keyText));
    const cursor = query.cursor === '' ? undefined : decodeCursor(query.cursor);
    const groups = this.#groupsOf(ranges);
    const parts = groups.length > 1 && query.partial !== true;
    const plan: WatchPlan = {
      ranges,
      marksExpiries: query.expiries === true,
      rangesHash: hashOfRanges(ranges),
      parts,
      whole: parts || groups.length === 1,
      groups: parts ? this.#allGroups : groups,
      keyGroups: groups,
      initial: cursor === undefined ? query.initial : cursor.load !== undefined,
      progressIntervalMs: query.progressIntervalMs || LIMITS.watchProgressMsDefault,
      holder: query.holder,
    };
    return { plan, origin: cursor && this.#originOf(cursor, plan) };
  }

  /** Undefined: the cursor is that of an initial state which must start over. */
  #originOf(cursor: Cursor, plan: WatchPlan): WatchOrigin | undefined {
    const { load } = cursor;
    const starts = plan.parts ? cursor.starts : undefined;
    // A cursor with one position is from before a split, after which every decision has its copies.
    const mayBeTorn = plan.parts && (starts === undefined ? cursor.positions.length > 1 : cursor.mayBeTorn);
    if (load === undefined) return { positions: this.#positionsOf(cursor, plan), starts, mayBeTorn };
    if (
      cursor.rangesHash === plan.rangesHash &&
      load.finished > plan.ranges.keys.length + plan.ranges.prefixes.length
    ) {
      throw invalid('The cursor is beyond the last key or prefix. Pass it exactly as a watch returned it.');
    }
    try {
      const positions = this.#positionsOf(cursor, plan);
      return positions.length === plan.groups.length ? { positions, starts, load } : undefined;
    } catch (error) {
      if (asNodeError(error).code === 'COMPACTED') return undefined;
      throw error;
    }
  }

  #groupsOf({ keys, prefixes }: KeyRanges): readonly GroupId[] {
    const groups = new Set(keys.map((key) => this.#router.groupOf(keyBytes(key))));
    for (const prefix of prefixes) {
      const group = this.#router.groupOfPrefix(keyBytes(prefix));
      if (group === undefined) return this.#allGroups;
      groups.add(group);
    }
    return [...groups].toSorted((a, b) => a - b);
  }

  #positionsOf({ clusterId, rangesHash, positions, starts }: Cursor, plan: WatchPlan): WatchOrigin['positions'] {
    if (rangesHash !== plan.rangesHash) {
      throw invalid('The cursor belongs to other keys and prefixes. Pass those of its watch, or omit the cursor.');
    }
    if (Buffer.compare(clusterId, this.#clusterId) !== 0) throw compacted('The cursor is from another cluster.');
    const boundary = this.#boundary;
    if (
      boundary !== undefined &&
      starts === undefined &&
      positions.length === 1 &&
      positions[0]!.term < boundary.start.term
    ) {
      if (!isAtEnd(boundary, positions[0]!))
        throw compacted('The cursor was not up to date when the Raft group was split.');
      const start = { ...boundary.start, timeMs: boundary.timeMs };
      return plan.groups.map(() => start);
    }
    if (this.#allGroups.length === 1 && positions.length > 1) return positions;
    // Without the merge, a watch would repeat the parts that it has delivered before their resolves.
    if (starts !== undefined && !plan.parts)
      throw compacted('The cursor is from a watch of whole transactions, so `partial` cannot use it.');
    const groups = plan.parts && starts === undefined ? plan.keyGroups : plan.groups;
    // Without a boundary, a cursor from before a split usually has too few positions. If it has as many, as for a
    // single key, it fails later, because it lies before the start of the new log.
    if (positions.length !== groups.length) throw compacted('The cursor is from other Raft groups, as before a split.');
    return groups.length === plan.groups.length
      ? positions
      : plan.groups.map((group) => positions[groups.indexOf(group)]);
  }
}
