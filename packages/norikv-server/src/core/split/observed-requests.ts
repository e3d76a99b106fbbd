// The requests by which the automatic split is judged: what one member counts, and what a member knows of all.
import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { emptyMix, REQUEST_KINDS, type RequestMix, totalOf } from '../../domain/cluster/request-mix.js';
import type { NodeReport, ReportedRequests } from '../../ports/monitoring.js';

/**
 * In waits of the automatic split, which are hours. A request loses half of its weight in this time. Idle time changes
 * no share, and a quiet night does not outweigh the day before it.
 */
const HALF_LIFE_WAITS = 6;
/** Where a restart has lost counts, the later ones must cover a day, or be too many to be a night's monitoring. */
const DAY_WAITS = 24;
const REQUESTS_MIN = 100_000;
/** The counts of a process that has ended are dropped after so many half-lives. */
const HALF_LIVES_MAX = 28;

const addTo = (sum: RequestMix, mix: RequestMix, factor: number): void => {
  for (const kind of REQUEST_KINDS) sum[kind] += factor * mix[kind];
};

const weightAfter = (ageMs: number, waitMs: number): number => 2 ** (-ageMs / (HALF_LIFE_WAITS * waitMs));

export interface OwnRequestsDependencies {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly waitMs: number;
  /** Returns the requests that this member has received since the previous call. */
  readonly take: () => RequestMix;
  readonly leads: () => boolean;
  readonly hadData: boolean;
}

/** The recent requests of this member. */
export class OwnRequests {
  readonly #deps: OwnRequestsDependencies;
  #mix = emptyMix();
  #sampledMs: number;

  constructor(deps: OwnRequestsDependencies) {
    this.#deps = deps;
    this.#sampledMs = deps.clock.monotonic();
  }

  /** Call it every few seconds, and for each report. */
  sample(): ReportedRequests {
    const { clock, waitMs, take, leads, hadData } = this.#deps;
    const received = take();
    const nowMs = clock.monotonic();
    // A follower passes the others on to the leader, which counts them.
    const mix = leads() ? received : { ...emptyMix(), spreadReads: received.spreadReads };
    addTo(mix, this.#mix, weightAfter(nowMs - this.#sampledMs, waitMs));
    this.#mix = mix;
    this.#sampledMs = nowMs;
    return { ...mix, hadData };
  }
}

/** The last report of each process of each member, so that neither a new leader nor a restart hides earlier requests. */
export class ClusterRequests {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #waitMs: number;
  /** By member and incarnation. */
  readonly #reported = new Map<string, { readonly mix: RequestMix; readonly atMs: number }>();
  /** Since when the requests of each member are known. */
  readonly #knownSinceMs = new Map<MemberId, number>();
  /** The same for a member that has reported none so far. Infinite while it responds without counts, as 0.8.0 does. */
  readonly #silentSinceMs = new Map<MemberId, number>();

  constructor(clock: Pick<Clock, 'monotonic'>, waitMs: number) {
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  /** @param report undefined if the member has not responded */
  note(id: MemberId, incarnation: string, report: Pick<NodeReport, 'requests' | 'uptimeMs'> | undefined): void {
    const nowMs = this.#clock.monotonic();
    if (report?.requests === undefined) {
      const sinceMs = Math.min(nowMs, this.#silentSinceMs.get(id) ?? nowMs);
      this.#silentSinceMs.set(id, report === undefined ? sinceMs : Number.POSITIVE_INFINITY);
      return;
    }
    const { requests, uptimeMs } = report;
    this.#knownSinceMs.getOrInsert(id, requests.hadData ? nowMs - uptimeMs : Number.NEGATIVE_INFINITY);
    this.#reported.set(`${id} ${incarnation}`, { mix: requests, atMs: nowMs });
    for (const [name, { atMs }] of this.#reported) {
      if (nowMs - atMs > HALF_LIVES_MAX * HALF_LIFE_WAITS * this.#waitMs) this.#reported.delete(name);
    }
  }

  get mix(): RequestMix {
    const nowMs = this.#clock.monotonic();
    const sum = emptyMix();
    for (const { mix, atMs } of this.#reported.values()) addTo(sum, mix, weightAfter(nowMs - atMs, this.#waitMs));
    return sum;
  }

  /** Whether {@link mix} shows enough of what these members have served. */
  isRepresentative(members: readonly MemberId[]): boolean {
    const times = members.flatMap((id) => this.#knownSinceMs.get(id) ?? this.#silentSinceMs.get(id) ?? []);
    const sinceMs = Math.max(...times);
    if (sinceMs <= this.#clock.monotonic() - DAY_WAITS * this.#waitMs) return true;
    return Number.isFinite(sinceMs) && totalOf(this.mix) >= REQUESTS_MIN;
  }
}
