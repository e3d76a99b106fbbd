// Sees to it that shards are where they should be (../../domain/cluster/placement-plan.ts). The leader of the meta group decides on changes; each node
// carries out what concerns the shards that it leads, tells its groups who is where, and ends replicas that have no part any more.
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import { type GroupId, groupIndexOf, META_GROUP, REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import type { GroupDescriptor, GroupReplica, MetaState } from '../../domain/cluster/meta-state.js';
import { type NodeStanding, planChanges, replicaLoads, surplusOf } from '../../domain/cluster/placement-plan.js';
import { asNodeError } from '../../domain/node-error.js';
import type { GroupControl } from '../../ports/group-control.js';
import type { PeerLag, ReplicatedLog } from '../../ports/replicated-log.js';
import { PeriodicTask, type PeriodicTaskDependencies } from '../cluster/periodic-task.js';
import type { MetaClient } from '../meta/meta-client.js';
import { Absences, type AbsencesDependencies } from './absences.js';
import type { MetaPlacement } from './meta-placement.js';
import { SlowNodes, type SlowNodesOptions } from './slow-nodes.js';

const INTERVAL_MS = 500;
const PROPOSE_TIMEOUT_MS = 5_000;
/** Shards of the cluster that change at a time. (How many snapshots are sent at once is the log's to say.) */
const CONCURRENT_MOVES_MAX = 64;
/** Between two looks at a replica that catches up. */
const STEP_DELAY_MS = 20;
/** Who has not taken part for so long is not expected to lead what nobody leads. */
const MISSED_AFTER_MS = 3_000;
/** A slow node may lose its connections now and then. One that is away for longer counts as down instead. */
const DOWN_AFTER_MS = 10_000;
/** After so many steps a shard waits for the next look. */
const STEPS_MAX = 100;

/** The log, and its groups as such. */
export interface PlacedLog extends ReplicatedLog {
  control(group: GroupId): GroupControl | undefined;
  peerLag?(): readonly PeerLag[];
}

/** What a keeper is made of. */
export interface PlacementReconcilerDependencies
  extends PeriodicTaskDependencies,
    AbsencesDependencies,
    SlowNodesOptions {
  readonly placement: MetaPlacement;
  readonly client: MetaClient;
  readonly state: () => MetaState;
  readonly log: PlacedLog;
  /** How long a node may be away before what it had is given to others. */
  readonly replaceAfterMs: number;
}

export class PlacementReconciler extends PeriodicTask {
  readonly #deps: PlacementReconcilerDependencies;
  readonly #absences: Absences;
  readonly #slowNodes: SlowNodes;
  /** What groups were told last, by shard. */
  readonly #configured: (GroupDescriptor | undefined)[] = [];
  /** Shards as they were when all of their replicas voted, by number: they need not be looked at again. */
  readonly #whole: (GroupDescriptor | undefined)[] = [];
  /** Shards that are being changed. */
  readonly #changing = new Set<GroupId>();
  /** How many replicas nodes have, as of an epoch: asked for at every step of every shard that changes. */
  #loads: { readonly epoch: number; readonly byNode: ReadonlyMap<string, number> } | undefined;
  /** With things as this says there was nothing to do. */
  #quiet = '';

  constructor(deps: PlacementReconcilerDependencies) {
    super(deps, 'The placement of shards', INTERVAL_MS);
    this.#deps = deps;
    this.#absences = new Absences(deps);
    this.#slowNodes = new SlowNodes(deps);
    deps.directory.miss((id) => (this.#absences.awayMs(id) ?? 0) >= MISSED_AFTER_MS);
  }

  protected async runOnce(): Promise<void> {
    const state = this.#deps.state();
    if (state.settings === undefined) return;
    this.#absences.update(state.nodes.keys());
    const isPresent = (id: string): boolean => (this.#absences.awayMs(id) ?? 0) < DOWN_AFTER_MS;
    this.#slowNodes.update(this.#deps.log.peerLag?.() ?? [], isPresent);
    // Most of the time nothing has changed, and looking at a thousand shards is not for nothing.
    const things = this.#describe(state);
    if (things === this.#quiet) return;
    this.#configureGroups(state);
    await this.#retire(state);
    const isSettled = this.#change(state);
    const isDecided = await this.#decide(state);
    this.#quiet = isSettled && isDecided ? things : '';
  }

  /** Serves `PEER_METHOD.reportSlowNode`. */
  async handleSlowNodeReport(body: Uint8Array): Promise<Uint8Array> {
    const nodeId = new TextDecoder().decode(body);
    if (this.#deps.state().nodes.has(nodeId)) this.#slowNodes.accept(nodeId);
    return new Uint8Array(0);
  }

  /** All that what is to be done depends on. */
  #describe({ epoch, nodes }: MetaState): string {
    const decides = this.#deps.log.control(META_GROUP)?.leads === true;
    return `${epoch} ${decides} ${[...nodes.keys()].map(this.#standingOf).join()}`;
  }

  readonly #standingOf = (nodeId: string): NodeStanding => {
    const awayMs = this.#absences.awayMs(nodeId);
    const isLeaving = this.#deps.state().leavingNodes.has(nodeId);
    if (awayMs === undefined) return isLeaving || this.#isDrainedAsSlow(nodeId) ? 'leaving' : 'here';
    // Who is to leave is not waited for.
    return isLeaving || awayMs >= this.#deps.replaceAfterMs ? 'gone' : 'away';
  };

  /** A slow node gives up its replicas but stays a member. It is used again as soon as too few other nodes are left. */
  #isDrainedAsSlow(nodeId: string): boolean {
    if (!this.#slowNodes.has(nodeId)) return false;
    const { nodes, leavingNodes, settings } = this.#deps.state();
    const isUsable = (id: string): boolean =>
      !this.#slowNodes.has(id) && !leavingNodes.has(id) && this.#absences.awayMs(id) === undefined;
    return [...nodes.keys()].filter(isUsable).length >= Math.max(REPLICATION_FACTOR, settings!.replicationFactor);
  }

  /** Where replicas are, and which one is to lead. */
  #configureGroups(state: MetaState): void {
    for (const group of state.groupIds()) {
      const descriptor = state.descriptorOf(group)!;
      if (this.#configured[group] === descriptor) continue;
      const control = this.#deps.log.control(group);
      // It is told when it is made; until then there is nobody to tell.
      if (control === undefined) continue;
      this.#configured[group] = descriptor;
      for (const { replicaId, nodeId } of descriptor.replicas) control.setPeer(replicaId, nodeId);
      // Who is about to go must not be given what it has just handed over.
      const surplus = this.#surplus(group);
      control.prefer(descriptor.replicas.find(({ replicaId }) => replicaId !== surplus?.replicaId)!.replicaId);
    }
  }

  /** Ends replicas of this node that the cluster has struck off. */
  async #retire(state: MetaState): Promise<void> {
    for (const { group, replicaId } of [...this.#deps.log.localReplicas()]) {
      const descriptor = state.descriptorOf(group);
      // One that is not known yet was given after this state.
      if (descriptor === undefined || replicaId >= descriptor.nextReplicaId) continue;
      if (descriptor.replicas.some((replica) => replica.replicaId === replicaId)) continue;
      await this.#deps.log.retire(group);
      this.#configured[group] = undefined;
    }
  }

  /** Sets to work on shards that are not as they should be. @returns whether there are none */
  #change(state: MetaState): boolean {
    let isSettled = true;
    for (const group of state.groupIds()) {
      if (this.#surplus(group) === undefined && !this.#isIncomplete(group)) continue;
      isSettled = false;
      if (this.#changing.has(group) || this.#changing.size >= CONCURRENT_MOVES_MAX) continue;
      this.#changing.add(group);
      void this.#carryOut(group)
        .catch((error: unknown) => {
          const err = asNodeError(error);
          this.#deps.logger.debug({ err, group }, 'A shard could not get another node; trying again');
        })
        .finally(() => this.#changing.delete(group));
    }
    return isSettled;
  }

  /** The replica of a shard that is to go; undefined: it has none too many. */
  #surplus(group: GroupId): GroupReplica | undefined {
    const state = this.#deps.state();
    const descriptor = state.descriptorOf(group)!;
    if (descriptor.replicas.length <= state.settings!.replicationFactor) return undefined;
    if (this.#loads?.epoch !== state.epoch) this.#loads = { epoch: state.epoch, byNode: replicaLoads(state) };
    return surplusOf(descriptor, this.#standingOf, this.#loads.byNode);
  }

  /** Whether others than the replicas of a shard take part, or not all of them vote yet, as far as this node can tell, which has one of them. */
  #isIncomplete(group: GroupId): boolean {
    const descriptor = this.#deps.state().descriptorOf(group)!;
    if (this.#whole[group] === descriptor) return false;
    const { replicas, initialReplicas: founders } = descriptor;
    if (!replicas.some(({ nodeId }) => nodeId === this.#deps.directory.nodeId)) return false;
    const config = this.#deps.log.control(group)?.config;
    const voters = config?.voters ?? founders;
    if (replicas.some(({ replicaId }) => !voters.includes(replicaId))) return true;
    if (config !== undefined && strayOf(descriptor, config) !== undefined) return true;
    this.#whole[group] = descriptor;
    return false;
  }

  /** Goes on until the shard is as it should be, or this node has no say in it. */
  async #carryOut(group: GroupId): Promise<void> {
    const { log, placement, directory, clock, state } = this.#deps;
    // Nobody has written to it: there is no leader yet that could change anything.
    if (
      log.control(group) === undefined &&
      placement.expectedLeaderOf(state().descriptorOf(group)) === directory.nodeId
    ) {
      await log.awaitLeader(group);
    }
    for (let steps = 0; steps < STEPS_MAX && !this.isClosed; steps++) {
      const surplus = this.#surplus(group);
      const control = log.control(group);
      if (control?.leads !== true || (surplus === undefined && !this.#isIncomplete(group))) return;
      try {
        await this.#step(group, surplus, control);
      } catch (error) {
        // Mostly a change that has to wait for the one before.
        if (steps === STEPS_MAX - 1) throw error;
      }
      await new Promise<void>((resolve) => clock.setTimer(STEP_DELAY_MS, resolve, { unref: true }));
    }
  }

  /** @param surplus the replica that is to go; undefined: none, but not all vote yet */
  async #step(group: GroupId, surplus: GroupReplica | undefined, control: GroupControl): Promise<void> {
    const descriptor = this.#deps.state().descriptorOf(group)!;
    const { replicas } = descriptor;
    const { voters, learners, votersOutgoing } = control.config;
    if (votersOutgoing.length > 0) return;
    const stray = strayOf(descriptor, control.config);
    if (stray !== undefined) return control.remove(stray);
    const isSurplus = ({ replicaId }: GroupReplica) => replicaId === surplus?.replicaId;
    const members = [...voters, ...learners];
    // Ids only grow: who is missing beside a younger one has been taken out.
    const youngest = Math.max(...members);
    const outside = replicas.filter(({ replicaId }) => !members.includes(replicaId));
    const removed = outside.find((replica) => replica.replicaId < youngest || isSurplus(replica));
    if (removed !== undefined) return this.#recordRemoval(group, removed.replicaId, control);
    if (outside.length > 0) {
      for (const { replicaId, nodeId } of outside) control.setPeer(replicaId, nodeId);
      return control.add(idsOf(outside), 'learner');
    }
    const listening = replicas.filter((replica) => learners.includes(replica.replicaId) && !isSurplus(replica));
    if (!listening.every(({ replicaId }) => control.isCaughtUp(replicaId))) return;
    if (surplus === undefined) return control.add(idsOf(listening), 'voter');
    const [next] = listening;
    if (surplus.nodeId !== this.#deps.directory.nodeId) {
      return next === undefined
        ? control.remove(surplus.replicaId)
        : control.replace(surplus.replicaId, next.replicaId);
    }
    // A leader that took itself out would leave the shard to an election.
    // While it is handed over, nothing can be written: not to one that is not there.
    const successors = replicas.filter(
      (replica) => voters.includes(replica.replicaId) && !isSurplus(replica) && control.isCaughtUp(replica.replicaId),
    );
    // If no voter accepts, promote the learners so that one of them can.
    if (!control.transferLeadership(idsOf(successors)) && listening.length > 0)
      await control.add(idsOf(listening), 'voter');
  }

  /** The replica is in no configuration any more: its node may let go of it. */
  async #recordRemoval(group: GroupId, replicaId: number, control: GroupControl): Promise<void> {
    // Others may lead by now, and have taken it in again.
    await this.#deps.log.readBarrier(group);
    const { voters, votersOutgoing, learners } = control.config;
    if ([...voters, ...votersOutgoing, ...learners].includes(replicaId)) return;
    await this.#deps.client.propose(
      { type: 'remove-replica', groupIndex: groupIndexOf(group), replicaId },
      PROPOSE_TIMEOUT_MS,
    );
  }

  /** @returns whether there is nothing to be decided here */
  async #decide(state: MetaState): Promise<boolean> {
    const { log, client, logger } = this.#deps;
    const control = log.control(META_GROUP);
    if (control?.leads !== true) return true;
    const commands = planChanges(state, this.#standingOf, CONCURRENT_MOVES_MAX);
    if (commands.length === 0) return true;
    // Others are to vote in the place of a node before it goes (MetaKeeper).
    const votes = (id: string) => control.config.voters.includes(state.nodes.get(id)!.number);
    if (commands.some((command) => command.type === 'remove-node' && votes(command.id))) return false;
    logger.debug({ changes: commands.length }, 'Shards get other nodes');
    await Promise.all(commands.map((command) => client.propose(command, PROPOSE_TIMEOUT_MS)));
    return false;
  }
}

/** A replica that takes part though it was struck off: who led the shard had not heard of that, and took it in. */
const strayOf = ({ replicas, nextReplicaId }: GroupDescriptor, { voters, learners }: GroupConfig): number | undefined =>
  // One that is not known yet was given after this state.
  [...voters, ...learners].find((id) => id < nextReplicaId && !replicas.some(({ replicaId }) => replicaId === id));

const idsOf = (replicas: readonly GroupReplica[]): number[] => replicas.map(({ replicaId }) => replicaId);
