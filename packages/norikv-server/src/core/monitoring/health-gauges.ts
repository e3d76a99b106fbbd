import type { Meter } from 'nori-observe';
import { countHosts } from '../../domain/cluster/hosts.js';
import type { HealthInput } from './health-input.js';

/** Returns a function that exports the cluster's health, as this node sees it, as metrics. */
export const healthGauges = (meter: Meter): ((input: HealthInput) => void) => {
  const gauge = (name: string, help: string) => meter.gauge(name, undefined, { help });
  const down = gauge('cluster_nodes_down', 'Nodes that are stopped, dead or unreachable, or have such a worker.');
  const unavailable = gauge(
    'cluster_groups_unavailable',
    'Raft groups without a majority of live, connected replicas.',
  );
  const underReplicated = gauge(
    'cluster_groups_under_replicated',
    'Available Raft groups with fewer live, connected replicas than the replication factor.',
  );
  const zonesAtRisk = gauge('cluster_zones_at_risk', 'Zones whose loss would leave a Raft group without a quorum.');
  const cutOff = gauge(
    'norikv_leaders_unreachable',
    'Members whose missing peer links keep this node from being ready.',
  );
  const udp = gauge('norikv_udp_blocked_members', 'Members with which gossip works over TCP, but not over UDP.');
  const stalled = gauge(
    'norikv_disk_stalled_seconds',
    'Age of the oldest WAL write in flight, or 0 if it is below 3 s.',
  );
  return ({ nodes, replication, cutOffFrom = [], udpBlocked = [], diskStalledMs = 0 }) => {
    cutOff.set(cutOffFrom.length);
    udp.set(udpBlocked.length);
    stalled.set(diskStalledMs / 1000);
    down.set(countHosts(nodes.flatMap(({ nodeId, state }) => (state === 'alive' ? [] : nodeId))));
    unavailable.set(replication.unavailable.length);
    underReplicated.set(replication.underReplicated.length);
    zonesAtRisk.set(replication.zonesAtRisk.length);
  };
};
