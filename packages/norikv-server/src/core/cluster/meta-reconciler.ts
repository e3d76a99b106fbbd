import { REPLICATION_FACTOR, SHARD_COUNT } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { zonedLayout } from '../../domain/cluster/layout.js';
import { initialGathering } from '../../domain/cluster/leader-plan.js';
import { isSameNode } from '../../domain/cluster/meta-command.js';
import type { MetaResult, MetaState } from '../../domain/cluster/meta-state.js';
import { nextVoterChange } from '../../domain/cluster/meta-voters.js';
import { PROTOCOL_VERSION } from '../../domain/cluster/node-descriptor.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { GroupControl } from '../../ports/group-control.js';
import type { MetaClient } from '../meta/meta-client.js';
import { type DowntimeDependencies, DowntimeTracker } from './downtime-tracker.js';
import { PeriodicTask, type PeriodicTaskDependencies } from './periodic-task.js';

const INTERVAL_MS = 500;

export interface MetaReconcilerDependencies extends PeriodicTaskDependencies, DowntimeDependencies {
  readonly client: MetaClient;
  readonly state: () => MetaState;
  readonly control: () => GroupControl | undefined;
  /** Undefined unless this node is one of the initial members. */
  readonly initialMembers: readonly MemberId[] | undefined;
  /** The number of data groups to bootstrap. */
  readonly groupCount: number;
  readonly hasDefaultGroup?: boolean;
  /** Whether the bootstrap gathers the groups' preferred leaders. */
  readonly startsGathered: boolean;
  /** Identifies this node's log and start. */
  readonly incarnation: string;
  /** How long a voter may be down before another node replaces it. */
  readonly replaceAfterMs: number;
  /** Whether the node is fenced for a recovery, and must leave the voters as they are. */
  readonly isFenced?: () => boolean;
  /** Whether this start may be registered yet. */
  readonly mayRegister: () => boolean;
  /** The meta group has registered this start. */
  readonly onRegistered: () => void;
  /** The meta group has refused this node, which must exit. */
  readonly onRefused: (result: MetaResult & { readonly ok: false }) => void;
}

/**
 * Maintains the meta group's membership. Every node registers its current start, addresses and zone. The leader also
 * proposes the bootstrap command, gives every member a replica, and chooses the voters ({@link nextVoterChange}).
 */
export class MetaReconciler extends PeriodicTask {
  readonly #deps: MetaReconcilerDependencies;
  /** The meta group has accepted this start. The local state cannot prove that: it may predate the node's removal. */
  #isConfirmed = false;
  readonly #downtime: DowntimeTracker;

  constructor(deps: MetaReconcilerDependencies) {
    super(deps, 'Meta group reconciliation', INTERVAL_MS);
    this.#deps = deps;
    this.#downtime = new DowntimeTracker(deps);
  }

