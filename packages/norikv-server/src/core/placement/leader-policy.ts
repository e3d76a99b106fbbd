import type { Clock } from 'nori-io';
import { addCount } from '../../domain/cluster/balance.js';
import { hostOf, workerNumberOf } from '../../domain/cluster/hosts.js';
import { canGather, gatheredHosts, type LeaderPlacement } from '../../domain/cluster/leader-plan.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import type { LeaderGoal } from '../../domain/cluster/placement-plan.js';
import type { LoadReport } from '../../ports/load-reports.js';
import type { Logger } from '../../ports/logger.js';
import { LeaderStandings } from './leader-standings.js';
import { REPORT_INTERVAL_MS } from './load-reporter.js';

/** A report counts for this long, and a new meta leader waits as long for the first ones. */
const REPORT_LIFETIME_MS = 3 * REPORT_INTERVAL_MS;
/** Leaders are gathered if that would give each event loop less load. It is half of what spreads them again. */
const CALM_LOAD = 0.35;
/** How long the cluster must be calm. The time doubles, up to the maximum, whenever a gathering ends before that. */
const CALM_MS = { min: 30_000, max: 16 * 60_000 };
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
  /** Undefined while the leaders are spread even if the layout would let them gather. */
  gatheredAtMs: number | undefined;
  calmSinceMs?: number | undefined;
  /** Since when some live member has had no report. One that has just started has none yet. */
  silentSinceMs?: number | undefined;
  urgentUntilMs: number;
}

interface Sample {
  readonly nowMs: number;
  readonly reports: readonly LoadReport[];
  /** The members that lag or have a fault now. */
  readonly unfit: readonly string[];
  /** The members that must give up their groups. */
  readonly failed: readonly string[];
}

/**
 * Decides on the meta leader whether the leaders of the data groups are spread or gathered, from the setting
 * `leader-placement` and the nodes' reports ({@link LoadReport}).
 *
 * Spreading leaders evenly is the usual answer, but it is not always the faster one. With all leaders *gathered* on one
 * node, all writes share frames and fsyncs, and scans and transactions need no calls between leaders. That node alone
 * then serves the reads, however. For example, three nodes start gathered on n1. When gets saturate n1 while n2 is
 * idle, the leaders are spread.
 *
 * With `auto`:
 * - A new cluster starts gathered (`initialGathering`).
 * - It spreads as soon as gets overload a node while another has CPU time to spare, a node's tables exceed its page
 *   cache, or a live member does not report.
 * - It gathers again once every member has been up, healthy and reporting, under a low load, for a while.
 * - The Raft log moves leaderships off a node with a fault by itself. Once {@link LeaderStandings} counts that
 *   node as failed, they gather on another host.
 *
 * Invariants:
 * - The result only sets preferred leaders. A lost, late or repeated report can cost speed, but never safety.
 * - The meta state is the only record of a decision. A new meta leader continues with the placement that it finds.
 * - A node whose own planner would spread the leaders, by its release or its setting, does not report. So `auto` keeps
 *   such a cluster spread, whichever node leads the meta group. With leader zones every node reports, because those
 *   need its fitness.
 */
export class LeaderPolicy {
  readonly #deps: LeaderPolicyDependencies;
  readonly #reports = new Map<string, { readonly report: LoadReport; readonly atMs: number }>();
  readonly #standings = new LeaderStandings();
  #tenure: Tenure | undefined;
  #calmMs = CALM_MS.min;
  /** The results of the passes over all groups, which change only with the epoch. */
  #layout: { readonly epoch: number; readonly canGather: boolean; readonly hosts: readonly string[] } | undefined;

  constructor(deps: LeaderPolicyDependencies) {
    this.#deps = deps;
  }

  accept(report: LoadReport): void {
    this.#reports.set(report.nodeId, { report, atMs: this.#deps.clock.monotonic() });
  }

