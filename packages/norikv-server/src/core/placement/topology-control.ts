import type { Clock } from 'nori-io';
import { groupIdAt, META_GROUP } from '../../domain/cluster/groups.js';
import { distinctHosts, hostOf, type MemberId, mainWorkerOf } from '../../domain/cluster/hosts.js';
import { planLowering } from '../../domain/cluster/lowering.js';
import type { NodeVersion } from '../../domain/cluster/meta-command.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { additionsFor, replicaLoads } from '../../domain/cluster/placement-plan.js';
import {
  HIGH_REPLICATION_FACTOR,
  LEADER_ZONES_MAX,
  REPLICATION_FACTORS,
  type TopologyCommand,
} from '../../domain/cluster/topology.js';
import { crowdsFiveReplicas } from '../../domain/cluster/zones.js';
import { NodeError } from '../../domain/node-error.js';
import { inMib } from '../../domain/snapshot-room.js';
import { FAILOVER_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { NodeReport } from '../../ports/monitoring.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { TopologyChange, TopologyStatus } from '../../ports/topology.js';
import type { MetaClient } from '../meta/meta-client.js';
import { within } from '../time/waiting.js';

/** A new replica also needs room for its log and its first compactions. */
const ROOM_MARGIN = 1.25;

export interface TopologyControlDependencies {
  readonly clock: Clock;
  readonly state: () => MetaState;
  readonly self: () => NodeVersion;
  readonly client: Pick<MetaClient, 'propose'>;
  readonly log: Pick<ReplicatedLog, 'readBarrier'>;
  /** Whether gossip takes a member for alive. */
  readonly isAlive: (nodeId: MemberId) => boolean;
  /** The zone that a member gossips, which it may not have recorded yet. */
  readonly announcedZoneOf: (nodeId: MemberId) => string | undefined;
  /** Of any member, including this one. Undefined if it does not respond. */
  readonly reportOf: (nodeId: MemberId) => Promise<NodeReport | undefined>;
  /** From the cluster's health, which has the facts of the latest reports. */
  readonly health: () => Pick<TopologyStatus, 'failureTolerance' | 'groupsByLeaderZone' | 'leaderObstacle'>;
}

type Reports = ReadonlyMap<MemberId, NodeReport>;

const refusal = (why: string): NodeError => new NodeError('INVALID_ARGUMENT', `${why} Nothing was changed.`);

/**
 * Serves `norikv replicas` and `norikv leaders` on any node. It only records the operator's choice in the meta group,
 * and the `PlacementReconciler`s do the work. So a command can end at any time, and can be repeated.
 *
 * 1. Wait for a read barrier, because the local meta state may lag.
 * 2. Return if the cluster has that choice already.
 * 3. Check that the nodes, zones and disks can hold the choice. Safety does not depend on these checks.
 * 4. Propose it with the revision of step 1. Of two concurrent choices, the second in the log is refused.
 */
export class TopologyControl {
  readonly #deps: TopologyControlDependencies;

  constructor(deps: TopologyControlDependencies) {
    this.#deps = deps;
  }

  /**
   * @returns the revision that has the choice
   * @throws NodeError `INVALID_ARGUMENT`, `UNAVAILABLE`
   */
  async change(change: TopologyChange): Promise<number> {
    const { clock, log, client } = this.#deps;
    const barrier = log.readBarrier(META_GROUP).then(() => true);
    if ((await within(clock, FAILOVER_MS, barrier).catch(() => false)) !== true) {
      throw new NodeError('UNAVAILABLE', 'The node cannot reach a majority of the cluster. Nothing was changed.');
    }
    const state = this.#deps.state();
    const { revision, leaderZones } = state.topology;
    const isRecorded =
      'leaderZones' in change
        ? JSON.stringify(change.leaderZones) === JSON.stringify(leaderZones)
        : change.replicationFactor === state.settings!.replicationFactor;
    if ('replicationFactor' in change && !REPLICATION_FACTORS.includes(change.replicationFactor)) {
      throw refusal(`The replication factor must be ${REPLICATION_FACTORS.join(' or ')}.`);
    }
    if (isRecorded) return revision;
    const command =
      'leaderZones' in change
        ? this.#zonesCommand(change.leaderZones, revision)
        : await this.#replicasCommand(change.replicationFactor, revision);
    const { result, state: after } = await client.propose(command, SLOW_FAILOVER_MS);
    if (result.ok) return after.topology.revision;
    throw refusal(result.why);
  }

  #zonesCommand(zones: readonly string[], revision: number): TopologyCommand {
    const known = [...new Set(Array.from(this.#deps.state().nodes.keys(), this.#zoneOf))].filter(Boolean).sort();
    if (zones.length > LEADER_ZONES_MAX) throw refusal(`At most ${LEADER_ZONES_MAX} zones can be listed.`);
    if (known.length === 0 && zones.length > 0) throw refusal('No node has a zone. Restart each with --zone first.');
    for (const [at, zone] of zones.entries()) {
      const name = JSON.stringify(zone.slice(0, 64));
      if (!known.includes(zone)) throw refusal(`No node is in zone ${name}. The zones are ${known.join(', ')}.`);
      if (zones.indexOf(zone) < at) throw refusal(`Zone ${name} is listed twice.`);
    }
    return { type: 'set-leader-zones', revision, zones };
  }

  readonly #zoneOf = (id: MemberId): string => this.#deps.announcedZoneOf(id) ?? this.#deps.state().zoneOf(id);

  async #replicasCommand(replicationFactor: number, revision: number): Promise<TopologyCommand> {
    const { state, isAlive } = this.#deps;
    const command = { type: 'set-replicas', revision, replicationFactor } as const;
    if (replicationFactor < state().settings!.replicationFactor) {
      const isUp = (id: MemberId): boolean => isAlive(id) && !state().leavingNodes.has(id);
      return { ...command, removals: planLowering(state(), replicationFactor, isUp) };
    }
    const obstacle = this.#obstacleToRaise(replicationFactor, await this.#reports());
    if (obstacle !== undefined) throw refusal(obstacle);
    return { ...command, removals: new Map() };
  }

  #obstacleToRaise(replicationFactor: number, reports: Reports): string | undefined {
    const state = this.#deps.state();
    const up = [...reports.keys()].filter((id) => !state.leavingNodes.has(id));
    const hosts = distinctHosts(up).map(mainWorkerOf).sort();
    if (hosts.length < replicationFactor) {
      return (
        `${replicationFactor} replicas need ${replicationFactor} nodes that run and are not being decommissioned, but ` +
        `the cluster has ${hosts.length}: ${hosts.join(', ')}. Add or start nodes first.`
      );
    }
    const zones = hosts.map(this.#zoneOf);
    if (replicationFactor === HIGH_REPLICATION_FACTOR && crowdsFiveReplicas(zones)) {
      const placed = hosts.map((id, at) => `${id} in ${zones[at] || 'none'}`).join(', ');
      return (
        'One zone would hold three of five replicas, so its loss would cost the quorum, which it does not with three ' +
        `replicas (${placed}). Add a node in one of the smaller zones first.`
      );
    }
    return lackOfRoom(state, reports, additionsFor(state, up, replicationFactor));
  }

  async #reports(): Promise<Reports> {
    const { state, isAlive, reportOf } = this.#deps;
    const ids = [...state().nodes.keys()].filter(isAlive);
    const reports = await Promise.all(ids.map(reportOf));
    return new Map(ids.flatMap((id, at) => (reports[at] === undefined ? [] : [[id, reports[at]] as const])));
  }

  /** Asks all members, because only a group's replicas know which of them vote. */
  async status(): Promise<TopologyStatus> {
    const { epoch, topology, settings, groups, nodes } = this.#deps.state();
    const placed = [...groups];
    const { replicationFactor } = settings!;
    const reports = await this.#reports();
    const confirms = (report: NodeReport, groupIndex: number): boolean => {
      const { replication } = report;
      // A node that is starting does not say.
      if (replication === undefined) return topology.revision === 0;
      return replication.epoch >= epoch && !replication.pendingGroups.includes(groupIdAt(groupIndex));
    };
    const settled = placed.filter(({ replicas }, at) => {
      const responses = replicas.flatMap(({ nodeId }) => reports.get(nodeId) ?? []);
      return (
        replicas.length === replicationFactor && responses.length > 0 && responses.every((each) => confirms(each, at))
      );
    });
    return {
      revision: topology.revision,
      replicationFactor,
      groups: placed.length,
      settledGroups: settled.length,
      silentNodes: distinctHosts([...nodes.keys()].filter((id) => !reports.has(id))).sort(),
      leaderZones: topology.leaderZones,
      ...this.#deps.health(),
    };
  }
}

/** Takes all groups for equally large. @param additions the member of each new replica */
const lackOfRoom = (state: MetaState, reports: Reports, additions: readonly MemberId[]): string | undefined => {
  const loads = replicaLoads(state);
  let bytes = 0;
  let replicas = 0;
  for (const [id, { storage }] of reports) {
    if (!loads.get(id)) continue;
    bytes += storage.tableBytes + storage.memtableBytes;
    replicas += loads.get(id)!;
  }
  for (const [id, { replication }] of reports) {
    const count = additions.filter((each) => hostOf(each) === hostOf(id)).length;
    const neededBytes = (ROOM_MARGIN * count * bytes) / replicas;
    if (replication?.diskFreeBytes === undefined || !(replication.diskFreeBytes < neededBytes)) continue;
    return (
      `The new replicas of node ${hostOf(id)} need about ${inMib(neededBytes)}, but its disk has ` +
      `${inMib(replication.diskFreeBytes)} free. Free disk space, or enlarge the disk.`
    );
  }
  return undefined;
};
