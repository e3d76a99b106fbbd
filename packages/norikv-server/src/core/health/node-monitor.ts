import type { VizEvent } from 'nori-observe';
import { distinctHosts, hostOf, isMainWorker } from '../../domain/cluster/hosts.js';
import type { ClusterSnapshot, NodeStatus } from '../../ports/kv.js';
import type { NodeReport, Problem } from '../../ports/monitoring.js';
import { SampleHistory, type Totals } from '../monitoring/sample-history.js';
import type { HealthInput } from './health-input.js';
import { EventHistory } from './reports/event-history.js';
import { hostMembers } from './reports/host-status.js';
import type { ClusterFacts } from './state/cluster-facts.js';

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

const hostsOf = ({ nodes }: ClusterFacts): string[] => distinctHosts(nodes.map(({ nodeId }) => nodeId));

const settingsOf = ({ nodes, factor, leaderZones }: ClusterFacts): string[] => [
  ...nodes.flatMap(({ nodeId, leaving }) =>
    leaving && isMainWorker(nodeId) ? `Node ${nodeId} is being decommissioned.` : [],
  ),
  `The replication factor is now ${factor}.`,
  `The leader zones were set to ${leaderZones.join(', ') || 'none'}.`,
];

/**
 * The history of one node: an hour of metric samples, events and problems. The node feeds it a sample every one or two
 * seconds and every event as it occurs. Everything is kept in memory only.
 */
export class NodeMonitor {
  readonly #samples = new SampleHistory();
  readonly #events = new EventHistory();
  #last: HealthInput | undefined;
  #lastFacts: ClusterFacts | undefined;
  #hotShards: HotShards = [];

  sample(input: HealthInput, counts: Totals, facts: ClusterFacts, problems: readonly Problem[]): void {
    this.#events.recordProblems(problems, input.atMs);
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
    if (this.#lastFacts?.factor) {
      const before = settingsOf(this.#lastFacts);
      for (const setting of settingsOf(facts))
        if (!before.includes(setting)) this.#events.recordChange(setting, input.atMs);
      const members = hostsOf(facts);
      for (const host of hostsOf(this.#lastFacts))
        if (!members.includes(host)) this.#events.recordChange(`Node ${host} was removed.`, input.atMs);
    }
    this.#last = input;
    this.#lastFacts = facts;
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

  /**
   * @param atMs the current time
   * @param sinceMs older samples and events are omitted
   */
  report(status: NodeStatus, { nodes }: Pick<ClusterSnapshot, 'nodes'>, atMs: number, sinceMs: number): NodeReport {
    const { nodeId, facts, reasons, problems, storage, log } = status;
    const others = hostMembers(nodes).filter((node) => node.nodeId !== hostOf(nodeId));
    return {
      ...facts,
      encryption: status.encryption,
      atMs,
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
