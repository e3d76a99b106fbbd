import type { Candidacy } from '../../core/options.js';
import { jointVote } from '../../core/quorum.js';
import { RaftError } from '../../errors.js';
import type { ConfState, Role } from '../../types.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { NodeId } from '../ports.js';

/** The application's ranks are below this. */
const RANK_END = 2 ** 32;
/** Penalties from here on rank alike. */
const PENALTY_MAX = 2 ** 16;
const SEVERITY_MAX = 2 ** 16;

// An unfitness has three digits: the replica's state, the sum of the severities, and the node's penalty.
const DIGIT_END = 2 ** 18;
const REPLAYING = DIGIT_END ** 2;
/** The unfitness of a replica that should serve nothing. All of these are equal. */
export const UNABLE = 2 * REPLAYING;

/** What the application has reported of a node. */
export interface NodeFitness {
  /** See `MultiRaft.setLeaderPenalties`. */
  penalty: number;
  declinesForPenalty: boolean;
  /** See `MultiRaft.setLeaderEligible`. 0 while the node is eligible. */
  severity: number;
  isHandingOver: boolean;
}

interface CandidateHost {
  readonly options: ResolvedMultiOptions;
  readonly fitness: Readonly<NodeFitness>;
  readonly disk: { readonly isAlive: boolean };
}

interface CandidateGroup {
  readonly groupId: number;
  readonly replicaId: number;
  readonly preferredLeader: number;
  readonly role: Role;
  readonly leader: number;
  readonly config: ConfState;
  readonly applyControl: { readonly isSuspended: boolean; readonly isReplaying: boolean; readonly lacksState: boolean };
  nodeOf(replicaId: number): NodeId | undefined;
}

/** The severity that a call of `setLeaderEligible` sets. @throws RaftError RAFT_MISUSE */
export function severityOf(eligible: boolean, severity: number): number {
  if (eligible) return 0;
  if (severity === Number.POSITIVE_INFINITY) return severity;
  if (typeof severity === 'number' && severity > 0 && severity <= SEVERITY_MAX) return Math.ceil(severity);
  const message = `The severity must be above 0 and at most ${SEVERITY_MAX}, or Infinity. It is ${String(severity)}.`;
  throw new RaftError('RAFT_MISUSE', message);
}

/**
 * Ranks a replica as a leader (docs/rules.md, 34). Its *unfitness* is 0 if nothing is wrong. From better to worse:
 *
 * 1. Its node has a penalty.
 * 2. It or its node is ineligible, by the sum of the two severities.
 * 3. It replays its log, so requests would wait.
 * 4. It should serve nothing: it is paused or halted, its node stops, its log cannot be written, its messages do not
 *    reach a quorum, or a severity is infinite.
 *
 * From 2 on it accepts a transfer only from a leader that states a higher unfitness. So leadership moves only towards
 * fitter replicas, and never between equals.
 */
export class GroupCandidacy implements Candidacy {
  /** See `RaftGroup.setLeaderEligible`. 0 while the replica is eligible. */
  severity = 0;
  /** This replica has abdicated because its appends were lost, and no leader has been known since. */
  hasGivenWay = false;
  readonly #host: CandidateHost;
  readonly #group: CandidateGroup;

  constructor(host: CandidateHost, group: CandidateGroup) {
    this.#host = host;
    this.#group = group;
  }

  get unfitness(): number {
    return this.#isCutOff ? UNABLE : this.#localUnfitness;
  }

  get #localUnfitness(): number {
    const { fitness, disk } = this.#host;
    const { isSuspended, isReplaying } = this.#group.applyControl;
    if (isSuspended || fitness.isHandingOver || fitness.declinesForPenalty || !disk.isAlive) return UNABLE;
    const penalty = Math.min(Math.ceil(fitness.penalty), PENALTY_MAX);
    const severity = fitness.severity + this.severity;
    return Math.min(UNABLE, (isReplaying ? REPLAYING : 0) + severity * DIGIT_END + penalty);
  }

  /** A follower that is connected to no quorum would depose its leader, and then lose the election. */
  get #isCutOff(): boolean {
    const { transport } = this.#host.options;
    const group = this.#group;
    if (group.role === 'leader' || transport.reachable === undefined) return false;
    const reachable = new Set(transport.reachable());
    const isReached = (id: number): boolean =>
      id === group.replicaId || id === group.leader || reachable.has(group.nodeOf(id)!);
    return jointVote(group.config.voters, group.config.votersOutgoing, isReached) !== 'won';
  }

  /** Whether it leads only as a last resort, and offers its leadership to every other voter. */
  get avoidsLeading(): boolean {
    const { isSuspended, isReplaying } = this.#group.applyControl;
    return this.#host.fitness.severity + this.severity > 0 || isSuspended || isReplaying;
  }

  get declinesTransfers(): boolean {
    return this.unfitness > PENALTY_MAX;
  }

  get avoidsElections(): boolean {
    return this.avoidsLeading || this.hasGivenWay;
  }

  get refusesElections(): boolean {
    return this.#group.applyControl.lacksState;
  }

  /** The lowest penalty comes first, then the preferred leader, then the application's order. */
  get rank(): number {
    const { groupId, replicaId, preferredLeader } = this.#group;
    // A replica that declines transfers ranks last: it is about to stop, or would pass the leadership on.
    const fitness = Math.max(0, PENALTY_MAX - this.#localUnfitness);
    const tier = 2 * fitness + Number(replicaId === preferredLeader);
    return tier * RANK_END + (this.#host.options.electionRank(groupId, replicaId) >>> 0);
  }
}
