import type { Clock } from 'nori-io';
import { canGather, gatheredLeaders, type LeaderPlacement } from '../../domain/cluster/leader-plan.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import type { LeaderGoal } from '../../domain/cluster/placement-plan.js';
import type { LoadReport } from '../../ports/load-reports.js';
import type { Logger } from '../../ports/logger.js';
import { REPORT_INTERVAL_MS } from './load-reporter.js';

/** A report counts for this long, and a new meta leader waits as long for the first ones. */
const REPORT_LIFETIME_MS = 3 * REPORT_INTERVAL_MS;
/** Leaders are gathered while the loads of all nodes add up to less. It is half of what spreads them again. */
const CALM_LOAD = 0.35;
/** How long the cluster must be calm. The time doubles, up to the maximum, whenever a gathering ends before that. */
const CALM_MS = { min: 30_000, max: 16 * 60_000 };
/** More groups than this would take too long to spread again, at nori-raft's rate of leadership transfers. */
const GROUPS_MAX = 128;
/** After a decision to spread, it takes precedence over replica moves and absent nodes for this long. */
const URGENT_MS = 10_000;

const SPREAD: LeaderGoal = { type: 'spread' };

export interface LeaderPolicyDependencies {
  readonly placement: LeaderPlacement;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly logger: Logger;
}

/** What `auto` remembers while this node leads the meta group. */
interface Tenure {
  /** Undefined while the leaders are spread. */
  gatheredAtMs: number | undefined;
  calmSinceMs?: number | undefined;
  /** Since when some live member has had no report. One that has just started has none yet. */
  silentSinceMs?: number | undefined;
  urgentUntilMs: number;
}

/**
 * Decides on the meta leader whether the leaders of the data groups are spread or gathered, from the setting
 * `leader-placement` and the nodes' reports ({@link LoadReport}).
 *
 * With `auto`:
 * - It gathers once every member has been up, healthy and reporting, under a low total load, for a while.
 * - It spreads as soon as a node is overloaded, a gathered leader is unfit, or a live member does not report.
 *
 * Invariants:
 * - The result only sets preferred leaders. A lost, late or repeated report can cost speed, but never safety.
 * - The meta state is the only record of a decision. A new meta leader continues with the placement that it finds.
 * - Older releases do not report, so `auto` keeps a mixed cluster spread, as their own planner would.
 */
export class LeaderPolicy {
  readonly #deps: LeaderPolicyDependencies;
  readonly #reports = new Map<string, { readonly report: LoadReport; readonly atMs: number }>();
  #tenure: Tenure | undefined;
  #calmMs = CALM_MS.min;
  /** The results of the passes over all groups, which change only with the epoch. */
  #layout: { readonly epoch: number; readonly canGather: boolean; readonly leaders: readonly string[] } | undefined;

  constructor(deps: LeaderPolicyDependencies) {
    this.#deps = deps;
  }

  accept(report: LoadReport): void {
    this.#reports.set(report.nodeId, { report, atMs: this.#deps.clock.monotonic() });
  }

  /** This node does not lead the meta group. */
  resign(): void {
    this.#tenure = undefined;
  }

  /** Call it about twice a second while this node leads the meta group. */
  decide(state: MetaState, isUp: (nodeId: string) => boolean): LeaderGoal {
    const { placement, clock } = this.#deps;
    if (placement === 'spread') return SPREAD;
    const nowMs = clock.monotonic();
    for (const [id, { atMs }] of this.#reports) if (nowMs - atMs > REPORT_LIFETIME_MS) this.#reports.delete(id);
    const reports = Array.from(this.#reports.values(), ({ report }) => report).filter(({ nodeId }) => isUp(nodeId));
    const unfit = reports.flatMap(({ nodeId, isImpaired, lagging }) => (isImpaired ? [nodeId, ...lagging] : lagging));
    if (placement === 'gather') return { type: 'gather', avoided: unfit };

    if (this.#layout?.epoch !== state.epoch) {
      const isSmall = state.groups.length <= GROUPS_MAX;
      this.#layout = { epoch: state.epoch, canGather: isSmall && canGather(state), leaders: gatheredLeaders(state) };
    }
    const gatheredAtMs = this.#layout.leaders.length > 0 ? nowMs : undefined;
    this.#tenure ??= { gatheredAtMs, urgentUntilMs: Number.NEGATIVE_INFINITY };
    const tenure = this.#tenure;
    if (tenure.gatheredAtMs === undefined) {
      const isHealthy = reports.length === state.nodes.size && unfit.length === 0;
      this.#considerGathering(tenure, nowMs, this.#layout.canGather && isHealthy && isCalm(reports));
    } else {
      const silent = [...state.nodes.keys()].find((id) => isUp(id) && !this.#reports.has(id));
      tenure.silentSinceMs = silent === undefined ? undefined : (tenure.silentSinceMs ?? nowMs);
      const isOverdue = nowMs - (tenure.silentSinceMs ?? nowMs) > REPORT_LIFETIME_MS;
      const reason = this.#reasonToSpread(reports, isOverdue ? silent : undefined);
      if (reason !== undefined) this.#spread(tenure, nowMs, reason);
    }
    if (tenure.gatheredAtMs !== undefined) return { type: 'gather', avoided: [] };
    return nowMs < tenure.urgentUntilMs ? { type: 'spread', isUrgent: true } : SPREAD;
  }

  #considerGathering(tenure: Tenure, nowMs: number, mayGather: boolean): void {
    tenure.calmSinceMs = mayGather ? (tenure.calmSinceMs ?? nowMs) : undefined;
    if (tenure.calmSinceMs === undefined || nowMs - tenure.calmSinceMs < this.#calmMs) return;
    tenure.gatheredAtMs = nowMs;
    tenure.calmSinceMs = undefined;
    tenure.silentSinceMs = undefined;
    this.#deps.logger.info({}, 'Gathering the leaders of the Raft groups, because the load is low');
  }

  #reasonToSpread(reports: readonly LoadReport[], silent: string | undefined): string | undefined {
    const { canGather: mayStay, leaders } = this.#layout!;
    if (!mayStay) return 'too few groups share their replicas';
    if (silent !== undefined) return `node ${silent} does not report its load`;
    for (const { nodeId, isOverloaded, isImpaired, exceedsCache } of reports) {
      if (isOverloaded) return `node ${nodeId} is busy`;
      if (exceedsCache) return `the data of node ${nodeId} exceeds its memory`;
      if (isImpaired && leaders.includes(nodeId)) return `node ${nodeId} lags or has a fault`;
    }
    return undefined;
  }

  #spread(tenure: Tenure, nowMs: number, reason: string): void {
    const wasBrief = nowMs - tenure.gatheredAtMs! < CALM_MS.max;
    this.#calmMs = wasBrief ? Math.min(2 * this.#calmMs, CALM_MS.max) : CALM_MS.min;
    tenure.gatheredAtMs = undefined;
    tenure.urgentUntilMs = nowMs + URGENT_MS;
    this.#deps.logger.info({}, `Spreading the leaders of the Raft groups, because ${reason}`);
  }
}

const isCalm = (reports: readonly LoadReport[]): boolean =>
  reports.every(({ isOverloaded, exceedsCache }) => !isOverloaded && !exceedsCache) &&
  reports.reduce((sum, { load }) => sum + load, 0) < CALM_LOAD;
