// Reports why this node leaves leadership to others, and the links that it lacks.
import { hostOf } from '../../domain/cluster/hosts.js';
import type { Impairment } from '../../ports/leader-fitness.js';
import type { Condition } from './condition.js';
import type { HealthInput } from './health-input.js';

const REMEDIES: Readonly<Record<Impairment['reason'], string>> = {
  link: 'Open the peer ports between the nodes, in both directions. If they are open, check the MTU of the path.',
  disk: 'Check whether the volume is throttled, shared or failing.',
  replication:
    'The likely cause is a wrong MTU. Check it along the path, above all on tunnels and overlay networks, and check ' +
    'firewalls that limit connections.',
  quorum: "Check that the firewall admits this node's peer port, and the MTU of the path in both directions.",
};

const notLeading = ({ reason, detail }: Impairment): Condition => ({
  code: 'NOT_LEADING',
  subject: reason,
  isCritical: false,
  message: `This node leaves the leadership of its Raft groups to other nodes, because ${detail}.`,
  advice: `${REMEDIES[reason]} The node can lead again once the fault has ended.`,
});

const peerUnreachable = (nodeId: string): Condition => ({
  code: 'PEER_UNREACHABLE',
  subject: nodeId,
  isCritical: false,
  message: `Node ${nodeId} is up and other nodes reach it, but this node has no working peer connection to it.`,
  advice:
    `Check the firewall and the route between this node and node ${hostOf(nodeId)}, in both directions, ` +
    'and peer-advertise of both. Do not stop another node meanwhile.',
});

export const leadershipConditions = ({ fitness }: HealthInput): Condition[] =>
  fitness === undefined ? [] : [...fitness.unreachable.map(peerUnreachable), ...fitness.impairments.map(notLeading)];
