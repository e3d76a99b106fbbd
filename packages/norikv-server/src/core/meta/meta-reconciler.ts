import { REPLICATION_FACTOR, SHARD_COUNT } from '../../domain/cluster/groups.js';
import { isSameNode } from '../../domain/cluster/meta-command.js';
import type { MetaResult, MetaState } from '../../domain/cluster/meta-state.js';
import { PROTOCOL_VERSION } from '../../domain/cluster/node-descriptor.js';
import type { GroupControl } from '../../ports/group-control.js';
import { PeriodicTask, type PeriodicTaskDependencies } from '../cluster/periodic-task.js';
import { type DowntimeDependencies, DowntimeTracker } from '../placement/downtime-tracker.js';
import { metaVoters } from '../placement/meta-placement.js';
import type { MetaClient } from './meta-client.js';

const INTERVAL_MS = 500;
const PROPOSE_TIMEOUT_MS = 5_000;

export interface MetaReconcilerDependencies extends PeriodicTaskDependencies, DowntimeDependencies {
  readonly client: MetaClient;
  readonly state: () => MetaState;
  readonly control: () => GroupControl | undefined;
  /** Undefined unless this node is one of the initial members. */
  readonly initialMembers: readonly string[] | undefined;
  /** The number of data groups to bootstrap. */
  readonly groupCount: number;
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
 * Maintains the meta group's membership. Every node registers its current start and addresses. The leader also proposes
 * the bootstrap command, gives every member a replica, and keeps the number of voters at {@link metaVoters}.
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
    if (state().settings === undefined) {
      if (group?.leads === true) await this.#bootstrap();
      return;
    }
    // Track downtime as a follower too, so that a new leader does not miss that a node was back in between.
    this.#downtime.update(state().nodes.keys());
    const lost = new Set([...state().nodes.keys()].filter(this.#isLost));
    await this.#register();
    if (group?.leads === true && !this.#deps.isFenced?.()) await this.#reconcile(group, lost);
  }

  async #bootstrap(): Promise<void> {
    const { initialMembers, client, groupCount } = this.#deps;
    if (initialMembers === undefined) return;
    const settings = {
      shardCount: SHARD_COUNT,
      groupCount,
      replicationFactor: Math.min(REPLICATION_FACTOR, initialMembers.length),
      protocolVersion: PROTOCOL_VERSION,
    };
    await client.propose({ type: 'form', settings, members: initialMembers }, PROPOSE_TIMEOUT_MS);
  }

  /** Registers this start, and later each change of its addresses. */
  async #register(): Promise<void> {
    const { directory, state, client, incarnation, mayRegister, onRegistered, onRefused } = this.#deps;
    if (!mayRegister()) return;
    const node = directory.describe(incarnation);
    const known = state().nodes.get(node.id);
    if (this.#isConfirmed && known !== undefined && isSameNode(known, node)) return;
    const { result } = await client.propose({ type: 'register', node }, PROPOSE_TIMEOUT_MS);
    this.#isConfirmed = result.ok;
    if (result.ok) onRegistered();
    else onRefused(result);
  }

  /** Whether a node has been down for `replaceAfterMs`. */
  readonly #isLost = (id: string): boolean => (this.#downtime.downtimeMs(id) ?? 0) >= this.#deps.replaceAfterMs;

  /**
   * Makes one configuration change: first a replica for every member, then enough voters, then removals. Voters that
   * are leaving or lost do not count and are replaced, so that the quorum never depends on them.
   */
  async #reconcile(group: GroupControl, lost: ReadonlySet<string>): Promise<void> {
    const { directory } = this.#deps;
    const { nodes, leavingNodes, removedNodes } = this.#deps.state();
    const { voters, votersOutgoing, learners } = group.config;
    if (votersOutgoing.length > 0) return;
    for (const { number, id } of nodes.values()) group.setPeer(number, id);
    const members = [...voters, ...learners];
    const missing = [...nodes.values()].find(({ number }) => !members.includes(number));
    if (missing !== undefined) return group.add([missing.number], 'learner');
    const staying = [...nodes.values()].filter(({ id }) => !leavingNodes.has(id));
    const present = staying.filter(({ id }) => directory.presence(id) === 'alive');
    const voting = staying.filter(({ id, number }) => voters.includes(number) && !lost.has(id));
    const candidates = present.filter(({ number }) => learners.includes(number));
    if (candidates.length > 0 && voting.length < metaVoters(staying.length)) {
      const next = candidates.find(({ number }) => group.isCaughtUp(number));
      return next === undefined ? undefined : group.add([next.number], 'voter');
    }
    const isReplaced = (id: string) => lost.has(id) && voting.length >= metaVoters(staying.length);
    const leaving = [...nodes.values()].find(
      ({ id, number }) => voters.includes(number) && (leavingNodes.has(id) || isReplaced(id)),
    );
    const successors = present.map(({ number }) => number).filter((number) => voters.includes(number));
    if (leaving !== undefined && successors.length > 0) {
      // A leader that demoted itself would force an election, so it transfers leadership first.
      if (leaving.id !== directory.nodeId) return group.add([leaving.number], 'learner');
      group.transferLeadership(successors);
      return;
    }
    const removed = [...removedNodes.values()].find((number) => members.includes(number));
    if (removed !== undefined) await group.remove(removed);
  }
}
