// The headline of the dashboard and of `norikv top`. A report that is missing never counts as good.
import type { ClusterReport, NodeReport } from '../../../ports/monitoring.js';
import { describeAvailability, describeTolerance, leaderlessCount } from './group-summary.js';

type Cluster = Pick<ClusterReport, 'nodes' | 'groups' | 'problems' | 'failureTolerance' | 'isStarting' | 'nodeId'>;

export interface ClusterSummary {
  readonly mood: 'good' | 'warn' | 'bad';
  readonly headline: string;
  /** Whether the keys are served, and how many failures the cluster survives. */
  readonly service: string;
}

const PROGRESS = { mood: 'warn', headline: 'Work in progress' } as const;

export const isSwitching = (report: NodeReport | undefined): boolean =>
  report?.split?.phase === 'restarting' || report?.isSealed === true;

export const summarize = (cluster: Cluster): ClusterSummary => {
  const { nodeId, nodes, problems, isStarting } = cluster;
  const service = serviceOf(cluster);
  if (problems.some(({ isCritical }) => isCritical)) return { mood: 'bad', headline: 'Critical', service };
  if (nodes.some(({ report }) => isSwitching(report))) {
    return { ...PROGRESS, service: 'The nodes restart to complete the split, so requests have to wait.' };
  }
  if (isStarting)
    return { ...PROGRESS, service: `Node ${nodeId} is starting, and does not know the state of the cluster yet.` };
  const headline = troubleOf(cluster);
  return { mood: headline ? 'warn' : 'good', headline: headline ?? 'Healthy', service };
};

/** A problem is reported only after a few seconds, so the states of the nodes and groups count too. */
const troubleOf = ({ nodes, groups, problems }: Cluster): string | undefined => {
  const troubles = problems.filter(({ severity }) => severity !== 'notice');
  if (troubles.length > 0)
    return troubles.every(({ severity }) => severity === 'planned') ? PROGRESS.headline : 'Degraded';
  const [silent, ...more] = nodes.filter(({ state }) => state !== 'alive');
  if (more.length > 0) return `${1 + more.length} nodes do not respond`;
  if (silent !== undefined) return `Node ${silent.nodeId} is ${silent.state === 'left' ? 'stopped' : 'unreachable'}`;
  if (nodes.some(({ report }) => report?.ready === false)) return 'Not all nodes are ready';
  if (nodes.some(({ report }) => report === undefined)) return 'Waiting for reports';
  if (leaderlessCount(groups) > 0) return 'Electing a leader';
  const isChanging = nodes.some(
    ({ leaving, report }) => leaving || report?.replication?.pendingGroups.length || report?.split?.phase === 'copying',
  );
  return isChanging || groups.some(({ isUnderReplicated }) => isUnderReplicated) ? PROGRESS.headline : undefined;
};

const serviceOf = ({ nodes, groups, failureTolerance = -1 }: Cluster): string => {
  const lost = leaderlessCount(groups);
  if (lost > 0)
    return `${describeAvailability(groups)}. ${lost === 1 ? 'Its' : 'Their'} keys cannot be read or written.`;
  if (groups.length === 0 || 2 * nodes.filter(({ report }) => report?.ready === false).length > nodes.length) {
    return 'Most nodes are not ready, so requests may have to wait.';
  }
  return `${describeAvailability(groups)}.${failureTolerance < 0 ? '' : ` The cluster ${describeTolerance(failureTolerance)}.`}`;
};
