import type { GroupConfig } from '../../domain/cluster/group-config.js';
import { type GroupId, groupIndexOf, META_GROUP, REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import { canHold, countHosts, hostOf, sharingHosts } from '../../domain/cluster/hosts.js';
import type { GroupDescriptor, GroupReplica } from '../../domain/cluster/meta-records.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import {
  hasSurplus,
  isLive,
  type LeaderGoal,
  type NodeAvailability,
  planChanges,
  surplusReplicas,
} from '../../domain/cluster/placement-plan.js';
import { asNodeError } from '../../domain/node-error.js';
import { FAILOVER_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { GroupControl } from '../../ports/group-control.js';
import type { PeerLag, ReplicatedLog } from '../../ports/replicated-log.js';
import { type DowntimeDependencies, DowntimeTracker } from '../cluster/downtime-tracker.js';
import type { LinkMonitor } from '../cluster/link-monitor.js';
import type { MetaPlacement } from '../cluster/meta-placement.js';
import { PeriodicTask, type PeriodicTaskDependencies } from '../cluster/periodic-task.js';
import type { MetaClient } from '../meta/meta-client.js';
import { sleepUnref } from '../time/waiting.js';
import type { LeaderPolicy } from './leader-policy.js';
import type { LoadReporter } from './load-reporter.js';
import { byLeaderZone, idsOf, type LoweringDependencies, lowerGroup } from './lowering-step.js';
import { SlowNodes, type SlowNodesOptions } from './slow-nodes.js';

const INTERVAL_MS = 500;
/** The groups that may be moving at a time. The Raft log limits concurrent snapshots separately. */
const CONCURRENT_MOVES_MAX = 64;
/** For five replicas, the groups that a leader fills at a time. Learners that replay a log have no rate limit. */
const CONCURRENT_FILLS_MAX = 2;
/** The delay between two steps of a move. */
const STEP_DELAY_MS = 20;
/** A node that has been down this long is no longer expected to lead a group without a leader. */
const UNRESPONSIVE_AFTER_MS = FAILOVER_MS;
/** A slow node may lose its connections briefly. After this long it counts as down instead of slow. */
const DOWN_AFTER_MS = 10_000;
/** After this many steps a move waits for the next run. */
const STEPS_MAX = 100;

/** The replicated log, with control over its groups. */
export interface ControllableLog extends ReplicatedLog {
  control(group: GroupId): GroupControl | undefined;
  readonly health?: { peerLag(): readonly PeerLag[] };
}

export interface LeaderPlacer {
  readonly policy: LeaderPolicy;
  readonly links: LinkMonitor;
  /** Undefined while the policy needs no reports. */
  readonly reporter: LoadReporter | undefined;
}

export interface PlacementReconcilerDependencies
  extends PeriodicTaskDependencies,
    DowntimeDependencies,
    SlowNodesOptions,
    Pick<LoweringDependencies, 'damagedGroupsOf'> {
  readonly placement: MetaPlacement;
  readonly client: MetaClient;
  readonly state: () => MetaState;
  readonly log: ControllableLog;
  /** How long a node may be down before its groups are re-replicated. */
  readonly replaceAfterMs: number;
  /** Whether the node is fenced for a recovery, and must neither move nor delete replicas. */
  readonly isFenced?: () => boolean;
  /** Default: the leaders are spread. */
  readonly leaders?: LeaderPlacer;
}

/**
 * Moves replicas until each Raft configuration matches the placement in the meta state. It runs on every node.
 *
 * A move changes two Raft groups, the meta group and the data group, and no write is atomic across both. It can also
 * take hours, in which any node may restart. A coordinator that remembered its progress would leave moves half done
 * when it failed. So the meta state only says where the replicas should be, and each group's leader keeps comparing
 * that with its Raft configuration, and takes the next step.
 *
 * For example, group 7 moves from n3 to n4. The meta state lists n1 to n4 for it, and its leader n1 adds n4 as a
 * learner. Then n1 crashes. The new leader n2 finds four planned replicas and a learner, and continues with step 3.
 *
 * 1. The meta leader plans a move (`planChanges`) and commits `add-replica`, which gives a group one replica too many.
 * 2. The group's leader adds the new replica as a learner and waits for it to catch up.
 * 3. It promotes the learner and removes the surplus replica (`surplusReplicas`) in one configuration change. If the
 *    surplus replica is its own, it transfers leadership first.
 * 4. It commits `remove-replica` to the meta group.
 * 5. The node of the removed replica sees that in the meta state and deletes the replica.
 *
 * A higher replication factor adds replicas in the same way, without a removal. After a lower one, `lowerGroup` takes
 * the place of steps 1 to 3.
 *
 * Invariants:
 * - The meta state and the Raft configuration are the only record of a move, so any new leader can continue it.
 * - A replica is deleted only after it has left both the Raft configuration and the meta state.
 * - A leader whose own replica is damaged keeps the surplus replica, which may be the only intact one.
 * - No host gets two voters of a group, unless the group has no replica elsewhere.
 * - Replica ids only grow and are never reused, so a lagging meta state cannot mistake a new replica for a removed one.
 */
export class PlacementReconciler extends PeriodicTask {
  readonly #deps: PlacementReconcilerDependencies;
  readonly #downtime: DowntimeTracker;
  readonly #slowNodes: SlowNodes;
  /** By group id: the descriptor that the local replica was last configured with. */
  readonly #configured: (GroupDescriptor | undefined)[] = [];
  /** By group id: the last descriptor whose replicas were all voters. It needs no further check. */
  readonly #complete: (GroupDescriptor | undefined)[] = [];
  /** The groups with a move in progress on this node. */
  readonly #moving = new Set<GroupId>();
  /** The nodes that have returned after being `gone`, and until when the rest of their zone or host is awaited. */
  readonly #returned = new Map<string, number>();
  /** Cached until the epoch changes or the next run samples the nodes, because every step of every move needs it. */
  #surpluses: { readonly epoch: number; readonly byGroupIndex: ReadonlyMap<number, GroupReplica> } | undefined;
  /** The fingerprint of the inputs of the last run, if that run found nothing to do. */
  #idleFingerprint = '';

  constructor(deps: PlacementReconcilerDependencies) {
    super(deps, 'Placement reconciliation', INTERVAL_MS);
    this.#deps = deps;
    this.#downtime = new DowntimeTracker(deps);
    this.#slowNodes = new SlowNodes(deps);
    deps.directory.addUnresponsiveTest(
      (id) =>
        deps.leaders?.links.isBroken(id) === true || (this.#downtime.downtimeMs(id) ?? 0) >= UNRESPONSIVE_AFTER_MS,
    );
  }

  protected async runOnce(): Promise<void> {
    const state = this.#deps.state();
    if (state.settings === undefined) return;
    this.#sampleNodes(state);
    const isPresent = (id: string): boolean => (this.#downtime.downtimeMs(id) ?? 0) < DOWN_AFTER_MS;
    const lags = this.#deps.log.health?.peerLag() ?? [];
    this.#slowNodes.update(lags, isPresent);
    const goal = this.#leaderGoal(state, lags);
    // Skip the pass over all groups while the inputs are unchanged, which they nearly always are.
    const fingerprint = this.#fingerprint(state, goal);
    if (fingerprint === this.#idleFingerprint) return;
    this.#surpluses = undefined;
    this.#configureGroups(state);
    if (this.#deps.isFenced?.()) return;
    await this.#retire(state);
    const isSettled = this.#startMoves(state);
    const isPlanned = await this.#planMoves(state, goal);
    this.#idleFingerprint = isSettled && isPlanned ? fingerprint : '';
  }

  /** Serves `PEER_METHOD.reportSlowNode`. */
  async handleSlowNodeReport(body: Uint8Array): Promise<Uint8Array> {
    const nodeId = new TextDecoder().decode(body);
    if (this.#deps.state().nodes.has(nodeId)) this.#slowNodes.accept(nodeId);
    return new Uint8Array(0);
  }

  #sampleNodes({ nodes }: MetaState): void {
    const { clock, replaceAfterMs } = this.#deps;
    const nowMs = clock.monotonic();
    for (const [id, untilMs] of this.#returned) if (untilMs <= nowMs) this.#returned.delete(id);
    this.#downtime.update(nodes.keys(), (id, downtimeMs) => {
      if (downtimeMs >= replaceAfterMs) this.#returned.set(id, nowMs + replaceAfterMs);
    });
  }

  /** Reports this node's load. On the meta leader, also returns where the leaders should be. */
  #leaderGoal(state: MetaState, lags: readonly PeerLag[]): LeaderGoal | undefined {
    const { leaders, log } = this.#deps;
    const control = log.control(META_GROUP);
    leaders?.reporter?.sample(control?.leaderNode, lags);
    const isUp = (id: string): boolean => state.nodes.has(id) && this.#availabilityForPlan(id) === 'up';
    return leaders?.policy.decide(state, isUp, control?.leads === true);
  }

  /** A fingerprint of everything that a run depends on. */
  #fingerprint({ epoch, nodes }: MetaState, goal: LeaderGoal | undefined): string {
    const decides = this.#deps.log.control(META_GROUP)?.leads === true;
    return `${epoch} ${decides} ${JSON.stringify(goal)} ${[...nodes.keys()].map(this.#availabilityForPlan).join()}`;
  }

  readonly #availabilityOf = (nodeId: string): NodeAvailability => {
    const downtimeMs = this.#downtime.downtimeMs(nodeId);
    const isLeaving = this.#deps.state().leavingNodes.has(nodeId);
    if (downtimeMs === undefined) return isLeaving || this.#isDrainedAsSlow(nodeId) ? 'leaving' : 'up';
    // A decommissioned node that is down is replaced without waiting.
    return isLeaving || downtimeMs >= this.#deps.replaceAfterMs ? 'gone' : 'down';
  };

  /** A node that is about to record a new zone counts as down, so that no plan relies on its old one. */
  readonly #availabilityForPlan = (nodeId: string): NodeAvailability => {
    const state = this.#deps.state();
    const availability = this.#availabilityOf(nodeId);
    if (availability === 'gone' && this.#isAwaited(nodeId, state)) return 'awaited';
    if (availability !== 'up') return availability;
    const announced = this.#deps.directory.announcedZoneOf(nodeId);
    return announced === undefined || announced === state.zoneOf(nodeId) ? 'up' : 'down';
  };

  /** The nodes of a zone, and the workers of a host, return one by one. */
  #isAwaited(nodeId: string, state: MetaState): boolean {
    const zone = state.zoneOf(nodeId);
    const failsWith = (id: string): boolean =>
      hostOf(id) === hostOf(nodeId) || (zone !== '' && state.zoneOf(id) === zone);
    return !state.leavingNodes.has(nodeId) && this.#returned.keys().some(failsWith);
  }

  /** A slow node gives up its replicas but stays a member. It is used again as soon as too few other nodes are left. */
  #isDrainedAsSlow(nodeId: string): boolean {
    if (!this.#slowNodes.has(nodeId)) return false;
    const { nodes, leavingNodes, settings } = this.#deps.state();
    const isUsable = (id: string): boolean =>
      !this.#slowNodes.has(id) && !leavingNodes.has(id) && this.#downtime.downtimeMs(id) === undefined;
    const hosts = countHosts([...nodes.keys()].filter(isUsable));
    return canHold(hosts, Math.max(REPLICATION_FACTOR, settings!.replicationFactor));
  }

  /** Gives each local replica the nodes of its peers and its preferred leader. */
  #configureGroups(state: MetaState): void {
    for (const group of state.groupIds()) {
      const descriptor = state.descriptorOf(group)!;
      const surplus = this.#surplus(group);
      // The surplus replica can change without the descriptor.
      if (this.#configured[group] === descriptor && surplus === undefined) continue;
      const control = this.#deps.log.control(group);
      // A replica that does not exist yet gets this configuration when it is created.
      if (control === undefined) continue;
      this.#configured[group] = surplus === undefined ? descriptor : undefined;
      for (const { replicaId, nodeId } of descriptor.replicas) control.setPeer(replicaId, nodeId);
      // Do not transfer leadership back to a replica that is being removed.
      const leaving = state.topology.lowering.get(groupIndexOf(group)) ?? [surplus?.replicaId];
      const staying = descriptor.replicas.filter(({ replicaId }) => !leaving.includes(replicaId));
      const [preferred = descriptor.replicas[0]!] =
        staying[0] === descriptor.replicas[0] ? staying : byLeaderZone(state, staying);
      control.prefer(preferred.replicaId);
    }
  }

  /** Deletes the local replicas that the meta state no longer lists. */
  async #retire(state: MetaState): Promise<void> {
    for (const { group, replicaId } of [...this.#deps.log.localReplicas()]) {
      const descriptor = state.descriptorOf(group);
      // An id at or above `nextReplicaId` was assigned after this state.
      if (descriptor === undefined || replicaId >= descriptor.nextReplicaId) continue;
      if (descriptor.replicas.some((replica) => replica.replicaId === replicaId)) continue;
      await this.#deps.log.retire(group);
      this.#configured[group] = undefined;
    }
  }

  /** Starts a move for each group that differs from its placement. @returns whether no group differs */
  #startMoves(state: MetaState): boolean {
    let isSettled = true;
    let fills: number | undefined;
    for (const group of state.groupIds()) {
      if (this.#surplus(group) === undefined && !this.#isIncomplete(group)) continue;
      isSettled = false;
      if (this.#moving.has(group) || this.#moving.size >= CONCURRENT_MOVES_MAX) continue;
      if (this.#awaitsLearners(group)) {
        fills ??= [...state.groupIds()].filter(this.#isFilling).length;
        if (fills++ >= CONCURRENT_FILLS_MAX) continue;
      }
      this.#moving.add(group);
      void this.#runMove(group)
        .catch((error: unknown) => {
          const err = asNodeError(error);
          // `shard` is a released log field. It holds the group's index, not a hash partition.
          const fields = { err, group, shard: groupIndexOf(group) };
          this.#deps.logger.debug(fields, 'A replica move failed and will be retried');
        })
        .finally(() => this.#moving.delete(group));
    }
    return isSettled;
  }

  /** Whether this node leads a group that lacks some of five replicas, and has not begun to fill them. */
  #awaitsLearners(group: GroupId): boolean {
    const { replicationFactor } = this.#deps.state().settings!;
    if (replicationFactor <= REPLICATION_FACTOR) return false;
    const control = this.#deps.log.control(group);
    return (
      control?.leads === true &&
      control.config.learners.length === 0 &&
      control.config.voters.length < replicationFactor
    );
  }

  /** Whether this node leads a group with a learner that runs, or is about to add one. */
  readonly #isFilling = (group: GroupId): boolean => {
    const control = this.#deps.log.control(group);
    if (control?.leads !== true) return false;
    const { learners } = control.config;
    if (learners.length === 0) return this.#moving.has(group);
    const replicas = this.#deps
      .state()
      .descriptorOf(group)!
      .replicas.filter(({ replicaId }) => learners.includes(replicaId));
    return replicas.every(({ nodeId }) => isLive(this.#availabilityOf(nodeId)));
  };

  /** The replica to remove from a group, if it has one too many. */
  #surplus(group: GroupId): GroupReplica | undefined {
    const state = this.#deps.state();
    const descriptor = state.descriptorOf(group)!;
    const members = descriptor.replicas.map(({ nodeId }) => nodeId);
    if (!hasSurplus(members, state.settings!.replicationFactor)) return undefined;
    // A lowering chooses its replicas itself, and needs only to know that there is a surplus.
    if (state.topology.lowering.has(groupIndexOf(group))) return descriptor.replicas.at(-1);
    if (this.#surpluses?.epoch !== state.epoch) {
      this.#surpluses = { epoch: state.epoch, byGroupIndex: surplusReplicas(state, this.#availabilityOf) };
    }
    return this.#surpluses.byGroupIndex.get(groupIndexOf(group));
  }

  /** For a group with a local replica: whether a planned replica is not a voter yet, or a removed one is a member. */
  #isIncomplete(group: GroupId): boolean {
    const descriptor = this.#deps.state().descriptorOf(group)!;
    if (this.#complete[group] === descriptor) return false;
    const { replicas, initialReplicas } = descriptor;
    if (!replicas.some(({ nodeId }) => nodeId === this.#deps.directory.nodeId)) return false;
    const config = this.#deps.log.control(group)?.config;
    const voters = config?.voters ?? initialReplicas;
    if (replicas.some(({ replicaId }) => !voters.includes(replicaId))) return true;
    if (config !== undefined && strayOf(descriptor, config) !== undefined) return true;
    this.#complete[group] = descriptor;
    return false;
  }

  /** Takes steps until the group matches its placement or this node no longer leads it. */
  async #runMove(group: GroupId): Promise<void> {
    const { log, placement, directory, clock, state } = this.#deps;
    // A group that was never written to has no leader yet, so its expected leader starts it.
    if (
      log.control(group) === undefined &&
      placement.expectedLeaderOf(state().descriptorOf(group)) === directory.nodeId
    ) {
      await log.awaitLeader(group);
    }
    for (let steps = 0; steps < STEPS_MAX && !this.isClosed && !this.#deps.isFenced?.(); steps++) {
      const surplus = this.#surplus(group);
      const control = log.control(group);
      if (control?.leads !== true || (surplus === undefined && !this.#isIncomplete(group))) return;
      try {
        await this.#step(group, surplus, control);
      } catch (error) {
        // Usually the previous configuration change is still in progress.
        if (steps === STEPS_MAX - 1) throw error;
      }
      await sleepUnref(clock, STEP_DELAY_MS);
    }
  }

  /** One step of a move. @param surplus the replica to remove; undefined if replicas only need to be added */
  async #step(group: GroupId, surplus: GroupReplica | undefined, control: GroupControl): Promise<void> {
    const descriptor = this.#deps.state().descriptorOf(group)!;
    const { replicas } = descriptor;
    const { voters, learners, votersOutgoing } = control.config;
    if (votersOutgoing.length > 0) return;
    const stray = strayOf(descriptor, control.config);
    if (stray !== undefined) return control.remove(stray);
    const isSurplus = ({ replicaId }: GroupReplica) => replicaId === surplus?.replicaId;
    const members = [...voters, ...learners];
    // Ids only grow, so a replica that is missing while a younger one is a member has been removed.
    const youngest = Math.max(...members);
    const outside = replicas.filter(({ replicaId }) => !members.includes(replicaId));
    const isLowering = this.#deps.state().topology.lowering.has(groupIndexOf(group));
    const removed = outside.find((replica) => isLowering || replica.replicaId < youngest || isSurplus(replica));
    if (removed !== undefined) return this.#recordRemoval(group, removed.replicaId, control);
    if (isLowering) {
      // A further member is one that this node's meta state does not have yet.
      if (members.length > replicas.length) return;
      const { nodeId } = this.#deps.directory;
      return lowerGroup(group, control, { ...this.#deps, nodeId, availabilityOf: this.#availabilityOf });
    }
    if (outside.length > 0) {
      for (const { replicaId, nodeId } of outside) control.setPeer(replicaId, nodeId);
      return control.add(idsOf(outside), 'learner');
    }
    const newLearners = replicas.filter((replica) => learners.includes(replica.replicaId) && !isSurplus(replica));
    if (!newLearners.every(({ replicaId }) => control.isCaughtUp(replicaId))) return;
    if (surplus === undefined) return control.add(idsOf(newLearners), 'voter');
    const nodeIds = replicas.map(({ nodeId }) => nodeId);
    const [next] = newLearners;
    // The move's new replica was promoted beside the surplus one. If it has failed since, it is the one to go.
    const failed = replicas.find(
      ({ replicaId, nodeId }) => replicaId === youngest && !isLive(this.#availabilityOf(nodeId)),
    );
    if (
      next === undefined &&
      failed !== undefined &&
      isLive(this.#availabilityOf(surplus.nodeId)) &&
      !control.isCaughtUp(youngest)
    ) {
      return control.remove(failed.replicaId);
    }
    if (surplus.nodeId !== this.#deps.directory.nodeId) {
      if (control.isDamaged && !this.#isWrittenOff(surplus.nodeId)) return;
      return next === undefined
        ? control.remove(surplus.replicaId)
        : control.replace(surplus.replicaId, next.replicaId);
    }
    // A leader that removed itself would force an election, so it transfers leadership first. Writes wait during a
    // transfer, so only voters that have caught up are candidates.
    const successors = byLeaderZone(this.#deps.state(), replicas).filter(
      (replica) => voters.includes(replica.replicaId) && !isSurplus(replica) && control.isCaughtUp(replica.replicaId),
    );
    // If no voter accepts, promote the learners so that one of them can.
    const mayPromote = newLearners.length > 0 && (sharingHosts(nodeIds).length === 0 || countHosts(nodeIds) === 1);
    if (!control.transferLeadership(idsOf(successors)) && mayPromote) await control.add(idsOf(newLearners), 'voter');
  }

  /** Whether the operator has decommissioned a node that is down, and so accepts the loss of its data. */
  #isWrittenOff(nodeId: string): boolean {
    return this.#deps.state().leavingNodes.has(nodeId) && this.#availabilityOf(nodeId) === 'gone';
  }

  /** Records that a replica has left the Raft configuration, which allows its node to delete it. */
  async #recordRemoval(group: GroupId, replicaId: number, control: GroupControl): Promise<void> {
    // Confirm the leadership first: a newer leader may have added the replica again.
    await this.#deps.log.readBarrier(group);
    const { voters, votersOutgoing, learners } = control.config;
    if ([...voters, ...votersOutgoing, ...learners].includes(replicaId)) return;
    await this.#deps.client.propose(
      { type: 'remove-replica', groupIndex: groupIndexOf(group), replicaId },
      SLOW_FAILOVER_MS,
    );
  }

  /** On the meta leader, plans and proposes the next changes. @returns whether none are needed */
  async #planMoves(state: MetaState, goal: LeaderGoal | undefined): Promise<boolean> {
    const { log, client, logger } = this.#deps;
    const control = log.control(META_GROUP);
    if (control?.leads !== true) return true;
    const commands = planChanges(state, this.#availabilityForPlan, CONCURRENT_MOVES_MAX, goal);
    if (commands.length === 0) return true;
    // MetaReconciler must replace a node as a meta voter before the node is removed.
    const votes = (id: string) => control.config.voters.includes(state.nodes.get(id)!.number);
    if (commands.some((command) => command.type === 'remove-node' && votes(command.id))) return false;
    logger.debug({ changes: commands.length }, 'Proposing placement changes');
    await Promise.all(commands.map((command) => client.propose(command, SLOW_FAILOVER_MS)));
    return false;
  }
}

/** A member that the meta state has removed. A leader with an outdated meta state can add one back. */
const strayOf = ({ replicas, nextReplicaId }: GroupDescriptor, { voters, learners }: GroupConfig): number | undefined =>
  // An id at or above `nextReplicaId` was assigned after this state.
  [...voters, ...learners].find((id) => id < nextReplicaId && !replicas.some(({ replicaId }) => replicaId === id));
