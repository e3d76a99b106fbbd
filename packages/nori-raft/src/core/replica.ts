import { mustAscend, mustHold } from 'nori-observe/invariants';
import { payloadBytes } from '../entry-size.js';
import { corruptState, RaftError, REPLACE_REPLICA } from '../errors.js';
import { none, withLast } from '../short-list.js';
import type { ConfState, Entry, EntryType, Message, ReadState, Role } from '../types.js';
import type { Behaviour } from './behaviour.js';
import { HeartbeatRounds } from './heartbeat-rounds.js';
import { type Membership, restoreMembership } from './membership.js';
import { blankMessage } from './message.js';
import type { Candidacy, FlowControl, ResolvedOptions, Settings } from './options.js';
import type { Progress } from './progress.js';
import { committedIndex, isQuorum } from './quorum.js';
import { ReplicaLog } from './replica-log.js';
import { VoteGuard } from './vote-guard.js';

/** An entry before it has a term and an index. */
export interface Payload {
  readonly type: EntryType;
  readonly data: Uint8Array;
}

/** A replica's part in the first election after its leader was lost; see succession.ts. */
interface Succession {
  /** Fixed for the election, so that two replicas never disagree on their order. */
  readonly rank: number;
  /** The best request that this replica has granted. */
  readonly favourite: Message | undefined;
}

/** Effectively never, but still a small integer that V8 stores without allocation. */
const NEVER_TICKS = 2 ** 30;
const NO_DATA = new Uint8Array(0);
const EMPTY_PAYLOAD: Payload = { type: 'normal', data: NO_DATA };

/**
 * The internal state of a `RaftCore`, and the operations that all roles share. step.ts dispatches messages to
 * leader.ts, follower.ts and candidate.ts.
 *
 *                    +--------------------- higher term, or a leader of this term ----------------------+
 *                    v                                                                                  |
 *     start --> follower -- timeout --> pre-candidate -- quorum would vote --> candidate -- quorum --> leader
 *                    ^                        |                                    |
 *                    +--- quorum rejects -----+------------------------------------+
 *
 * The algorithm is from Ongaro, "Consensus: Bridging Theory and Practice"; the structure follows etcd/raft.
 */
export class Replica implements Membership {
  readonly id: number;
  readonly options: Settings;
  readonly behaviour: Behaviour;
  readonly #random: () => number;
  readonly #onHeartbeat: ((message: Message) => void) | undefined;
  readonly candidacy: Candidacy | undefined;
  readonly flow: FlowControl | undefined;
  readonly log: ReplicaLog;
  readonly guard: VoteGuard;
  term = 0;
  vote = 0;
  /** The latest term known to be durable. */
  durableTerm = 0;
  role: Role = 'follower';
  leader = 0;
  config: ConfState;
  progress: readonly Progress[];
  /** The index as of which `config` is current. */
  configIndex: number;
  /** Votes received in the current election. */
  votes: Map<number, boolean> | undefined;
  /** Ticks since the last message from a leader or, on the leader, since the last quorum check. */
  electionElapsed = 0;
  /** Election timeouts since a leader was last known. */
  leaderlessTimeouts = 0;
  heartbeatElapsed = 0;
  randomizedElectionTicks = 0;
  /** Whether the first election after a leader's loss is ranked. */
  readonly isRanked: boolean;
  succession: Succession | undefined;
  /** The latest times from the caller. Promises not to vote use the monotonic clock, leases the lease clock. */
  nowMs: number;
  leaseNowMs = -Infinity;
  /** The promise that the message being stepped asks for. Undefined: the longest. */
  promiseMs: number | undefined;

  // Leader only.
  transferee = 0;
  /** The unfitness that the transfer in progress states. */
  statedUnfitness = 0;
  /** Leadership transfers aborted in this term. */
  transfersGivenUp = 0;
  /** Rounds up to this one grant no lease, because they started before the last transfer ended. */
  roundsWithoutLease = 0;
  /** See `RaftCore.suspendLeases`. It outlasts the term. */
  areLeasesSuspended = false;
  /** Configuration changes are rejected until this index is applied. */
  pendingConfIndex = 0;
  uncommittedBytes = 0;
  /** While there are any, the leader does not advance its commit index. */
  commitHolds = 0;
  /** Called once, when a hold keeps an entry from being committed. */
  commitDelayListeners: (() => void)[] | undefined;
  readonly rounds = new HeartbeatRounds();

