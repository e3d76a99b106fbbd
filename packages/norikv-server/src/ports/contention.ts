// Reports on the keys that many transactions compete for.
import type { GroupId } from '../domain/cluster/groups.js';

/** The longest queue for a key of one group. It has no key, so any user may see it. */
export interface Contention {
  readonly group: GroupId;
  readonly waiters: number;
  /** How long the oldest waiter has waited. */
  readonly waitMs: number;
}

export interface ContendedKey extends Contention {
  readonly key: Uint8Array;
}

export interface ContentionReport {
  /** The longest queue first. */
  readonly keys: readonly ContendedKey[];
  /** The connected members that did not respond. */
  readonly missing: readonly string[];
}

/** Asks all members. Only an admin may call it. */
export type ContentionSurvey = () => Promise<ContentionReport>;
