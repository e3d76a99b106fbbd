import type { Clock } from 'nori-io';
import { asHostId, hostOf, onHostOf, workerNumberOf } from '../../../domain/cluster/hosts.js';
import { toHex } from '../../../domain/codec/hex.js';
import type { ClusterSnapshot } from '../../../ports/kv.js';
import type {
  ClusterMember,
  ClusterNode,
  ClusterReport,
  ClusterWatch,
  HistoryEntry,
  NodeReport,
} from '../../../ports/monitoring.js';
import type { PeerFacts } from '../peer-facts.js';
import type { ClusterState } from '../state/assess.js';
import { underReplicated } from '../state/verdicts.js';
import { withoutConsequences } from './combined-problems.js';
import { combineReports } from './host-report.js';
import { hostMembers } from './host-status.js';
import { problemsOf } from './problem-lists.js';
import { restartObstacles, stopObstacles } from './stop-obstacles.js';

const POLL_INTERVAL_MS = 900;
/** A node's last report is hidden once it is disconnected, or has not responded for this long. */
const SILENT_MS = 5000;
const KEPT_MS = 3_600_000;

/** What the watcher needs from the local node. */
export interface WatchedNode {
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly nodeId: string;
  /** Returns the local report, with history newer than `sinceMs`. */
  readonly report: (sinceMs: number) => NodeReport;
  readonly clusterMap: () => ClusterSnapshot;
  readonly state: () => ClusterState;
  readonly peers: Pick<PeerFacts, 'request'>;
  /** The members to which the node has a connection. */
  readonly reachable: () => readonly string[];
}

/** A smaller clock offset is ignored, because it cannot be distinguished from response latency. */
const OFFSET_IGNORED_MS = 1000;

/** Shifts the timestamps of a peer's report to the local clock. */
const toLocalClock = (report: NodeReport, nowMs: number): NodeReport => {
  const byMs = nowMs - report.atMs;
  if (!(Math.abs(byMs) > OFFSET_IGNORED_MS)) return report;
  return {
    ...report,
    latest: report.latest && { ...report.latest, atMs: report.latest.atMs + byMs },
    history: report.history.map(([atMs, ...values]) => [atMs! + byMs, ...values]),
    incidents: report.incidents.map((incident) => {
      return { ...incident, atMs: incident.atMs + byMs, lastMs: incident.lastMs + byMs };
    }),
  };
};

/** The cached state of one node. `position` is the watcher's sequence number when an item arrived. */
interface NodeCache {
  report: NodeReport;
  respondedMs: number;
  /** The newest timestamp received from the node, on that node's clock. */
  newestMs: number;
  history: { readonly position: number; readonly row: readonly number[] }[];
  readonly incidents: Map<number, { readonly position: number; readonly incident: HistoryEntry }>;
}

const emptyCache = (report: NodeReport): NodeCache => ({
  report,
  respondedMs: 0,
  newestMs: 0,
  history: [],
  incidents: new Map(),
});

/**
 * Builds the cluster-wide report for the dashboard and `norikv top`.
 *
 * Each call of `since` reads the local report and, at most once per poll interval, requests each reachable peer's
 * changes since its last response. The responses are cached for later calls. There is no timer, so an unwatched cluster
 * exchanges no reports.
 *
 * Every cached history row and event carries a sequence number. A subscriber passes back the number it last received
 * and gets only newer items, so one cache serves all subscribers.
 */
export class ClusterWatcher implements ClusterWatch {
  readonly #node: WatchedNode;
  readonly #known = new Map<string, NodeCache>();
  #position = 0;
  #polledMs = Number.NEGATIVE_INFINITY;

  constructor(node: WatchedNode) {
    this.#node = node;
  }

  state(): ClusterState {
    return this.#node.state();
  }

  since(from: number): { readonly next: number; readonly report: ClusterReport } {
    const { clock, nodeId, clusterMap } = this.#node;
    const nowMs = clock.monotonic();
    const cluster = clusterMap();
    this.#store(nodeId, this.#node.report(this.#newestMs(nodeId)), nowMs);
    this.poll();
    const state = this.state();
    const { facts, counts } = state;
    const problems = withoutConsequences(problemsOf(state));
    const nodes = hostMembers(cluster.nodes).map((host): ClusterNode => {
      const id = asHostId(host.nodeId);
      const members = cluster.nodes
        .filter((member) => hostOf(member.nodeId) === id)
        .map((member) => ({
          ...member,
          leads: counts.groups.filter(({ leader, spare }) => leader === member.nodeId && spare >= 0).length,
        }));
      const { report, workers } = this.#hostReportOf(members, from, nowMs);
      const isKnown = !state.isStarting && members.some((member) => facts.reports.has(member.nodeId));
      return {
        ...host,
        ...(workers && { workers }),
        report: report && { ...report, problems: problems.filter(({ nodeIds }) => nodeIds.includes(id)) },
        stopObstacles: isKnown ? [...restartObstacles(facts, id), ...stopObstacles(facts, counts, id)] : undefined,
      };
    });
    const positions = new Map(nodes.map((host, at) => [host.nodeId, at]));
    const positionOf = (member = ''): number => positions.get(hostOf(member)) ?? -1;
    const short = new Set(underReplicated(state));
    const groups = counts.groups.map((group) => ({
      shards: group.shards,
      firstShard: group.firstShard,
      term: group.term ?? 0,
      // The map names an expected leader even for a group that cannot elect one.
      leader: group.spare < 0 ? -1 : positionOf(group.leader),
      // A node counts once while a replica moves between its workers.
      replicas: [...new Set(group.replicas.map(positionOf))],
      isUnderReplicated: short.has(group),
    }));
    const report = {
      atMs: clock.now(),
      nodeId: hostOf(nodeId),
      clusterId: toHex(cluster.clusterId),
      epoch: cluster.epoch,
      replicationFactor: cluster.replicationFactor,
      failureTolerance: counts.failureTolerance,
      isStarting: state.isStarting,
      nodes,
      groups,
      problems,
    };
    return { next: this.#position, report };
  }

  #newestMs(nodeId: string): number {
    return this.#known.get(nodeId)?.newestMs ?? 0;
  }

