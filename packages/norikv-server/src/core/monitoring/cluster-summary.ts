// The headline of the dashboard and of `norikv top`. A report that is missing never counts as good.
import type { ClusterReport, NodeReport } from '../../ports/monitoring.js';
import { describeAvailability, describeTolerance, leaderlessCount } from './group-summary.js';
import { isProgress } from './merge.js';

type Cluster = Pick<ClusterReport, 'nodeId' | 'nodes' | 'groups' | 'problems' | 'replicationFactor'>;

export interface ClusterSummary {
  readonly mood: 'good' | 'warn' | 'bad';
  readonly headline: string;
  /** Whether the keys are served, and how many failures the cluster survives. */
  readonly service: string;
}

/** For this long after its start, a node that is not ready takes running nodes for unreachable. */
const STARTING_MS = 10_000;
const PROGRESS = { mood: 'warn', headline: 'Work in progress' } as const;

export const isStarting = ({ ready, uptimeMs }: NodeReport): boolean => !ready && uptimeMs < STARTING_MS;

export const summarize = (cluster: Cluster): ClusterSummary => {
  const { nodeId, nodes, groups, problems } = cluster;
  if (problems.some(({ isCritical }) => isCritical))
    return { mood: 'bad', headline: 'Critical', service: serviceOf(cluster) };
  if (nodes.some(({ report }) => report?.split?.phase === 'restarting'))
    return { ...PROGRESS, service: 'The nodes restart to complete the split, so requests have to wait.' };
  if (nodes.some(({ report }) => report?.isSealed))
    return { ...PROGRESS, service: 'The replicas have stopped to complete the split, so requests have to wait.' };
  const own = nodes.find((node) => node.nodeId === nodeId)?.report;
  if (own === undefined || groups.length === 0 || isStarting(own))
    return { ...PROGRESS, service: `Node ${nodeId} is starting, and does not know the state of the cluster yet.` };
  const headline = troubleOf(cluster);
  return { mood: headline ? 'warn' : 'good', headline: headline ?? 'Healthy', service: serviceOf(cluster) };
};

/** A problem is reported only after a few seconds, so the states of the nodes and groups count too. */
const troubleOf = ({ nodes, groups, problems }: Cluster): string | undefined => {
  // Advice about a split reports no fault: the cluster serves with full redundancy.
  const troubles = problems.filter(({ code }) => code !== 'SPLIT_ADVISED' && code !== 'SPLIT_DEFERRED');
  if (troubles.length > 0) return troubles.every(isProgress) ? PROGRESS.headline : 'Degraded';
  const [silent, ...more] = nodes.filter(({ state }) => state !== 'alive');
  if (more.length > 0) return `${1 + more.length} nodes do not respond`;
  if (silent !== undefined) return `Node ${silent.nodeId} is ${silent.state === 'left' ? 'stopped' : 'unreachable'}`;
  if (nodes.some(({ report }) => report?.ready === false)) return 'Not all nodes are ready';
  if (nodes.some(({ report }) => report === undefined)) return 'Waiting for reports';
  if (leaderlessCount(groups) > 0) return 'Electing a leader';
  const isChanging = nodes.some(
    ({ leaving, report }) => leaving || report?.replication?.pendingGroups.length || report?.split?.phase === 'copying',
  );
  return isChanging ? PROGRESS.headline : undefined;
};

const serviceOf = (cluster: Cluster): string => {
  const { nodes, groups } = cluster;
  const lost = leaderlessCount(groups);
  if (lost > 0)
    return `${describeAvailability(groups)}. ${lost === 1 ? 'Its' : 'Their'} keys cannot be read or written.`;
  if (2 * nodes.filter(({ report }) => report?.ready === false).length > nodes.length)
    return 'Most nodes are not ready, so requests may have to wait.';
  return `${describeAvailability(groups)}.${survivalOf(cluster)}`;
};

/** A sentence after a space. Empty while a running node has not reported, or another part of a report contradicts it. */
const survivalOf = ({ nodes, problems, replicationFactor }: Cluster): string => {
  const running = nodes.filter(({ state }) => state === 'alive');
  const least = Math.min(...running.map(({ report }) => report?.replication?.failureTolerance ?? -1));
  if (running.length === 0 || least < 0) return '';
  const isFull = 2 * least + 1 >= replicationFactor;
  // A node that has returned counts only a few seconds later. A shortfall that lasts is reported as a problem.
  if (!isFull && problems.length === 0 && running.length === nodes.length && nodes.length >= replicationFactor)
    return '';
  const isContradicted =
    least === 0
      ? running.every(({ stopObstacles }) => stopObstacles?.length === 0)
      : running.some(({ report, stopObstacles = [] }) => !report!.ready || stopObstacles.length > 0) ||
        (isFull && problems.some(({ code }) => code === 'FEW_COPIES' || code === 'REPLICA_BEHIND'));
  return isContradicted ? '' : ` The cluster ${describeTolerance(least)}.`;
};
