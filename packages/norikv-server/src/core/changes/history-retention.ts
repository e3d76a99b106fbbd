import type { Clock } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import type { GroupId } from '../../domain/cluster/groups.js';
import { timestampOf } from '../../domain/kv/timed-position.js';
import type { EffectStorage } from '../../ports/effect-storage.js';
import type { LogHistory } from '../../ports/log-history.js';

/** Each trim leaves a range tombstone per group, which slows reads slightly until compaction has passed. */
const TRIM_INTERVAL_MS = 60_000;
const MEASURE_INTERVAL_MS = 10_000;
/** Raft's own entries have no time, so the search for the oldest time may have to pass a few. */
const PROBE_ENTRIES_MAX = 16;
const PROBE_BYTES_MAX = 4096;

/** What the retention needs of the store. */
export interface RetainedGroups {
  activeGroups(): Iterable<GroupId>;
  /** Undefined while the group's state is being replaced or deleted. */
  settledMachine(group: GroupId): { readonly index: number } | undefined;
}

export interface HistoryRetentionDependencies {
  readonly groups: RetainedGroups;
  readonly effects: EffectStorage;
  readonly logHistory: () => LogHistory;
  readonly clock: Clock;
  readonly meter: Meter;
}

/** The applied entries that a group's log retains. */
interface Retained {
  readonly group: GroupId;
  /** The index before the first. */
  readonly after: number;
  readonly count: number;
}

/**
 * Follows the start of the replicas' logs: deletes the effect records of truncated entries, and reports how far the
 * history reaches back. Records therefore last as long as their entries, pinned ones included, plus a minute. While no
 * log is truncated, this class neither reads nor writes the disk.
 */
export class HistoryRetention {
  readonly #deps: HistoryRetentionDependencies;
  readonly #windowGauge: Gauge;
  #nextTrimMs: number;
  #nextMeasureMs = 0;
  /** Where the last measurement looked, and the time that it found there. */
  #oldest: { readonly group: GroupId; readonly after: number; readonly timeMs: number } | undefined;

  constructor(deps: HistoryRetentionDependencies) {
    this.#deps = deps;
    this.#nextTrimMs = deps.clock.monotonic() + TRIM_INTERVAL_MS;
    this.#windowGauge = deps.meter.gauge('kv_history_seconds', undefined, {
      help: 'Age of the oldest retained log entry, in the Raft group that retains the most entries.',
    });
  }

  /** Does what is due. To be called about once a second. */
  run(): void {
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs >= this.#nextTrimMs) {
      this.#nextTrimMs = nowMs + TRIM_INTERVAL_MS;
      this.#trim();
    }
    if (nowMs >= this.#nextMeasureMs) {
      this.#nextMeasureMs = nowMs + MEASURE_INTERVAL_MS;
      // The log reports its own failures, and the gauge keeps its value.
      this.#measure().catch(() => {});
    }
  }

  #trim(): void {
    const { effects } = this.#deps;
    const floors = new Map<GroupId, number>();
    for (const group of effects.groupsWithRecords()) floors.set(group, this.#retainedBy(group)?.after ?? 0);
    // A postponed trim is tried again in the next round.
    if (!effects.trim(floors)) this.#nextTrimMs = 0;
  }

  /** All groups share one WAL and lose its oldest part together, so the busiest group shows best where it starts. */
  async #measure(): Promise<void> {
    let busiest: Retained | undefined;
    for (const group of this.#deps.groups.activeGroups()) {
      const retained = this.#retainedBy(group);
      if (retained !== undefined && retained.count > (busiest?.count ?? 0)) busiest = retained;
    }
    const oldestMs = busiest && (await this.#oldestTimeMs(busiest));
    this.#windowGauge.set(oldestMs === undefined ? 0 : Math.max(0, this.#deps.clock.now() - oldestMs) / 1000);
  }

  async #oldestTimeMs({ group, after, count }: Retained): Promise<number | undefined> {
    if (this.#oldest?.group === group && this.#oldest.after === after) return this.#oldest.timeMs;
    const last = after + Math.min(count, PROBE_ENTRIES_MAX);
    for (let next = after + 1; next <= last;) {
      const entries = await this.#deps.logHistory().read(group, next, last, PROBE_BYTES_MAX);
      if (entries === undefined) return this.#oldest?.timeMs;
      const timed = entries.find(({ data }) => data.length > 0);
      next += entries.length;
      if (timed === undefined) continue;
      this.#oldest = { group, after, timeMs: timestampOf(timed.data) };
      return this.#oldest.timeMs;
    }
    return undefined;
  }

  /** Undefined: the replica is not running, or its state is being replaced. */
  #retainedBy(group: GroupId): Retained | undefined {
    const log = this.#deps.logHistory();
    const applied = this.#deps.groups.settledMachine(group)?.index;
    if (applied === undefined || log.termAt(group, applied) === undefined) return undefined;
    // The log knows the terms from the entry before its first one on.
    let low = 0;
    for (let high = applied; low < high;) {
      const middle = Math.floor((low + high) / 2);
      if (log.termAt(group, middle) === undefined) low = middle + 1;
      else high = middle;
    }
    return { group, after: low, count: applied - low };
  }
}
