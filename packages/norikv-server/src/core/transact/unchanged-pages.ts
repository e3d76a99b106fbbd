import type { GroupId } from '../../domain/cluster/groups.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import type { ChangeWitness } from '../../ports/views.js';
import { coveredRange, isInRange } from '../scan/covered-range.js';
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
 * arrived: the replicas had nothing from later on then, and the read has caught up with that moment. The page's own
 * cursor shows that, because it passes the last write of every key in the range.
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
  async read(
    query: ScanQuery,
    readLocally: (witness: ChangeWitness) => Promise<ScanPage | undefined>,
  ): Promise<ScanPage | undefined> {
    if (this.#changedShare > CHANGED_SHARE_MAX && ++this.#skipped % PROBE_EVERY !== 0) return undefined;
    const baseline = this.#baselines.issue('request');
    const timesMs = this.#baselines.timesAt(baseline, this.#groups);
    if (timesMs === undefined) return undefined;
    /** The first in scan order. The cursor may look beyond the page's last key. */
    let changed: Uint8Array | undefined;
    const page = await readLocally({
      seq: baseline.seq,
      timeMsOf: (group) => timesMs[group]!,
      see: (group, cursor) => {
        if (cursor.seq <= baseline.seq && cursor.expiresAtMs === 0) return;
        const key = cursor.key();
        if (changed !== undefined && compareKeys(changed, key) * (query.reverse ? -1 : 1) <= 0) return;
        if (this.#detector.causeOf(group, () => key, cursor, baseline, timesMs) !== undefined) changed = key;
      },
    });
    if (page === undefined) return undefined;
    const hasChanged =
      this.#baselines.timesAt(baseline, this.#groups) === undefined ||
      (changed !== undefined && isInRange(changed, coveredRange(query, page.nextToken)));
    this.#changedShare += (Number(hasChanged) - this.#changedShare) / PROBE_EVERY;
    return hasChanged ? undefined : page;
  }
}
