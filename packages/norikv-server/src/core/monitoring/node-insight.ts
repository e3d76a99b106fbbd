import type { VizEvent } from 'nori-observe';
import type { NodeReport } from '../../ports/insight.js';
import type { ClusterSnapshot, NodeStatus } from '../../ports/kv.js';
import type { Counts } from './counts.js';
import { Diagnosis } from './diagnosis.js';
import { Chronicle } from './event-history.js';
import type { Facts } from './facts.js';
import { Recorder } from './recorder.js';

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

/**
 * The monitoring state of one node: health problems, an hour of metric samples, and an hour of events. The node feeds
 * it a sample about every two seconds and every event as it occurs. Everything is kept in memory only.
 */
export class NodeInsight {
  readonly #diagnosis = new Diagnosis();
  readonly #recorder = new Recorder();
  readonly #chronicle = new Chronicle();
  #last: Facts | undefined;
  #hotShards: HotShards = [];

  look(facts: Facts, counts: Counts): void {
    this.#diagnosis.look(facts);
    this.#chronicle.follow(this.#diagnosis.problems, facts.atMs);
    this.#recorder.look(counts);
    const last = this.#last;
    if (last !== undefined && facts.monotonicMs > last.monotonicMs) {
      this.#hotShards = hottest(
        facts.measures.writes,
        last.measures.writes,
        (facts.monotonicMs - last.monotonicMs) / 1000,
      );
    }
    this.#last = facts;
  }

  note(event: VizEvent): void {
    this.#chronicle.note(event);
  }

  get problems(): NodeStatus['problems'] {
    return this.#diagnosis.problems;
  }

  /**
   * @param atMs the current time
   * @param sinceMs older samples and events are omitted
   */
  report(status: NodeStatus, { nodes }: Pick<ClusterSnapshot, 'nodes'>, atMs: number, sinceMs: number): NodeReport {
    const { nodeId, uptimeMs, ready, reasons, problems, storage, log } = status;
    return {
      ...{ atMs, uptimeMs, ready, reasons, problems, storage, log },
      sees: Object.fromEntries(nodes.flatMap((node) => (node.nodeId === nodeId ? [] : [[node.nodeId, node.state]]))),
      hotShards: this.#hotShards,
      latest: this.#recorder.latest,
      history: this.#recorder.history(sinceMs),
      incidents: this.#chronicle.since(sinceMs),
    };
  }
}