  /** Reads waiting for the next Ready, which starts a round on the leader or forwards them on a follower. */
  newReads: readonly number[] = none();
  newRemoteReads: readonly { readonly from: number; readonly token: number }[] = none();
  /** On a follower: forwarded reads, by the token of their request. */
  readonly forwardedReads = new Map<number, readonly number[]>();
  readStates: readonly ReadState[] = none();
  readsFailed: readonly number[] = none();

  /** To be sent at once. */
  messages: readonly Message[] = none();
  /** Sent once the current unstable state is durable. Messages to this replica are stepped then. */
  messagesAfterAppend: readonly Message[] = none();

  constructor(resolved: ResolvedOptions) {
    const { id, storage, random, appliedIndex, lease, sendHeartbeat, settings: options } = resolved;
    const { hardState, config } = storage.initialState();
    this.id = id;
    this.options = options;
    this.behaviour = resolved.behaviour;
    this.#random = random;
    this.#onHeartbeat = sendHeartbeat;
    this.candidacy = resolved.candidacy;
    this.isRanked = options.preVote && resolved.candidacy !== undefined && 'rank' in resolved.candidacy;
    this.flow = resolved.flow;
    this.nowMs = lease?.nowMs ?? 0;
    this.log = new ReplicaLog(storage, options.applyingBytesMax);
    const members = restoreMembership(config, this.log.lastIndex, options.inflight);
    this.config = members.config;
    this.progress = members.progress;
    if (hardState.commit > this.log.lastIndex) {
      throw corruptState(
        `The stored commit index ${hardState.commit} is beyond the last index, ${this.log.lastIndex}. ` +
          'Entries are missing.',
        REPLACE_REPLICA,
      );
    }
    this.term = hardState.term;
    this.vote = hardState.vote;
    this.log.commitTo(hardState.commit);
    if (appliedIndex !== undefined) {
      if (appliedIndex < this.log.applied || appliedIndex > this.log.committed) {
        throw corruptState(
          `The state machine has applied up to ${appliedIndex}, but the log's committed entries are ` +
            `(${this.log.applied}, ${this.log.committed}].`,
          appliedIndex < this.log.applied
            ? 'The state machine has lost state that the log no longer has. It must install snapshots durably, and ' +
                `report only stored state as its durableIndex. ${REPLACE_REPLICA}`
            : 'Restore whichever is behind from a snapshot.',
        );
      }
      this.log.appliedTo(appliedIndex, 0);
    }
    this.configIndex = this.log.applied;
    if (this.behaviour.checksStoredTerm && this.log.lastTerm > this.term) {
      throw corruptState(
        `The log ends with an entry of term ${this.log.lastTerm}, but the stored term is ${this.term}. ` +
          'A write was lost.',
        REPLACE_REPLICA,
      );
    }
    this.durableTerm = this.term;
    // Term 1 has no leader, so a replica still in it has made no promises.
    const restarted = (this.term > 1 || this.vote !== 0) && lease?.isFirstStart !== true;
    this.guard = new VoteGuard(lease, restarted && !this.#wasAlwaysAlone);
    this.becomeFollower(this.term, 0);
  }

  /**
   * Whether no other replica can be leader or have been recently, so that a restarted sole voter need not wait. A
   * change in the log may have added voters, or removed some that do not know it yet.
   */
  get #wasAlwaysAlone(): boolean {
    return this.isSoleVoter && this.log.lastConfChangeIn(this.log.firstIndex, this.log.lastIndex) === 0;
  }

  // Membership.

  progressOf(id: number): Progress | undefined {
    const { progress } = this;
    for (let i = 0; i < progress.length; i++) if (progress[i]!.id === id) return progress[i];
    return undefined;
  }

  /** Whether this replica may become leader: it is a voter, and is not installing a snapshot. */
  get isPromotable(): boolean {
    const own = this.progressOf(this.id);
    return own !== undefined && !own.learner && this.log.pendingSnapshot === undefined;
  }

  get isSoleVoter(): boolean {
    const { voters, votersOutgoing } = this.config;
    return voters.length === 1 && votersOutgoing.length === 0 && voters[0] === this.id;
  }

