// The whole cluster, for who watches it through one node. The other nodes are asked for what is new, once a second, and only while somebody watches.
import type { Clock } from 'nori-io';
import { toHex } from '../../domain/codec/hex.js';
import type {
  ClusterGroup,
  ClusterNode,
  ClusterReport,
  ClusterWatch,
  Incident,
  NodeReport,
} from '../../ports/insight.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import { groupsOf } from './cluster-groups.js';
import { mergeProblems } from './problems.js';

const ASK_EVERY_MS = 900;
const ANSWER_MS = 2000;
/** Who has not answered for so long is shown without what it said last. */
const SILENT_MS = 5000;
const KEPT_MS = 3_600_000;

/** What it needs of its node. */
export interface WatchedNode {
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly nodeId: string;
  /** What this node tells of itself that is newer than this time on its clock. */
  readonly report: (sinceMs: number) => NodeReport;
  readonly view: () => ClusterSnapshot;
  readonly groupOfShard: () => Readonly<Uint16Array>;
  /** Undefined: it is alone. */
  readonly calls: () => PeerCalls | undefined;
}

/** Clocks that are less apart than this are taken for the same: answers take their time. */
const APART_MS = 1000;

/** Times of a node whose clock is another one, as this node would have them. */
const onOwnClock = (report: NodeReport, nowMs: number): NodeReport => {
  const byMs = nowMs - report.atMs;
  if (!(Math.abs(byMs) > APART_MS)) return report;
  return {
    ...report,
    problems: report.problems.map((problem) => ({ ...problem, sinceMs: problem.sinceMs + byMs })),
    latest: report.latest && { ...report.latest, atMs: report.latest.atMs + byMs },
    history: report.history.map(([atMs, ...values]) => [atMs! + byMs, ...values]),
    incidents: report.incidents.map((incident) => {
      return { ...incident, atMs: incident.atMs + byMs, lastMs: incident.lastMs + byMs };
    }),
  };
};

/** What is known of a node; positions count what was learned. */
interface Known {
  report: NodeReport;
  answeredMs: number;
  /** The latest that it told of, on its own clock. */
  toldMs: number;
  history: { readonly position: number; readonly row: readonly number[] }[];
  readonly incidents: Map<number, { readonly position: number; readonly incident: Incident }>;
}

const newlyKnown = (report: NodeReport): Known => ({
  report,
  answeredMs: 0,
  toldMs: 0,
  history: [],
  incidents: new Map(),
});

/** The answer to a question of another node. */
export const encodeReport = (report: NodeReport): Uint8Array => new TextEncoder().encode(JSON.stringify(report));

const decoder = new TextDecoder();

export class ClusterWatcher implements ClusterWatch {
  readonly #node: WatchedNode;
  readonly #known = new Map<string, Known>();
  #position = 0;
  #askedMs = Number.NEGATIVE_INFINITY;
  #groups: { readonly revision: number; readonly groups: readonly ClusterGroup[] } | undefined;

  constructor(node: WatchedNode) {
    this.#node = node;
  }

  since(from: number): { readonly next: number; readonly report: ClusterReport } {
    const { clock, nodeId, view } = this.#node;
    const nowMs = clock.monotonic();
    const cluster = view();
    this.#learn(nodeId, this.#node.report(this.#toldMs(nodeId)), nowMs);
    if (nowMs - this.#askedMs >= ASK_EVERY_MS) {
      this.#askedMs = nowMs;
      this.#ask(cluster);
    }
    const nodes = cluster.nodes.map(
      (node): ClusterNode => ({ ...node, report: this.#reportOf(node.nodeId, from, nowMs) }),
    );
    const report = {
      atMs: clock.now(),
      nodeId,
      clusterId: toHex(cluster.clusterId),
      epoch: cluster.epoch,
      replicationFactor: cluster.replicationFactor,
      nodes,
      groups: this.groupsOf(cluster),
      problems: mergeProblems(new Map(nodes.map((node) => [node.nodeId, node.report?.problems ?? []]))),
    };
    return { next: this.#position, report };
  }

  /** The groups of a view, computed once for each revision. */
  groupsOf(cluster: ClusterSnapshot): readonly ClusterGroup[] {
    if (this.#groups?.revision !== cluster.revision) {
      this.#groups = { revision: cluster.revision, groups: groupsOf(cluster, this.#node.groupOfShard()) };
    }
    return this.#groups.groups;
  }

  #toldMs(nodeId: string): number {
    return this.#known.get(nodeId)?.toldMs ?? 0;
  }

  #ask({ nodes }: ClusterSnapshot): void {
    const { clock, calls, nodeId: own } = this.#node;
    const peers = calls();
    const reachable = new Set(peers?.reachable());
    for (const nodeId of this.#known.keys())
      if (!nodes.some((node) => node.nodeId === nodeId)) this.#known.delete(nodeId);
    for (const { nodeId } of nodes) {
      if (peers === undefined || nodeId === own || !reachable.has(nodeId)) continue;
      const body = new TextEncoder().encode(JSON.stringify({ sinceMs: this.#toldMs(nodeId) }));
      peers.call(nodeId, PEER_METHOD.report, body, ANSWER_MS).then(
        (answer) => this.#learn(nodeId, JSON.parse(decoder.decode(answer)) as NodeReport, clock.monotonic()),
        // It is shown as silent after a while. Nodes of an older version do not know the question.
        () => {},
      );
    }
  }

  #learn(nodeId: string, report: NodeReport, nowMs: number): void {
    const position = ++this.#position;
    const known = this.#known.get(nodeId) ?? newlyKnown(report);
    this.#known.set(nodeId, known);
    // It was started again: its incidents are counted anew.
    if (report.uptimeMs < known.report.uptimeMs) known.incidents.clear();
    known.report = report;
    // While it was silent nobody was told of it: all is new.
    if (nowMs - known.answeredMs > SILENT_MS) {
      known.history = known.history.map(({ row }) => ({ position, row }));
      for (const [id, { incident }] of known.incidents) known.incidents.set(id, { position, incident });
    }
    known.answeredMs = nowMs;
    for (const row of report.history) {
      known.toldMs = Math.max(known.toldMs, row[0]!);
      known.history.push({ position, row });
    }
    for (const incident of report.incidents) {
      known.toldMs = Math.max(known.toldMs, incident.lastMs);
      known.incidents.set(incident.id, { position, incident });
    }
    const oldestMs = known.toldMs - KEPT_MS;
    while (known.history.length > 0 && known.history[0]!.row[0]! < oldestMs) known.history.shift();
    for (const [id, { incident }] of known.incidents) if (incident.lastMs < oldestMs) known.incidents.delete(id);
  }

  #reportOf(nodeId: string, from: number, nowMs: number): NodeReport | undefined {
    const known = this.#known.get(nodeId);
    if (known === undefined || nowMs - known.answeredMs > SILENT_MS) return undefined;
    const report = {
      ...known.report,
      history: known.history.flatMap(({ position, row }) => (position > from ? [row] : [])),
      incidents: [...known.incidents.values()].flatMap(({ position, incident }) => (position > from ? [incident] : [])),
    };
    return onOwnClock(report, this.#node.clock.now() - (nowMs - known.answeredMs));
  }
}
