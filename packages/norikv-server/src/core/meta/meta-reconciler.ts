// What has to be done for the meta group, looked after at intervals and after changes. At its leader: the cluster is made of those who
// founded it, every node gets a replica, and so many of them vote as there are to be. At every node: it is registered as it is.

import { REPLICATION_FACTOR, SHARD_COUNT } from '../../domain/cluster/groups.js';
import { isSameNode } from '../../domain/cluster/meta-command.js';
import type { MetaResult, MetaState } from '../../domain/cluster/meta-state.js';
import { PROTOCOL_VERSION } from '../../domain/cluster/node-descriptor.js';
import type { GroupControl } from '../../ports/group-control.js';
import { PeriodicTask, type PeriodicTaskDependencies } from '../cluster/periodic-task.js';
import { Absences, type AbsencesDependencies } from '../placement/absences.js';
import { metaVoters } from '../placement/meta-placement.js';
import type { MetaClient } from './meta-client.js';

const INTERVAL_MS = 500;
const PROPOSE_TIMEOUT_MS = 5_000;

/** What a keeper is made of. */
export interface MetaReconcilerDependencies extends PeriodicTaskDependencies, AbsencesDependencies {
  readonly client: MetaClient;
  readonly state: () => MetaState;
  readonly control: () => GroupControl | undefined;
  /** The nodes that founded the cluster, if this one is one of them. */
  readonly initialMembers: readonly string[] | undefined;
  /** Raft groups that the shards are to share. */
  readonly groupCount: number;
  /** Of this node's log. */
  readonly incarnation: string;
  /** How long a node may be away before another one votes in its place. */
  readonly replaceAfterMs: number;
  /** Whether this start may be registered yet. Default: at once. */
  readonly mayRegister?: () => boolean;
  /** The meta group has registered this start. */
  readonly onRegistered?: () => void;
  /** This node must not go on. */
  readonly onRefused: (result: MetaResult & { readonly ok: false }) => void;
}

export class MetaReconciler extends PeriodicTask {
  readonly #deps: MetaReconcilerDependencies;
  /** The cluster has said since the start that this node belongs to it: what is stored here may be older than its removal. */
  #isConfirmed = false;
  readonly #absences: Absences;

  constructor(deps: MetaReconcilerDependencies) {
    super(deps, 'The meta group', INTERVAL_MS);
    this.#deps = deps;
    this.#absences = new Absences(deps);
  }

  protected async runOnce(): Promise<void> {
    const { state, control } = this.#deps;
    const group = control();
    if (state().settings === undefined) {
      if (group?.leads === true) await this.#form();
      return;
    }
    // Also while others lead: who is back meanwhile has not been away all the time.
    this.#absences.update(state().nodes.keys());
    const lost = new Set([...state().nodes.keys()].filter(this.#isLost));
    await this.#register();
    if (group?.leads === true) await this.#reconcile(group, lost);
  }

  async #form(): Promise<void> {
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

  /** The cluster is to know where this node is. */
  async #register(): Promise<void> {
    const { directory, state, client, incarnation, mayRegister, onRegistered, onRefused } = this.#deps;
    if (mayRegister?.() === false) return;
    const node = directory.describe(incarnation);
    const known = state().nodes.get(node.id);
    if (this.#isConfirmed && known !== undefined && isSameNode(known, node)) return;
    const { result } = await client.propose({ type: 'register', node }, PROPOSE_TIMEOUT_MS);
    this.#isConfirmed = result.ok;
    if (result.ok) onRegistered?.();
    else onRefused(result);
  }

  /** Whether a node has been away for so long that it is not waited for any more. */
  readonly #isLost = (id: string): boolean => (this.#absences.awayMs(id) ?? 0) >= this.#deps.replaceAfterMs;

  /**
   * One change at a time: a replica for every node, then enough voters. Nodes that are leaving or lost do not count: others vote in their place, so
   * that the group never depends on them.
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
    const listening = present.filter(({ number }) => learners.includes(number));
    if (listening.length > 0 && voting.length < metaVoters(staying.length)) {
      const next = listening.find(({ number }) => group.isCaughtUp(number));
      return next === undefined ? undefined : group.add([next.number], 'voter');
    }
    const isReplaced = (id: string) => lost.has(id) && voting.length >= metaVoters(staying.length);
    const leaving = [...nodes.values()].find(
      ({ id, number }) => voters.includes(number) && (leavingNodes.has(id) || isReplaced(id)),
    );
    const successors = present.map(({ number }) => number).filter((number) => voters.includes(number));
    if (leaving !== undefined && successors.length > 0) {
      // A leader that only listened from now on would leave the group to an election.
      if (leaving.id !== directory.nodeId) return group.add([leaving.number], 'learner');
      group.transferLeadership(successors);
      return;
    }
    const removed = [...removedNodes.values()].find((number) => members.includes(number));
    if (removed !== undefined) await group.remove(removed);
  }
}
