import type { Clock } from 'nori-io';
import { distinctHosts, hostOf, onHostOf, workerNumberOf } from '../../domain/cluster/hosts.js';
import { toHex } from '../../domain/codec/hex.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import type {
  ClusterMember,
  ClusterNode,
  ClusterReport,
  ClusterWatch,
  HistoryEntry,
  NodeReport,
} from '../../ports/monitoring.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { GroupContact } from './contact-map.js';
import { rolesOf } from './group-summary.js';
import { combineReports } from './host-report.js';
import { hostMembers } from './host-status.js';
import { mergeProblems } from './merge.js';
import { withoutOutdated } from './outdated-reports.js';
import { groupsOf, type ObservedGroup } from './replication.js';
import { reportedRestartObstacles, stopObstacles } from './stop-safety.js';

const POLL_INTERVAL_MS = 900;
const CALL_TIMEOUT_MS = 2000;
/** A node's last report is hidden once it is disconnected, or has not responded for this long. */
const SILENT_MS = 5000;
/** An older report does not count towards whether a node is safe to stop. */
const CURRENT_MS = 2500;
const KEPT_MS = 3_600_000;

/** What the watcher needs from the local node. */
export interface WatchedNode {
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly nodeId: string;
  /** Returns the local report, with history newer than `sinceMs`. */
  readonly report: (sinceMs: number) => NodeReport;
  readonly clusterMap: () => ClusterSnapshot;
  readonly groupOfShard: () => Readonly<Uint16Array>;
  /** Returns undefined while the node has no peer transport. */
  readonly calls: () => PeerCalls | undefined;
  /** `ContactMonitor.groups`. */
  readonly contact?: () => ReadonlyMap<number, GroupContact> | undefined;
}

/** A smaller clock offset is ignored, because it cannot be distinguished from response latency. */
const OFFSET_IGNORED_MS = 1000;

/** Shifts the timestamps of a peer's report to the local clock. */
const toLocalClock = (report: NodeReport, nowMs: number): NodeReport => {
  const byMs = nowMs - report.atMs;
  if (!(Math.abs(byMs) > OFFSET_IGNORED_MS)) return report;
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

/** Encodes the response to the `report` peer call. */
export const encodeReport = (report: NodeReport): Uint8Array => new TextEncoder().encode(JSON.stringify(report));

/** Makes the `report` peer call. @param sinceMs older history is omitted */
export const requestReport = async (peers: PeerCalls, nodeId: string, sinceMs: number): Promise<NodeReport> => {
  const body = new TextEncoder().encode(JSON.stringify({ sinceMs }));
  const response = await peers.call(nodeId, PEER_METHOD.report, body, CALL_TIMEOUT_MS);
  return JSON.parse(new TextDecoder().decode(response)) as NodeReport;
};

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
  #groups: { readonly revision: number; readonly groups: readonly ObservedGroup[] } | undefined;

  constructor(node: WatchedNode) {
    this.#node = node;
  }

  since(from: number): { readonly next: number; readonly report: ClusterReport } {
    const { clock, nodeId, clusterMap } = this.#node;
    const nowMs = clock.monotonic();
    const cluster = clusterMap();
    this.#store(nodeId, this.#node.report(this.#newestMs(nodeId)), nowMs);
    this.poll();
    const obstacles = this.#stopObstacles(cluster, nowMs);
    const observed = this.groupsOf(cluster);
    const hosts = hostMembers(cluster.nodes).map((host): ClusterNode => {
      const members = cluster.nodes.flatMap((member, position) =>
        hostOf(member.nodeId) === host.nodeId ? { ...member, leads: rolesOf(observed, position).leads } : [],
      );
      return { ...host, ...this.#hostReportOf(members, from, nowMs), stopObstacles: obstacles.get(host.nodeId) };
    });
    const nodes = withoutOutdated(hosts);
    const hostAt = cluster.nodes.map((member) => nodes.findIndex((host) => host.nodeId === hostOf(member.nodeId)));
    const groups = observed.map(({ copies: _, filling: _filling, ...group }) => ({
      ...group,
      leader: hostAt[group.leader] ?? -1,
      // A node counts once while a replica moves between its workers.
      replicas: group.replicas.map((at) => hostAt[at] ?? -1).filter((at, i, all) => at < 0 || all.indexOf(at) === i),
    }));
    const report = {
      atMs: clock.now(),
      nodeId: hostOf(nodeId),
      clusterId: toHex(cluster.clusterId),
      epoch: cluster.epoch,
      replicationFactor: cluster.replicationFactor,
      nodes,
      groups,
      problems: mergeProblems(new Map(nodes.map((node) => [node.nodeId, node.report?.problems ?? []]))),
    };
    return { next: this.#position, report };
  }

  /** The groups of a clusterMap. In a healthy cluster they are computed once for each revision. */
  groupsOf(cluster: ClusterSnapshot): readonly ObservedGroup[] {
    const contacts = this.#node.contact?.();
    if (contacts !== undefined) return groupsOf(cluster, this.#node.groupOfShard(), contacts);
    if (this.#groups?.revision !== cluster.revision) {
      this.#groups = { revision: cluster.revision, groups: groupsOf(cluster, this.#node.groupOfShard()) };
    }
    return this.#groups.groups;
  }

  /** By node ID. It omits a node without a current report, and all nodes while a connected one has none. */
  #stopObstacles(cluster: ClusterSnapshot, nowMs: number): ReadonlyMap<string, string[]> {
    const { nodes } = cluster;
    const connected = new Set([this.#node.nodeId, ...(this.#node.calls()?.reachable() ?? [])]);
    const reports = new Map<string, NodeReport>();
    for (const { nodeId, state } of nodes) {
      if (state !== 'alive' || !connected.has(nodeId)) continue;
      const known = this.#known.get(nodeId);
      if (known === undefined || nowMs - known.respondedMs > CURRENT_MS) return new Map();
      reports.set(nodeId, known.report);
    }
    const groups = this.groupsOf(cluster).map(({ shards, firstShard, replicas }) => ({
      shards,
      firstShard,
      replicas: replicas.map((position) => nodes[position]?.nodeId ?? ''),
    }));
    // The node is starting, and does not know the placement yet.
    if (groups.length === 0) return new Map();
    return new Map(
      distinctHosts(reports.keys()).map((id) => [
        id,
        [...reportedRestartObstacles(reports, id), ...stopObstacles({ nodes, groups }, reports, id)],
      ]),
    );
  }

  #newestMs(nodeId: string): number {
    return this.#known.get(nodeId)?.newestMs ?? 0;
  }

  poll(): void {
    const { clock, calls, clusterMap, nodeId: own } = this.#node;
    if (clock.monotonic() - this.#polledMs < POLL_INTERVAL_MS) return;
    this.#polledMs = clock.monotonic();
    const { nodes } = clusterMap();
    const peers = calls();
    const reachable = new Set(peers?.reachable());
    for (const [nodeId, known] of this.#known) {
      if (!nodes.some((node) => node.nodeId === nodeId)) this.#known.delete(nodeId);
      // The next connection may lead to a new process, which the last report does not describe.
      else if (nodeId !== own && !reachable.has(nodeId)) known.respondedMs = Number.NEGATIVE_INFINITY;
    }
    for (const { nodeId } of nodes) {
      if (peers === undefined || nodeId === own || !reachable.has(nodeId)) continue;
      requestReport(peers, nodeId, this.#newestMs(nodeId)).then(
        (report) => this.#store(nodeId, report, clock.monotonic()),
        // The node's report is hidden after a while.
        () => {},
      );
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
