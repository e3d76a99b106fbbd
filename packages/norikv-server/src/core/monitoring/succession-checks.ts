// The health checks of a replaced cluster, and of its successor.
import { distinctHosts } from '../../domain/cluster/hosts.js';
import type { Condition } from './condition.js';
import type { HealthInput } from './health-input.js';

export const successionConditions = ({ replacedBy = [], predecessors = [] }: HealthInput): Condition[] => [
  ...replacedBy.map(
    (successorId): Condition => ({
      code: 'CLUSTER_REPLACED',
      subject: successorId,
      isCritical: true,
      message: `The restored cluster ${successorId} has replaced this one, so this node refuses clients.`,
      advice:
        'Its data is kept, and norikv backup can save it to another destination. Stop the node. To go back to this ' +
        `cluster instead, stop the restored one and run: norikv reinstate ${successorId}`,
    }),
  ),
  ...[...new Set(predecessors.map(({ clusterId }) => clusterId))].map((clusterId): Condition => {
    const running = predecessors.filter((node) => node.clusterId === clusterId);
    const serving = running.filter(({ isStopped }) => !isStopped);
    const nodes = distinctHosts((serving.length > 0 ? serving : running).map(({ nodeId }) => nodeId).sort()).join(', ');
    return {
      code: 'PREDECESSOR_RUNNING',
      subject: clusterId,
      isCritical: serving.length > 0,
      message:
        `The replaced cluster ${clusterId} still runs on ${nodes}, and ` +
        (serving.length > 0 ? 'may acknowledge writes that this one lacks.' : 'refuses clients.'),
      advice:
        (serving.length > 0 ? 'It was reinstated, or has not learned of this cluster yet. ' : '') +
        'Stop its nodes. To add one to this cluster, move its data away and start it empty.',
    };
  }),
];
