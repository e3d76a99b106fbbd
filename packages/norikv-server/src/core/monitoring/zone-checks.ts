// The health checks of a cluster with zones: would the loss of one zone cost a quorum, and are the leaders in theirs?
import { addCount } from '../../domain/cluster/balance.js';
import { countGroups, REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import { crowdsFiveReplicas } from '../../domain/cluster/zones.js';
import type { ClusterGroup, ClusterMember } from '../../ports/monitoring.js';
import type { Condition } from './condition.js';

/** A zone on which a quorum depends. */
export interface ZoneRisk {
  /** Empty: the nodes without a zone, which count as one. */
  readonly zone: string;
  /** The number of data groups that have a quorum now, and would lose it. */
  readonly groups: number;
  readonly includesMeta: boolean;
}

const zoneOf = ({ zone }: ClusterMember): string => zone ?? '';

/** The zones whose loss would leave a group without a majority of live voters. Empty for a cluster without zones. */
export const zoneRisks = (
  nodes: readonly ClusterMember[],
  groups: readonly ClusterGroup[],
  replicationFactor: number,
): ZoneRisk[] => {
  if (!nodes.some(zoneOf)) return [];
  const dependsOn = (zone: string, voters: readonly (ClusterMember | undefined)[]): boolean => {
    const live = voters.filter((node): node is ClusterMember => node?.state === 'alive');
    return 2 * live.length > voters.length && 2 * live.filter((node) => zoneOf(node) !== zone).length <= voters.length;
  };
  // The replica that a move adds is listed last, and does not vote until the move ends.
  const votersOfGroups = groups.map(({ replicas }) => replicas.slice(0, replicationFactor).map((at) => nodes[at]));
  const metaVoters = nodes.filter(({ metaVoter }) => metaVoter);
  return [...new Set(nodes.map(zoneOf))]
    .sort()
    .map((zone) => ({
      zone,
      groups: votersOfGroups.filter((voters) => dependsOn(zone, voters)).length,
      includesMeta: dependsOn(zone, metaVoters),
    }))
    .filter(({ groups, includesMeta }) => groups > 0 || includesMeta);
};

export const zoneConditions = (
  nodes: readonly ClusterMember[],
  risks: readonly ZoneRisk[],
  replicationFactor = REPLICATION_FACTOR,
): Condition[] =>
  risks.map(({ zone, groups, includesMeta }) => {
    const lost = zone === '' ? 'the nodes without a zone' : `zone ${zone}`;
    const data = groups === 0 ? [] : [countGroups(groups)];
    const affected = [...data, ...(includesMeta ? ['the meta group'] : [])].join(' and ');
    return {
      code: 'ZONE_AT_RISK',
      subject: zone,
      isCritical: false,
      message: `Losing ${lost} would leave ${affected} without a quorum.`,
      advice: remedyFor(
        nodes.filter(({ leaving }) => !leaving),
        replicationFactor,
      ),
    };
  });

const remedyFor = (nodes: readonly ClusterMember[], replicationFactor: number): string => {
  const withoutZone = nodes.filter((node) => zoneOf(node) === '').map(({ nodeId }) => nodeId);
  if (withoutZone.length > 0) {
    return `Restart ${withoutZone.join(', ')} with --zone. Replicas spread over the zones once every node has one.`;
  }
  if (new Set(nodes.map(zoneOf)).size < 3) return 'Add nodes in other zones. Surviving the loss of one takes three.';
  if (replicationFactor > REPLICATION_FACTOR && crowdsFiveReplicas(nodes.map(zoneOf))) {
    return 'One zone holds three of five replicas. Add a node in a smaller zone, or run norikv replicas 3.';
  }
  return nodes.every(({ state }) => state === 'alive')
    ? 'Replicas are moving to other zones. If that takes long, check the disks and the network between the zones.'
    : 'Start or replace the nodes that are down.';
};

/** Where the leaders are, and the zones in which they should be. */
export interface Leadership {
  readonly nodes: readonly ClusterMember[];
  readonly groups: readonly ClusterGroup[];
  /** Best first. */
  readonly zones: readonly string[];
}

/** The number of groups that each zone leads. */
export const leadersByZone = ({ nodes, groups }: Leadership): Map<string, number> => {
  const counts = new Map<string, number>();
  for (const { leader } of groups) if (leader >= 0) addCount(counts, zoneOf(nodes[leader]!), 1);
  return counts;
};

/** The groups that are led outside the first leader zone. A group without a leader has a problem of its own. */
export const ledElsewhere = ({ nodes, groups, zones: [first] }: Leadership): ClusterGroup[] =>
  first === undefined ? [] : groups.filter(({ leader }) => leader >= 0 && zoneOf(nodes[leader]!) !== first);

export const leaderZoneConditions = (leadership: Leadership): Condition[] => {
  const groups = ledElsewhere(leadership);
  if (groups.length === 0) return [];
  const zone = leadership.zones[0]!;
  const members = leadership.nodes.filter((node) => zoneOf(node) === zone && !node.leaving);
  const replicasInZone = groups.map(({ replicas }) =>
    members.filter((node) => replicas.includes(leadership.nodes.indexOf(node))),
  );
  let advice = 'Leaders move there within a minute once its nodes are healthy. Otherwise see their problems.';
  if (members.length === 0) advice = 'The zone has no node that stays. Add one, or change norikv leaders --zones.';
  else if (replicasInZone.some(({ length }) => length === 0)) {
    advice = 'Some groups have no replica there, and no replica moves for a leader. List further zones, or use fewer.';
  } else if (replicasInZone.some((nodes) => nodes.every(({ state }) => state !== 'alive'))) {
    advice = 'Start or replace the nodes of that zone that are down.';
  }
  const message = `${countGroups(groups.length)} ${groups.length === 1 ? 'is' : 'are'} led outside the preferred zone ${zone}.`;
  return [{ code: 'LEADER_ZONE_UNMET', subject: '', isCritical: false, message, advice }];
};
