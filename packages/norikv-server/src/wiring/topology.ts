// Assembles `norikv replicas` and `norikv leaders`, and what health says about their results.
import { readDiskSpace } from '../adapters/telemetry/monitoring-input.js';
import { textOf } from '../core/health/reports/problem-texts.js';
import { leadersByZone, ledElsewhere } from '../core/health/state/verdicts.js';
import { TopologyControl } from '../core/placement/topology-control.js';
import type { GroupId } from '../domain/cluster/groups.js';
import type { ReplicationSummary } from '../ports/monitoring.js';
import type { JoinedNode } from './node-context.js';
import { reportsOf } from './split-control.js';
import type { Served } from './subsystems.js';

export const serveTopology = (node: JoinedNode): Served<TopologyControl> => {
  const { cluster, opened, health, registry, clock } = node;
  const { meta, peers } = cluster;
  const control = new TopologyControl({
    clock,
    state: () => meta.state,
    self: () => cluster.self,
    client: cluster.metaClient,
    log: opened.log,
    isAlive: (id) =>
      id === peers.nodeId || cluster.clusterMap().nodes.some(({ nodeId, state }) => nodeId === id && state === 'alive'),
    announcedZoneOf: (id) => cluster.announcedZoneOf(id),
    reportOf: reportsOf(node),
    health: () => {
      const state = health.cluster.refresh();
      return {
        failureTolerance: state.counts.failureTolerance,
        groupsByLeaderZone: Object.fromEntries(leadersByZone(state)),
        leaderObstacle: ledElsewhere(state)
          .flatMap((finding) => textOf(finding))
          .join(' '),
      };
    },
  });
  const summarize = (): ReplicationSummary => {
    const { facts, counts } = health.cluster.state;
    return { factor: facts.factor, failureTolerance: counts.failureTolerance };
  };
  /** Whether a group with a local replica has too many, or its voters are not yet exactly the planned replicas. */
  const isPending = (group: GroupId): boolean => {
    const { replicas, initialReplicas } = meta.state.descriptorOf(group)!;
    if (!replicas.some(({ nodeId }) => nodeId === peers.nodeId)) return false;
    const { voters = initialReplicas, votersOutgoing = [] } = opened.log.control(group)?.config ?? {};
    const allVote = voters.length === replicas.length && replicas.every(({ replicaId }) => voters.includes(replicaId));
    return !allVote || votersOutgoing.length > 0 || replicas.length > meta.state.settings!.replicationFactor;
  };
  return {
    part: control,
    status: () => ({ replication: summarize() }),
    report: () => {
      const { diskBytes, diskFreeBytes } = readDiskSpace(registry);
      const groups = [...meta.state.groupIds()];
      return {
        replication: {
          ...summarize(),
          epoch: meta.state.epoch,
          pendingGroups: groups.filter(isPending),
          damagedGroups: groups.filter((group) => opened.log.control(group)?.isDamaged),
          leaderZones: meta.state.topology.leaderZones,
          ...(diskBytes > 0 && { diskFreeBytes }),
        },
      };
    },
  };
};
