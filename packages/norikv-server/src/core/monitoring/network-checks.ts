// The health checks of the network between nodes: missing links to leaders, and dropped UDP.
import { distinctHosts, isMainWorker } from '../../domain/cluster/hosts.js';
import type { Condition } from './condition.js';
import type { HealthInput } from './health-input.js';

const NAMES_MAX = 4;

const describeNodes = (ids: readonly string[]): string =>
  `${ids.length === 1 ? 'node' : 'nodes'} ${ids.slice(0, NAMES_MAX).join(', ')}` +
  (ids.length > NAMES_MAX ? ` and ${ids.length - NAMES_MAX} more` : '');

/** The reason of `/readyz` for a node that is cut off from these members. */
export const cutOffReason = (members: readonly string[]): string =>
  `The node cannot reach the leaders of some Raft groups: it has no working peer link with ${describeNodes(members)}`;

const portsOf = (setting: string, { nodes }: HealthInput): string =>
  `the port of ${setting}${nodes.every(({ nodeId }) => isMainWorker(nodeId)) ? '' : ' and the worker-ports'}`;

export const networkConditions = (now: HealthInput): Condition[] => {
  const { cutOffFrom = [], udpBlocked = [] } = now;
  const conditions: Condition[] = [];
  if (cutOffFrom.length > 0) {
    conditions.push({
      code: 'LEADER_UNREACHABLE',
      subject: '',
      isCritical: true,
      message:
        `This node is not ready: it has no working peer link with ${describeNodes(cutOffFrom)}, ` +
        'and cannot reach the leaders of some Raft groups.',
      advice:
        `Check peer-advertise at both ends, and that the firewall admits ${portsOf('peer-addr', now)} over TCP ` +
        'in both directions. Do not stop another node meanwhile.',
    });
  }
  if (udpBlocked.length > 0) {
    conditions.push({
      code: 'UDP_BLOCKED',
      subject: '',
      isCritical: false,
      message:
        `Gossip between this node and ${describeNodes(distinctHosts(udpBlocked).sort())} works over TCP, but not over UDP. ` +
        'Healthy nodes can be declared down.',
      advice:
        `Check that the firewall admits ${portsOf('gossip-addr', now)} over UDP in both directions. ` +
        'A container must publish its UDP ports separately.',
    });
  }
  return conditions;
};