  /** Call it about twice a second on every node. Undefined unless this node leads the meta group. */
  decide(state: MetaState, isUp: (nodeId: string) => boolean, leadsMeta: boolean): LeaderGoal | undefined {
    const nowMs = this.#deps.clock.monotonic();
    const reports = this.#currentReports(nowMs, isUp);
    const unfit = unfitOf(reports);
    const standing = this.#standings.update(state, nowMs, (id) => {
      if (!isUp(id)) return 'down';
      if (unfit.includes(id)) return 'unfit';
      return this.#reports.has(id) ? 'well' : 'unknown';
    });
    if (!leadsMeta) {
      this.#tenure = undefined;
      return undefined;
    }
    const goal = this.#place(state, isUp, { nowMs, reports, unfit, failed: standing.failed });
    return state.topology.leaderZones.length === 0 ? goal : { ...goal, standing };
  }

  #currentReports(nowMs: number, isUp: (nodeId: string) => boolean): LoadReport[] {
    for (const [id, { atMs }] of this.#reports) if (nowMs - atMs > REPORT_LIFETIME_MS) this.#reports.delete(id);
    return Array.from(this.#reports.values(), ({ report }) => report).filter(({ nodeId }) => isUp(nodeId));
  }

  #place(state: MetaState, isUp: (nodeId: string) => boolean, sample: Sample): LeaderGoal {
    const { placement } = this.#deps;
    const { nowMs, reports, unfit } = sample;
    if (placement === 'spread') return SPREAD;
    if (placement === 'gather') return { type: 'gather', avoided: unfit };

    if (this.#layout?.epoch !== state.epoch) {
      const before = this.#layout?.hosts ?? [];
      this.#layout = { epoch: state.epoch, canGather: canGather(state), hosts: gatheredHosts(state) };
      const left = unfit.map(hostOf).find((host) => before.includes(host) && !this.#layout!.hosts.includes(host));
      if (left !== undefined && this.#tenure?.gatheredAtMs !== undefined) {
        this.#deps.logger.info({}, `Moving the leaders of the Raft groups, because node ${left} lags or has a fault`);
      }
    }
    this.#tenure ??= this.#beginTenure(state, nowMs);
    const tenure = this.#tenure;
    if (tenure.gatheredAtMs === undefined) {
      const isHealthy = reports.length === state.nodes.size && unfit.length === 0;
      this.#considerGathering(tenure, nowMs, isHealthy && isCalm(reports));
    } else {
      const silent = state.nodes.keys().find((id) => isUp(id) && !this.#reports.has(id));
      tenure.silentSinceMs = silent === undefined ? undefined : (tenure.silentSinceMs ?? nowMs);
      const isOverdue = nowMs - (tenure.silentSinceMs ?? nowMs) > REPORT_LIFETIME_MS;
      const reason = isOverdue ? `node ${silent} does not report its load` : reasonToSpread(reports);
      if (reason !== undefined) this.#spread(tenure, nowMs, reason);
    }
    return this.#goal(tenure, sample);
  }

  /** Only leaders that are spread although they could be gathered show an earlier decision to spread them. */
  #beginTenure(state: MetaState, nowMs: number): Tenure {
    // Members register after the bootstrap, whose last commands may not be applied yet.
    const isNew = state.nodes.values().every(({ capabilities }) => !capabilities.isKnown);
    const wasSpread = !isNew && this.#layout!.canGather && this.#layout!.hosts.length === 0;
    const gatheredAtMs = wasSpread ? undefined : nowMs;
    return { gatheredAtMs, urgentUntilMs: Number.NEGATIVE_INFINITY };
  }

  #goal({ gatheredAtMs, urgentUntilMs }: Tenure, { nowMs, unfit, failed }: Sample): LeaderGoal {
    if (gatheredAtMs === undefined) return nowMs < urgentUntilMs ? { type: 'spread', isUrgent: true } : SPREAD;
    if (!this.#layout!.canGather) return SPREAD;
    const isAvoided = (id: string): boolean => !this.#layout!.hosts.includes(hostOf(id)) || failed.includes(id);
    return { type: 'gather', avoided: [...new Set(unfit)].filter(isAvoided) };
  }

  #considerGathering(tenure: Tenure, nowMs: number, mayGather: boolean): void {
    tenure.calmSinceMs = mayGather ? (tenure.calmSinceMs ?? nowMs) : undefined;
    if (tenure.calmSinceMs === undefined || nowMs - tenure.calmSinceMs < this.#calmMs) return;
    tenure.gatheredAtMs = nowMs;
    tenure.calmSinceMs = undefined;
    tenure.silentSinceMs = undefined;
    if (!this.#layout!.canGather) return;
    this.#deps.logger.info({}, 'Gathering the leaders of the Raft groups, because one node can serve their reads');
  }

  #spread(tenure: Tenure, nowMs: number, reason: string): void {
    const wasBrief = nowMs - tenure.gatheredAtMs! < CALM_MS.max;
    tenure.gatheredAtMs = undefined;
    // The layout has spread them already.
    if (!this.#layout!.canGather && this.#layout!.hosts.length === 0) return;
    this.#calmMs = wasBrief ? Math.min(2 * this.#calmMs, CALM_MS.max) : CALM_MS.min;
    tenure.urgentUntilMs = nowMs + URGENT_MS;
    this.#deps.logger.info({}, `Spreading the leaders of the Raft groups, because ${reason}`);
  }
}

const unfitOf = (reports: readonly LoadReport[]): string[] =>
  reports.flatMap(({ nodeId, isImpaired, lagging }) => (isImpaired ? [nodeId, ...lagging] : lagging));

const reasonToSpread = (reports: readonly LoadReport[]): string | undefined => {
  for (const { nodeId, isOverloaded, exceedsCache } of reports) {
    const others = reports.filter((other) => hostOf(other.nodeId) !== hostOf(nodeId));
    if (isOverloaded && others.some(({ lacksCpu }) => !lacksCpu)) return `gets saturate node ${nodeId}`;
    if (exceedsCache && others.length > 0) return `the data of node ${nodeId} exceeds its memory`;
  }
  return undefined;
};

/** Workers with the same number hold the same groups, so gathering adds up their loads. */
const isCalm = (reports: readonly LoadReport[]): boolean => {
  if (reports.some(({ isOverloaded, exceedsCache }) => isOverloaded || exceedsCache)) return false;
  const loads = new Map<string, number>();
  for (const { nodeId, load } of reports) addCount(loads, String(workerNumberOf(nodeId)), load);
  return Math.max(...loads.values()) < CALM_LOAD;
};