  poll(): void {
    const { clock, peers, clusterMap, nodeId: own } = this.#node;
    if (clock.monotonic() - this.#polledMs < POLL_INTERVAL_MS) return;
    this.#polledMs = clock.monotonic();
    const { nodes } = clusterMap();
    const reachable = new Set(this.#node.reachable());
    for (const [nodeId, known] of this.#known) {
      if (!nodes.some((node) => node.nodeId === nodeId)) this.#known.delete(nodeId);
      // The next connection may lead to a new process, which the last report does not describe.
      else if (nodeId !== own && !reachable.has(nodeId)) known.respondedMs = Number.NEGATIVE_INFINITY;
    }
    for (const { nodeId } of nodes) {
      if (nodeId === own || !reachable.has(nodeId)) continue;
      // The report of a node that does not respond is hidden after a while.
      void peers
        .request(nodeId, this.#newestMs(nodeId))
        .then((report) => report && this.#store(nodeId, report, clock.monotonic()));
    }
  }

  #store(nodeId: string, report: NodeReport, nowMs: number): void {
    const position = ++this.#position;
    const known = this.#known.get(nodeId) ?? emptyCache(report);
    this.#known.set(nodeId, known);
    // The node has restarted, so its earlier events are obsolete.
    if (report.uptimeMs < known.report.uptimeMs) known.incidents.clear();
    known.report = report;
    // Subscribers received nothing of this member while it was hidden, so resend the whole history of its node.
    if (nowMs - known.respondedMs > SILENT_MS) {
      for (const member of onHostOf(nodeId, this.#known.keys())) {
        const cache = this.#known.get(member)!;
        cache.history = cache.history.map(({ row }) => ({ position, row }));
      }
      for (const [id, { incident }] of known.incidents) known.incidents.set(id, { position, incident });
    }
    known.respondedMs = nowMs;
    for (const row of report.history) {
      known.newestMs = Math.max(known.newestMs, row[0]!);
      known.history.push({ position, row });
    }
    for (const incident of report.incidents) {
      known.newestMs = Math.max(known.newestMs, incident.lastMs);
      known.incidents.set(incident.id, { position, incident });
    }
    const oldestMs = known.newestMs - KEPT_MS;
    while (known.history.length > 0 && known.history[0]!.row[0]! < oldestMs) known.history.shift();
    for (const [id, { incident }] of known.incidents) if (incident.lastMs < oldestMs) known.incidents.delete(id);
  }

  #hostReportOf(
    members: readonly (ClusterMember & { readonly leads: number })[],
    from: number,
    nowMs: number,
  ): Pick<ClusterNode, 'report' | 'workers'> {
    if (members.length === 1) return { report: this.#reportOf(members[0]!.nodeId, from, nowMs) };
    const workers = members
      .map(({ nodeId, state, leaving, leads }) => {
        const report = this.#cachedReportOf(nodeId, from, nowMs);
        return { nodeId, number: workerNumberOf(nodeId), state, leaving, leads, report };
      })
      .sort((a, b) => a.number - b.number);
    const responding = workers.flatMap(({ nodeId, number, report }) =>
      report ? [{ nodeId, number, report, rows: this.#known.get(nodeId)!.history.map(({ row }) => row) }] : [],
    );
    const silent = workers.flatMap(({ number, report }) => (report ? [] : number));
    const [first] = responding;
    return {
      report: first && this.#localized(first.nodeId, combineReports(responding, silent), nowMs),
      workers: workers.map(({ number, state, leaving, leads, report }) => {
        return { number, state, leaving, leads, report: report && { ready: report.ready, latest: report.latest } };
      }),
    };
  }

  #reportOf(nodeId: string, from: number, nowMs: number): NodeReport | undefined {
    const report = this.#cachedReportOf(nodeId, from, nowMs);
    return report && this.#localized(nodeId, report, nowMs);
  }

  #localized(nodeId: string, report: NodeReport, nowMs: number): NodeReport {
    return toLocalClock(report, this.#node.clock.now() - (nowMs - this.#known.get(nodeId)!.respondedMs));
  }

  #cachedReportOf(nodeId: string, from: number, nowMs: number): NodeReport | undefined {
    const known = this.#known.get(nodeId);
    if (known === undefined || nowMs - known.respondedMs > SILENT_MS) return undefined;
    return {
      ...known.report,
      history: known.history.flatMap(({ position, row }) => (position > from ? [row] : [])),
      incidents: [...known.incidents.values()].flatMap(({ position, incident }) => (position > from ? [incident] : [])),
    };
  }
}
