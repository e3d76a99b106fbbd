import type { Meter } from 'nori-observe';
import { countHosts } from '../../domain/cluster/hosts.js';
import { RESTART_CAUSES } from '../../ports/restart-check.js';
import type { HealthInput } from './health-input.js';
import type { ClusterState } from './state/assess.js';
import { ledElsewhere, underReplicated as underReplicatedIn, zoneRisks } from './state/verdicts.js';

/** Returns a function that exports the cluster's health, as this node sees it, as metrics. */
export const healthGauges = (meter: Meter): ((input: HealthInput, state: ClusterState) => void) => {
  const gauge = (name: string, help: string) => meter.gauge(name, undefined, { help });
  const down = gauge('cluster_nodes_down', 'Nodes that are stopped, dead or unreachable, or have such a worker.');
  const unavailable = gauge(
    'cluster_groups_unavailable',
    'Raft groups without a majority of live, connected replicas.',
  );
  const underReplicated = gauge(
    'cluster_groups_under_replicated',
    'Available Raft groups with fewer ready, connected and caught-up voters than the replication factor.',
  );
  const zonesAtRisk = gauge('cluster_zones_at_risk', 'Zones whose loss would leave a Raft group without a quorum.');
  const factor = gauge('cluster_replication_factor', 'Replicas that each Raft group should have.');
  const tolerance = gauge(
    'cluster_failure_tolerance',
    'Further node failures that every Raft group survives now, or -1 without a quorum.',
  );
  const elsewhere = gauge('cluster_groups_led_elsewhere', 'Raft groups that are led outside the first leader zone.');
  const cutOff = gauge(
    'norikv_leaders_unreachable',
    'Members whose missing peer links keep this node from being ready.',
  );
  const udp = gauge('norikv_udp_blocked_members', 'Members with which gossip works over TCP, but not over UDP.');
  const stalled = gauge(
    'norikv_disk_stalled_seconds',
    'Age of the oldest WAL write in flight, or 0 if it is below 3 s.',
  );
  const planned = gauge('norikv_split_planned', '1 while the cluster waits to split its Raft group by itself.');
  const running = gauge('norikv_split_running', '1 from the beginning of a split until its commit or its end.');
  const copied = gauge(
    'norikv_split_copied_ratio',
    'Share of the data that the slowest replica has copied for a split.',
  );
  const failed = gauge('norikv_split_failed_attempts', 'Failed attempts of a split that is running or has given up.');
  const blockedHelp = { help: '1 while the next start of the node would fail for this cause.' };
  return ({ nodes, cutOffFrom = [], udpBlocked = [], diskStalledMs = 0, split, restart }, state) => {
    factor.set(state.facts.factor);
    tolerance.set(state.counts.failureTolerance);
    elsewhere.set(ledElsewhere(state)[0]?.groups ?? 0);
    for (const cause of restart === undefined ? [] : RESTART_CAUSES) {
      meter
        .gauge('norikv_restart_blocked', { cause }, blockedHelp)
        .set(Number(restart!.some((each) => each.cause === cause)));
    }
    const { phase, copiedBytes = 0, totalBytes = 0, failedAttempts = 0, startsInMs } = split?.status ?? {};
    planned.set(Number(phase === 'planned' || startsInMs !== undefined));
    running.set(Number(phase === 'copying'));
    copied.set(totalBytes === 0 ? 0 : copiedBytes / totalBytes);
    failed.set(failedAttempts);
    cutOff.set(cutOffFrom.length);
    udp.set(udpBlocked.length);
    stalled.set(diskStalledMs / 1000);
    down.set(countHosts(nodes.flatMap(({ nodeId, state }) => (state === 'alive' ? [] : nodeId))));
    unavailable.set(state.counts.groups.filter(({ spare }) => spare < 0).length);
    underReplicated.set(underReplicatedIn(state).length);
    zonesAtRisk.set([...zoneRisks(state)].length);
  };
};
