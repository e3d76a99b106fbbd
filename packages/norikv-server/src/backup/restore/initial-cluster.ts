// The placement and the meta group of a restored cluster. Both are what the reconcilers would leave unchanged, so the
// cluster starts without moving a replica.
import { balanceFully, countHeld } from '../../domain/cluster/balance.js';
import { type GroupConfig, votersOnly } from '../../domain/cluster/group-config.js';
import { REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import { asHostId, hostOf, type MemberId, memberIdOf, onHostOf } from '../../domain/cluster/hosts.js';
import { zonedLayout } from '../../domain/cluster/layout.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { nextVoterChange } from '../../domain/cluster/meta-voters.js';
import { HIGH_REPLICATION_FACTOR } from '../../domain/cluster/topology.js';
import { crowdsFiveReplicas, mayGiveWay, type ZoneOf } from '../../domain/cluster/zones.js';

/** A node of the new cluster. */
export interface PlannedNode {
  readonly id: string;
  /** Empty if it has none. */
  readonly zone: string;
  readonly workers: number;
}

/** The node's members, by worker number. */
export const workersOf = ({ id, workers }: PlannedNode): MemberId[] =>
  Array.from({ length: workers }, (_, worker) => memberIdOf(asHostId(id), worker));

/** Five replicas are kept where `norikv replicas 5` would accept the nodes and zones. @param wanted the backup's factor */
export const replicationFactorOf = (nodes: readonly PlannedNode[], wanted: number | undefined): number => {
  const holdsFive = nodes.length >= HIGH_REPLICATION_FACTOR && !crowdsFiveReplicas(nodes.map(({ zone }) => zone));
  return wanted === HIGH_REPLICATION_FACTOR && holdsFive ? wanted : Math.min(REPLICATION_FACTOR, nodes.length);
};

export const zonesOf = (nodes: readonly PlannedNode[]): ZoneOf => {
  const zones = new Map(nodes.map(({ id, zone }) => [id, zone]));
  return (id) => zones.get(hostOf(id))!;
};

/** By group index: the workers of the group's replicas, the preferred leader first. */
export const placeReplicas = (nodes: readonly PlannedNode[], groupCount: number, wanted?: number): MemberId[][] => {
  const zoneOf = zonesOf(nodes);
  const workers = new Map(nodes.map((node) => [node.id, workersOf(node)]));
  const members = [...workers.values()].flat();
  // Equal worker numbers let groups share peer frames.
  const layout = zonedLayout([...workers.keys()], groupCount, replicationFactorOf(nodes, wanted), zoneOf).map(
    (hosts, at) => hosts.map((host) => workers.get(host)![at % workers.get(host)!.length]!),
  );
  const mayMove = (at: number, from: MemberId, to: MemberId): boolean => {
    const [neighbour] = onHostOf(to, layout[at]!);
    return neighbour === undefined ? mayGiveWay(layout[at]!, from, to, zoneOf) : neighbour === from;
  };
  balanceFully({ counts: countHeld(members, layout), owners: layout, allows: mayMove });
  const leaders = layout.map((ids) => ids.slice(0, 1));
  const mayLead = (at: number, _from: MemberId, to: MemberId): boolean => layout[at]!.includes(to);
  balanceFully({ counts: countHeld(members, leaders), owners: leaders, allows: mayLead });
  return layout.map((ids, at) => [...new Set([...leaders[at]!, ...ids])]);
};

/** Makes the changes of a meta leader that starts as the only voter, and whose members are all up. */
export const metaConfigOf = (state: MetaState): GroupConfig => {
  const staying = [...state.nodes.keys()];
  const leader = staying[0]!;
  const facts = { leader, staying, isAlive: () => true, isLost: () => false, isCaughtUp: () => true };
  let voters = [leader];
  for (;;) {
    const change = nextVoterChange({ ...facts, voters, zoneOf: (id) => state.zoneOf(id) });
    if (change === undefined) break;
    voters = change.to === 'voter' ? [...voters, change.nodeId] : voters.filter((id) => id !== change.nodeId);
  }
  const numbersOf = (role: 'voters' | 'learners'): number[] =>
    [...state.nodes.values()]
      .filter(({ id }) => voters.includes(id) === (role === 'voters'))
      .map(({ number }) => number);
  return { ...votersOnly(numbersOf('voters')), learners: numbersOf('learners') };
};
