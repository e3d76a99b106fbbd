import type { Meter } from 'nori-observe';
import { countHosts } from '../../domain/cluster/hosts.js';
import type { HealthInput } from './health-input.js';

/** Returns a function that exports the cluster's health, as this node sees it, as metrics. */
export const healthGauges = (meter: Meter): ((input: Pick<HealthInput, 'nodes' | 'replication'>) => void) => {
  const gauge = (name: string, help: string) => meter.gauge(name, undefined, { help });
  const down = gauge('cluster_nodes_down', 'Nodes that are stopped, dead or unreachable, or have such a worker.');
  const unavailable = gauge('cluster_groups_unavailable', 'Raft groups without a majority of live replicas.');
  const underReplicated = gauge(
    'cluster_groups_under_replicated',
    'Available Raft groups with fewer live replicas than the replication factor.',
  );
  const zonesAtRisk = gauge('cluster_zones_at_risk', 'Zones whose loss would leave a Raft group without a quorum.');
  return ({ nodes, replication }) => {
    down.set(countHosts(nodes.flatMap(({ nodeId, state }) => (state === 'alive' ? [] : nodeId))));
    unavailable.set(replication.unavailable.length);
    underReplicated.set(replication.underReplicated.length);
    zonesAtRisk.set(replication.zonesAtRisk.length);
  };
};
