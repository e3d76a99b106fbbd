// Decides which prepared transactions a page of a scan must wait for (docs/rules.md, 18).

import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { ScanRange } from '../../domain/kv/read.js';
import { LEADER_WAIT_MS } from '../../domain/timing.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { Store } from '../store/store.js';

/** A scan waits for a lock as long as it would wait for a leader. */
const WAIT_MS_MAX = LEADER_WAIT_MS;
/** A remote part that takes longer than this is probably waiting for a lock. */
const LATE_PART_MS = 50;

/** By `keyText`. */
export type LockedKeys = ReadonlyMap<string, { readonly group: GroupId; readonly part: PreparedPart }>;

/** Tests whether a `keyText` is in the range. Such texts sort as their keys do. */
export const coverOf = ({ lower, lowerExclusive, upper, upperExclusive }: ScanRange): ((key: string) => boolean) => {
  const from = lower && keyText(lower);
  const to = upper && keyText(upper);
  return (key) =>
    (from === undefined || (lowerExclusive ? key > from : key >= from)) &&
    (to === undefined || (upperExclusive ? key < to : key <= to));
};

/**
 * After how long to assume that the members which read these groups are waiting for a lock in the range. The local
 * replicas show most such locks, but may be behind or absent. Undefined: nothing suggests one.
 */
export const blockedAfterMs = (store: Store, groups: Iterable<GroupId>, range: ScanRange): number | undefined => {
  let afterMs: number | undefined;
  for (const group of groups) {
    const table = store.tableOf(group);
    if (table?.isEmpty) continue;
    if (table?.hasLocks && table.locks.keys().some(coverOf(range))) return 0;
    afterMs = LATE_PART_MS;
  }
  return afterMs;
};

/**
 * The locks that one page meets. A transaction that was prepared before the page's read barrier may have been
 * acknowledged before the call, so the page waits for it if it has a key in the part of the range that the page covers.
 * That key need not exist yet. A later transaction commits after the call began, so the page may show the keys as they
 * were before it. The wait therefore ends, however many transactions follow.
 */
export class ScanLocks {
  readonly #store: Store;
  readonly #groups: readonly GroupId[];
  readonly #range: ScanRange;
  /** The lockers at the first capture, by name, because a snapshot replaces their objects. */
  #early: ReadonlySet<string> | undefined;
  #locked: LockedKeys | undefined;
  /** The group of each key that the page waits for. */
  readonly #blocking = new Map<string, GroupId>();

  constructor(store: Store, groups: readonly GroupId[], range: ScanRange) {
    this.#store = store;
    this.#groups = groups;
    this.#range = range;
  }

  /** Returns the locked keys of the range, if there are any. Call it together with the opening of the cursor. */
  capture(): LockedKeys | undefined {
    let locked: Map<string, { group: GroupId; part: PreparedPart }> | undefined;
    let prepared: string[] | undefined;
    for (const group of this.#groups) {
      const table = this.#store.tableOf(group);
      if (table?.hasLocks !== true) continue;
      // All parts count, because a shared lock becomes exclusive when the page commits the expiry of its key.
      prepared ??= [];
      for (const { index } of table.parts.values()) prepared.push(`${group} ${index}`);
      const covers = coverOf(this.#range);
      for (const [key, part] of table.locks) if (covers(key)) locked = (locked ?? new Map()).set(key, { group, part });
    }
    this.#early ??= new Set(prepared);
    this.#locked = locked;
    return locked;
  }

  /** @param resume the last key that the page covers. Undefined: it reaches the end of the range */
  noteBlockingUpTo(resume: Uint8Array | undefined): void {
    if (this.#locked === undefined) return;
    const last = resume && keyText(resume);
    for (const [key, { group, part }] of this.#locked) {
      const isCovered = last === undefined || (this.#range.reverse ? key >= last : key <= last);
      if (isCovered && this.#early!.has(`${group} ${part.index}`)) this.#blocking.set(key, group);
    }
  }

  /** Whether what was read must be discarded and read again after {@link ScanLocks.untilResolved}. */
  get isBlocked(): boolean {
    return this.#blocking.size > 0;
  }

  blocks(group: GroupId): boolean {
    return [...this.#blocking.values()].includes(group);
  }

  /** @throws NodeError */
  async untilResolved(deadlineMs: number): Promise<void> {
    const blocking = [...this.#blocking];
    this.#blocking.clear();
    const limits = { deadlineMs, waitMsMax: WAIT_MS_MAX };
    await Promise.all(blocking.map(([key, group]) => this.#store.waits.read({ group, keys: [key], ...limits }, noop)));
  }
}

const noop = (): void => {};
