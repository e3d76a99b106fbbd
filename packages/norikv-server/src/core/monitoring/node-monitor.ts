import type { VizEvent } from 'nori-observe';
import { distinctHosts, hostOf, isMainWorker } from '../../domain/cluster/hosts.js';
import type { ClusterSnapshot, NodeStatus } from '../../ports/kv.js';
import type { NodeReport } from '../../ports/monitoring.js';
import { ConditionEvaluator } from './condition-evaluator.js';
import { EventHistory } from './event-history.js';
import type { HealthInput } from './health-input.js';
import { awayHosts, hostMembers } from './host-status.js';
import { stillHolding } from './outdated-reports.js';
import type { Totals } from './sample-history.js';
import { SampleHistory } from './sample-history.js';

const HOT_SHARDS_MAX = 5;

type HotShards = NodeReport['hotShards'];

/** The most written shards between two readings, with their writes per second. */
const hottest = (now: Readonly<Float64Array>, before: Readonly<Float64Array>, seconds: number): HotShards => {
  const rates: [number, number][] = [];
  for (let shard = 0; shard < now.length; shard++) {
    const writes = now[shard]! - before[shard]!;
    if (writes > 0) rates.push([shard, Math.round(writes / seconds)]);
  }
  return rates.sort(([, a], [, b]) => b - a).slice(0, HOT_SHARDS_MAX);
};

const hostsOf = ({ nodes }: HealthInput): string[] => distinctHosts(nodes.map(({ nodeId }) => nodeId));

const settingsOf = ({ nodes, replication, leadership }: HealthInput): string[] => [
  ...nodes.flatMap(({ nodeId, leaving }) =>
    leaving && isMainWorker(nodeId) ? `Node ${nodeId} is being decommissioned.` : [],
  ),
  `The replication factor is now ${replication.factor}.`,
  `The leader zones were set to ${leadership!.zones.join(', ') || 'none'}.`,
];

/**
 * The monitoring state of one node: health problems, an hour of metric samples, and an hour of events. The node feeds
 * it a sample every one or two seconds and every event as it occurs. Everything is kept in memory only.
 */
export class NodeMonitor {
  readonly #evaluator = new ConditionEvaluator();
  readonly #samples = new SampleHistory();
  readonly #events = new EventHistory();
  #last: HealthInput | undefined;
  #hotShards: HotShards = [];

  sample(input: HealthInput, counts: Totals): void {
    this.#evaluator.sample(input);
    this.#events.recordProblems(this.#evaluator.problems, input.atMs);
    this.#samples.sample(counts);
    const last = this.#last;
    if (last !== undefined && input.monotonicMs > last.monotonicMs) {
      this.#hotShards = hottest(
        input.measures.writes,
        last.measures.writes,
        (input.monotonicMs - last.monotonicMs) / 1000,
      );
    }
    // A new cluster has no settings until its first meta entry is applied, and getting them is no change.
    if (last?.leadership !== undefined && last.replication.factor > 0 && input.leadership !== undefined) {
      const before = settingsOf(last);
      for (const setting of settingsOf(input))
        if (!before.includes(setting)) this.#events.recordChange(setting, input.atMs);
      const members = hostsOf(input);
      for (const host of hostsOf(last))
        if (!members.includes(host)) this.#events.recordChange(`Node ${host} was removed.`, input.atMs);
    }
    this.#last = input;
  }

  /** The history of the layout before a split is gone, so the next one begins with the reason. */
  recordSplit(groupCount: number, atMs: number): void {
    this.#events.recordChange(`The Raft group was split into ${groupCount}, for which the nodes restarted.`, atMs);
  }

  record(event: VizEvent): void {
    // A decommissioned node just exits, which gossip takes for a crash.
    const isOfFailure = event.type === 'swim.suspect' || event.type === 'swim.confirm';
    if (isOfFailure && this.#last?.nodes.every(({ nodeId, leaving }) => nodeId !== event.memberId || leaving)) return;
    this.#events.record(event);
  }

  /** The highest p99 latency of any kind of operation in the latest sample; 0 if there were none. */
  get clientP99Ms(): number {
    const { getP99Ms = 0, putP99Ms = 0, scanP99Ms = 0 } = this.#samples.latest ?? {};
    return Math.max(getP99Ms, putP99Ms, scanP99Ms);
  }

  /** @param nodes the current states, which are newer than those of the last sample */
  problems(nodes: ClusterSnapshot['nodes']): NodeStatus['problems'] {
    return stillHolding(this.#evaluator.problems, awayHosts(nodes));
  }

  /**
   * @param atMs the current time
   * @param sinceMs older samples and events are omitted
   */
  report(status: NodeStatus, { nodes }: Pick<ClusterSnapshot, 'nodes'>, atMs: number, sinceMs: number): NodeReport {
    const { nodeId, uptimeMs, ready, reasons, problems, storage, log } = status;
    const others = hostMembers(nodes).filter((node) => node.nodeId !== hostOf(nodeId));
    return {
      atMs,
      uptimeMs,
      ready,
      reasons,
      problems,
      storage,
      log,
      sees: Object.fromEntries(others.map((node) => [node.nodeId, node.state])),
      hotShards: this.#hotShards,
      latest: this.#samples.latest,
      history: this.#samples.history(sinceMs),
      incidents: this.#events.since(sinceMs),
    };
  }
}
