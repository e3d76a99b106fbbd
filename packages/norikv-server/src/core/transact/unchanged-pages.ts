import type { GroupId } from '../../domain/cluster/groups.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import { coveredRange } from '../scan/covered-range.js';
import type { Baselines } from './baselines.js';
import type { ChangeDetector } from './change-detector.js';

/** While a larger share of recent pages has changed, only one of `PROBE_EVERY` is tried. */
const CHANGED_SHARE_MAX = 0.3;
const PROBE_EVERY = 8;

/**
 * Proves that a page of several groups shows one instant, without a call to another member (docs/rules.md, 10).
 *
 * A page reads all local replicas from one cursor, but they lag their leaders by different amounts. So it may have a
 * write and lack an earlier one of another group. That cannot happen if the page's range is the same as when the request
 * arrived: the replicas had nothing from later on then, and the read has caught up with that moment.
 */
export class UnchangedPages {
  readonly #baselines: Baselines;
  readonly #detector: ChangeDetector;
  readonly #groups: readonly GroupId[];
  #changedShare = 0;
  #skipped = 0;

  constructor(baselines: Baselines, detector: ChangeDetector, groups: readonly GroupId[]) {
    this.#baselines = baselines;
    this.#detector = detector;
    this.#groups = groups;
  }

  /** See `TransactionViews.pageIfUnchanged`. @throws NodeError */
  async read(query: ScanQuery, readLocally: () => Promise<ScanPage | undefined>): Promise<ScanPage | undefined> {
    if (this.#changedShare > CHANGED_SHARE_MAX && ++this.#skipped % PROBE_EVERY !== 0) return undefined;
    const baseline = this.#baselines.issue('request');
    const page = await readLocally();
    if (page === undefined) return undefined;
    const range = { ...coveredRange(query, page.nextToken), groups: this.#groups };
    const hasChanged = await this.#detector.hasChanged(range, baseline, query.deadlineMs);
    this.#changedShare += (Number(hasChanged) - this.#changedShare) / PROBE_EVERY;
    return hasChanged ? undefined : page;
  }
}
