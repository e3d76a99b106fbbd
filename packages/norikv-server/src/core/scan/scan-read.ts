// Reads the local groups of a page and merges them with the parts of other nodes. The page is read again if it depends
// on a key whose expiry is not committed yet (scan-expiry.ts). Each repetition commits the time of at least one more
// group, and no group needs that twice. It is also read again if it depends on a prepared transaction (scan-locks.ts).

import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ScanRange } from '../../domain/kv/read.js';
import { NodeError } from '../../domain/node-error.js';
import type { ReadIndex } from '../../domain/peer-calls/read-indexes.js';
import type { ReadConsistency } from '../../ports/kv.js';
import type { ChangeWitness } from '../../ports/views.js';
import type { Store } from '../store/store.js';
import { LocalScanReader } from './local-scan-reader.js';
import { PageBuilder, type PageShape } from './page-builder.js';
import type { ScanAdmission } from './scan-admission.js';
import { ScanExpiry } from './scan-expiry.js';
import { coverOf, ScanLocks } from './scan-locks.js';
import { EMPTY_PART, mergeInto, type Part } from './scan-merge.js';
import type { ScanSlicer } from './scan-slicer.js';

/** How long a merge may skip deleted and expired keys, or count keys, before it ends the page. */
export interface SkipBudget {
  /** A share of the time that is left until the deadline. */
  readonly share: number;
  readonly maxMs: number;
}

/** For pages of several groups: a remote part must arrive within its timeout, and other scans wait for admission. */
export const SHARED_SKIP_BUDGET: SkipBudget = { share: 1 / 4, maxMs: 250 };
/** For pages of one hash tag, which are snapshots and therefore should not be split without need. */
export const SINGLE_GROUP_SKIP_BUDGET: SkipBudget = { share: 1 / 2, maxMs: 5_000 };

/** What {@link readMerged} reads. */
export interface PageRead {
  readonly store: Store;
  readonly range: ScanRange;
  readonly consistency: ReadConsistency;
  /** With `stale_ok`; 0: no bound. */
  readonly maxStalenessMs: number;
  /** Whether the page must show its one group at a single instant. Default: false. */
  readonly isInstant?: boolean;
  readonly shape: PageShape;
  readonly skipBudget: SkipBudget;
  /** On the node's monotonic clock; Infinity: none. */
  readonly deadlineMs: number;
  readonly clock: Clock;
  readonly slicer: ScanSlicer;
  /** Set if the scan has a slot. */
  readonly admission?: ScanAdmission | undefined;
  readonly witness?: ChangeWitness | undefined;
  /** The read indexes of the groups that this node reads as a follower. Default: there are none. */
  readonly followed?: readonly ReadIndex[];
}

export interface Merged extends Part {
  /** The number of keys, also if the page has no entries for them. */
  readonly count: number;
}

/** The page depends on an expiry that only the leader of a followed group can commit, or on a lock in such a group. */
export class LeaderNeeded extends Error {}

/**
 * @param groups the groups to read; the caller has passed their read barriers
 * @param gather returns what other nodes have read. It is called once the local state is captured
 * @throws NodeError, LeaderNeeded
 */
export const readMerged = async (
  groups: readonly GroupId[],
  read: PageRead,
  gather?: () => Promise<Part>,
): Promise<Merged> => {
  const { store, range, shape, skipBudget, deadlineMs, clock, slicer } = read;
  const expiry = new ScanExpiry(store, read.consistency, deadlineMs, read.followed ?? []);
  const explain = (error: unknown): never => {
    throw error instanceof NodeError && error.code === 'CORRUPTION' ? store.damage.explainAny(groups, error) : error;
  };
  const isStale = read.consistency === 'stale_ok';
  const locks = isStale && read.maxStalenessMs === 0 ? undefined : new ScanLocks(store, groups, range);
  const only = read.isInstant && !isStale ? groups[0] : undefined;
  const open = (): LocalScanReader => new LocalScanReader(groups, range, store, expiry, locks?.capture(), read.witness);
  for (;;) {
    const mustQueue = only !== undefined && store.tableOf(only)?.hasLocks === true;
    const need = mustQueue ? { group: only, keys: [], covers: coverOf(range), deadlineMs } : undefined;
    const reader = need === undefined ? open() : await store.waits.read(need, open);
    try {
      const remote = gather === undefined ? EMPTY_PART : await gather();
      const page = new PageBuilder(shape);
      slicer.allowSkipping(Math.min(skipBudget.maxMs, skipBudget.share * (deadlineMs - clock.monotonic())));
      const resume = await mergeInto(page, reader, remote, range.reverse, slicer).catch(explain);
      locks?.noteBlockingUpTo(resume);
      if (!expiry.hasDue && !locks?.isBlocked) {
        await page.readValues(reader.cursor, slicer).catch(explain);
        expiry.finish();
        return { entries: page.entries, count: page.count, resume };
      }
    } finally {
      reader.cursor.close();
    }
    if (expiry.needsLeader || read.followed?.some(({ group }) => locks?.blocks(group))) throw new LeaderNeeded();
    if (locks?.isBlocked) {
      const resolved = locks.untilResolved(deadlineMs);
      await (read.admission?.whileBlocked(resolved) ?? resolved);
    }
    await expiry.commitDue();
    slicer.check();
    reader.checkReplicas();
  }
};
