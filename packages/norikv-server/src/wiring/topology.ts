// Assembles `norikv replicas` and `norikv leaders`, and what health says about their results.
import { readDiskSpace } from '../adapters/telemetry/monitoring-input.js';
import { failureTolerance, pendingGroups, type ToleranceFacts } from '../core/monitoring/failure-tolerance.js';
import { leadersByZone, leaderZoneConditions } from '../core/monitoring/zone-checks.js';
import { TopologyControl } from '../core/placement/topology-control.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import type { ReplicationSummary } from '../ports/monitoring.js';
import type { JoinedNode } from './node-context.js';
import { reportsOf } from './split-control.js';
import type { Served } from './subsystems.js';

export const serveTopology = (node: JoinedNode): Served<TopologyControl> => {
  const { cluster, opened, health, registry, clock } = node;
  const { meta } = cluster;
  const liveness = (): ((id: MemberId) => boolean) => {
    const alive = new Set(cluster.clusterMap().nodes.flatMap(({ nodeId, state }) => (state === 'alive' ? nodeId : [])));
    return (id) => alive.has(id);
  };
  const facts = (): ToleranceFacts => ({
    state: meta.state,
    nodeId: cluster.peers.nodeId,
    controlOf: (group) => opened.log.control(group),
    lags: opened.log.health.peerLag(),
    isAlive: liveness(),
    contacts: cluster.contact?.groups,
  });
  const summarize = (): ReplicationSummary => ({
    factor: meta.state.settings?.replicationFactor ?? 0,
    failureTolerance: failureTolerance(facts()),
  });
  const leadership = () => {
    const map = cluster.clusterMap();
    return { nodes: map.nodes, groups: health.watcher.groupsOf(map), zones: meta.state.topology.leaderZones };
  };
  const control = new TopologyControl({
    clock,
    state: () => meta.state,
    self: () => cluster.self,
    client: cluster.metaClient,
    log: opened.log,
    isAlive: (id) => id === cluster.peers.nodeId || liveness()(id),
    announcedZoneOf: (id) => cluster.announcedZoneOf(id),
    reportOf: reportsOf(node),
    leaders: () => {
      const [unmet] = leaderZoneConditions(leadership());
      return {
        groupsByLeaderZone: Object.fromEntries(leadersByZone(leadership())),
        leaderObstacle: unmet === undefined ? '' : `${unmet.message} ${unmet.advice}`,
      };
    },
  });
  let summary = summarize();
  let { epoch } = meta.state;
  const refresh = (): ReplicationSummary => {
    epoch = meta.state.epoch;
    summary = summarize();
    return summary;
  };
  return {
    part: control,
    sample: () => ({ failureTolerance: refresh().failureTolerance, leadership: leadership() }),
    // A lowering must not leave the former promise until the next sample.
    status: () => ({ replication: epoch === meta.state.epoch ? summary : refresh() }),
    report: () => {
      const { diskBytes, diskFreeBytes } = readDiskSpace(registry);
      const damagedGroups = [...meta.state.groupIds()].filter((group) => opened.log.control(group)?.isDamaged);
      const progress = { epoch: meta.state.epoch, pendingGroups: pendingGroups(facts()), damagedGroups };
      return {
        replication: {
          ...summarize(),
          ...progress,
          leaderZones: meta.state.topology.leaderZones,
          ...(diskBytes > 0 && { diskFreeBytes }),
        },
      };
    },
  };
};