  readonly #matchOf = (id: number): number | undefined => this.progressOf(id)?.match;
  readonly #roundOf = (id: number): number | undefined => this.progressOf(id)?.ackedRound;

  /** Commits the quorum's match index if that entry is from this term. Returns whether the commit index advanced. */
  maybeCommit(): boolean {
    mustHold('only a leader commits by counting acknowledgements', this.role === 'leader', this.term);
    const { voters, votersOutgoing } = this.config;
    if (this.commitHolds > 0) {
      const index = committedIndex(voters, votersOutgoing, this.#matchOf);
      if (index > this.log.committed) for (const listener of this.commitDelayListeners?.splice(0) ?? []) listener();
      return false;
    }
    return this.log.maybeCommit(committedIndex(voters, votersOutgoing, this.#matchOf), this.term);
  }

  /** The last heartbeat round that a quorum has acknowledged. */
  get quorumRound(): number {
    const { voters, votersOutgoing } = this.config;
    return committedIndex(voters, votersOutgoing, this.#roundOf);
  }

  /** Whether an entry of this term is committed. Until then, a leader does not know the true commit index. */
  get hasCommittedInTerm(): boolean {
    return this.log.term(this.log.committed) === this.term;
  }

  // Roles.

  #reset(term: number): void {
    mustAscend('the term never goes back', this.term, term);
    if (this.term !== term) {
      this.term = term;
      this.vote = 0;
    }
    this.setLeader(0);
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.#drawElectionTicks();
    this.transferee = 0;
    this.transfersGivenUp = 0;
    this.roundsWithoutLease = 0;
    this.votes = undefined;
    this.succession = undefined;
    const last = this.log.lastIndex;
    for (const pr of this.progress) pr.reset(pr.id === this.id ? last : 0, last + 1);
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.#failReads(this.rounds.reset());
  }

  #drawElectionTicks(): void {
    const { electionTicks } = this.options;
    this.randomizedElectionTicks = electionTicks + Math.floor(this.#random() * electionTicks);
  }

  /** Sets the leader. Reads that were pending with the previous leader fail. */
  setLeader(id: number): void {
    if (this.leader === id) return;
    this.leader = id;
    if (id !== 0) {
      this.leaderlessTimeouts = 0;
      this.succession = undefined;
    }
    for (const tokens of this.forwardedReads.values()) this.#failReads(tokens);
    this.forwardedReads.clear();
    if (this.newReads.length > 0) {
      this.#failReads(this.newReads);
      this.newReads = none();
    }
    this.newRemoteReads = none();
  }

  failOldestForwardedReads(): void {
    for (const [context, tokens] of this.forwardedReads) {
      this.forwardedReads.delete(context);
      this.#failReads(tokens);
      return;
    }
  }

  #failReads(tokens: readonly number[]): void {
    for (const token of tokens) this.readsFailed = withLast(this.readsFailed, token);
  }

  becomeFollower(term: number, leader: number): void {
    this.#reset(term);
    this.setLeader(leader);
    this.role = 'follower';
  }

  becomePreCandidate(): void {
    // A pre-vote changes neither the term nor the vote.
    this.votes = new Map();
    this.setLeader(0);
    this.role = 'pre-candidate';
  }

  becomeCandidate(): void {
    globalThis.NORI_CHECKS && mustHold('a leader does not campaign', this.role !== 'leader', this.term);
    this.#reset(this.term + 1);
    this.votes = new Map();
    this.vote = this.id;
    this.role = 'candidate';
  }

  becomeLeader(): void {
    globalThis.NORI_CHECKS && mustBeElected(this);
    this.#reset(this.term);
    this.setLeader(this.id);
    this.role = 'leader';
    const own = this.progressOf(this.id);
    if (own === undefined) throw new RaftError('RAFT_MISUSE', `Replica ${this.id} cannot lead a group it is not in.`);
    own.becomeReplicate();
    own.recentActive = true;
    // Entries of earlier terms may include a configuration change. By default the next one also waits for this term's
    // first entry (Ongaro's 2015 correction of single-server changes).
    this.pendingConfIndex = this.log.lastIndex + (this.behaviour.confChangeWaitsForOwnEntry ? 1 : 0);
    this.appendPayloads([EMPTY_PAYLOAD]);
  }

  // Shared by all roles.

  /** Queues a message that does not depend on local durability. */
  send(message: Message): void {
    globalThis.NORI_CHECKS && mustNeedNoWrite(this, message);
    this.messages = withLast(this.messages, message);
  }

  /** Sends a heartbeat, or a heartbeat response that does not depend on a pending write. */
  sendHeartbeat(message: Message): void {
    if (this.#onHeartbeat === undefined) this.send(message);
    else this.#onHeartbeat(message);
  }

  /** Queues a vote or an acknowledgement, to be sent once the state that it vouches for is durable. */
  sendAfterAppend(message: Message): void {
    this.messagesAfterAppend = withLast(this.messagesAfterAppend, message);
  }

  /** Whether this is the leader of a single-replica group, in which every durable entry is committed. */
  get isAlone(): boolean {
    return this.role === 'leader' && this.progress.length === 1 && this.isSoleVoter && this.transferee === 0;
  }

  /** Appends as the leader. Returns false if that would exceed `uncommittedBytesMax`. */
  appendPayloads(payloads: readonly Payload[]): boolean {
    if (this.appendEntries(payloads) === undefined) return false;
    // The leader acknowledges its own entries like a follower, once they are durable.
    const ack = blankMessage('append-response', this.id, this.id, this.term);
    ack.index = this.log.lastIndex;
    this.sendAfterAppend(ack);
    return true;
  }

  /**
   * Like {@link appendPayloads}, without the acknowledgement.
   * @returns the entries; undefined if over the limit
   */
  appendEntries(payloads: readonly Payload[]): readonly Entry[] | undefined {
    globalThis.NORI_CHECKS && mustHold('only a leader creates entries', this.role === 'leader', this.term);
    const bytes = payloadBytes(payloads);
    // The limit does not apply when nothing is uncommitted, or to empty entries: a term's first entry and the exit from
    // a joint configuration.
    if (this.uncommittedBytes > 0 && bytes > 0 && this.uncommittedBytes + bytes > this.options.uncommittedBytesMax) {
      return undefined;
    }
    this.uncommittedBytes += bytes;
    const { term } = this;
    const first = this.log.lastIndex + 1;
    const entries: Entry[] = payloads.map(({ type, data }, i) => ({ term, index: first + i, type, data }));
    this.log.append(entries);
    return entries;
  }

  /** The ticks without a leader's message after which this replica campaigns. */
  get timeoutTicks(): number {
    return this.isRanked && this.leader !== 0 ? this.options.electionTicks : this.randomizedElectionTicks;
  }

  get ticksUntilDue(): number {
    const { electionTicks, heartbeatTicks } = this.options;
    // There are no followers to send heartbeats to, and no quorum to lose.
    if (this.isAlone) return NEVER_TICKS;
    if (this.succession !== undefined) return 1;
    if (this.role !== 'leader') return Math.max(1, this.timeoutTicks - this.electionElapsed);
    return Math.max(1, Math.min(heartbeatTicks - this.heartbeatElapsed, electionTicks - this.electionElapsed));
  }

  skipTicks(count: number): void {
    if (this.isAlone) return;
    this.electionElapsed += count;
    if (this.role === 'leader') this.heartbeatElapsed += count;
  }
}

function mustBeElected(r: Replica): void {
  const { id, term, durableTerm, votes, config, log, behaviour } = r;
  mustHold('a leader was a candidate and voted for itself', r.role === 'candidate' && r.vote === id, term, r.vote);
  mustHold('a leader is a voter with no snapshot to install', r.isPromotable, term);
  mustHold("a leader's term is durable", durableTerm === term || !behaviour.waitsForOwnVote, durableTerm, term);
  mustHold('a new leader has no entry of its term', log.lastTerm < term || !behaviour.checksStoredTerm, term);
  mustHold(
    'a majority of each half elects a leader',
    isQuorum(config, (voter) => votes?.get(voter) === true),
    term,
  );
}

function mustNeedNoWrite(r: Replica, { type, to }: Message): void {
  const vouches = type === 'vote-response' || type === 'append-response';
  mustHold('a vote or an acknowledgement waits until it is durable', !vouches, r.term, to);
  const mayHaveLease = r.role === 'leader' && r.transferee === 0;
  mustHold('a leader gives up its lease before it releases the promises', type !== 'timeout-now' || !mayHaveLease, to);
}