  protected async runOnce(): Promise<void> {
    const { state, control } = this.#deps;
    const group = control();
    if (state().settings === undefined && group?.leads === true) await this.#bootstrap();
    if (state().settings === undefined) return;
    // Track downtime as a follower too, so that a new leader does not miss that a node was back in between.
    this.#downtime.update(state().nodes.keys());
    const lost = new Set([...state().nodes.keys()].filter(this.#isLost));
    await this.#register();
    await this.#recordZone();
    if (group?.leads === true && !this.#deps.isFenced?.()) await this.#reconcile(group, lost);
  }

  async #bootstrap(): Promise<void> {
    const { initialMembers, client, directory, groupCount, hasDefaultGroup, startsGathered } = this.#deps;
    if (initialMembers === undefined) return;
    const settings = {
      shardCount: SHARD_COUNT,
      groupCount,
      replicationFactor: Math.min(REPLICATION_FACTOR, initialMembers.length),
      protocolVersion: PROTOCOL_VERSION,
    };
    const form = { type: 'form', settings, members: initialMembers } as const;
    const zoneOf = (id: string): string => directory.announcedZoneOf(id) ?? '';
    const zones = initialMembers.map(zoneOf);
    const zoned = zones.includes('')
      ? {}
      : { zoned: { zones, layout: zonedLayout(initialMembers, groupCount, settings.replicationFactor, zoneOf) } };
    const first = { ...form, ...zoned, ...(hasDefaultGroup && { hasDefaultGroup }) };
    const commands = [first, ...(startsGathered ? initialGathering(first) : [])];
    await Promise.all(commands.map((command) => client.propose(command, SLOW_FAILOVER_MS)));
  }

  /** Records this node's zone if it has changed. */
  async #recordZone(): Promise<void> {
    const { directory, client, isFenced } = this.#deps;
    const state = this.#deps.state();
    const { nodeId: id, descriptor } = directory;
    const zone = descriptor.zone ?? '';
    if (!this.#isConfirmed || state.zoneOf(id) === zone || isFenced?.()) return;
    await client.propose({ type: 'set-zone', id, zone }, SLOW_FAILOVER_MS);
  }

  /** Registers this start, and later each change of its addresses. */
  async #register(): Promise<void> {
    const { directory, state, client, incarnation, mayRegister, onRegistered, onRefused } = this.#deps;
    if (!mayRegister()) return;
    const node = directory.describe(incarnation);
    const known = state().nodes.get(node.id);
    if (this.#isConfirmed && known !== undefined && isSameNode(known, node)) return;
    const { result } = await client.propose({ type: 'register', node }, SLOW_FAILOVER_MS);
    this.#isConfirmed = result.ok;
    if (result.ok) onRegistered();
    else onRefused(result);
  }

  /** Whether a node has been down for `replaceAfterMs`. */
  readonly #isLost = (id: string): boolean => (this.#downtime.downtimeMs(id) ?? -1) >= this.#deps.replaceAfterMs;

  /** Makes one configuration change: first removals, then a replica for every member, then the voters. */
  async #reconcile(group: GroupControl, lost: ReadonlySet<string>): Promise<void> {
    const { directory } = this.#deps;
    const state = this.#deps.state();
    const { voters, votersOutgoing, learners } = group.config;
    if (votersOutgoing.length > 0) return;
    const nodes = [...state.nodes.values()];
    for (const { number, id } of nodes) group.setPeer(number, id);
    const members = [...voters, ...learners];
    // A removed or replaced node never votes again. It goes before its successor is promoted, which keeps the quorum
    // as small as possible in between.
    const former = members.find((member) => !nodes.some(({ number }) => number === member));
    if (former !== undefined) return group.remove(former);
    const missing = nodes.find(({ number }) => !members.includes(number));
    if (missing !== undefined) return group.add([missing.number], 'learner');
    const numberOf = (id: string): number => state.nodes.get(id)!.number;
    const isAlive = (id: string): boolean => directory.presence(id) === 'alive';
    const ids = [...state.nodes.keys()];
    const staying = ids.filter((id) => !state.leavingNodes.has(id));
    const voterIds = ids.filter((id) => voters.includes(numberOf(id)));
    const change = nextVoterChange({
      leader: directory.nodeId,
      voters: voterIds,
      staying,
      zoneOf: (id) => state.zoneOf(id),
      isAlive,
      isLost: (id) => lost.has(id),
      isCaughtUp: (id) => group.isCaughtUp(numberOf(id)),
    });
    if (change === undefined) return;
    const successors = voterIds.filter((id) => id !== change.nodeId && staying.includes(id) && isAlive(id));
    if (change.to === 'learner' && successors.length === 0) return;
    if (change.nodeId !== directory.nodeId) return group.add([numberOf(change.nodeId)], change.to);
    // A leader that demoted itself would force an election, so it transfers leadership first.
    group.transferLeadership(successors.map(numberOf));
  }
}
