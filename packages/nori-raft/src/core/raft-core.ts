import { entryBytesWith } from '../entry-size.js';
import { RaftError } from '../errors.js';
import { none, withLast, withoutFirst } from '../short-list.js';
import type {
  Activity,
  AppendToken,
  ConfChange,
  ConfState,
  DropReason,
  Entry,
  EntryId,
  HardState,
  LeaderRest,
  Message,
  RaftStatus,
  Ready,
  Role,
  Snapshot,
  SoftState,
} from '../types.js';
import { checkMessage } from './check-message.js';
import { decodeConfChange } from './conf-change-codec.js';
import { campaign } from './election.js';
import {
  abdicate,
  broadcastHeartbeat,
  canStartReads,
  releaseCommits,
  reportSnapshot,
  reportUnreachable,
  startReads,
  transferLeader,
} from './leader.js';
import { blankMessage, NO_ENTRIES } from './message.js';
import { type RaftOptions, resolveOptions } from './options.js';
import type { FollowerProgress } from './progress.js';
import { propose, proposeConfChange, throwNotLeader } from './proposals.js';
import { canQuiesceAsFollower, canQuiesceAsLeader, resumeFollower, resumeLeader } from './quiescence.js';
import { adoptConfig, applyConfChange, autoLeave, configAt, restoreConfig } from './reconfigure.js';
import { type Payload, Replica } from './replica.js';
import { sendAppend, sendNewEntries } from './replicate.js';
import { step, tick } from './step.js';
import { beginSuccession } from './succession.js';

/** A batch of entries that was emitted for applying. */
interface Applying {
  readonly last: number;
  readonly bytes: number;
  readonly payloadBytes: number;
}

/** Entries being applied are accounted for in batches of about this size. */
const APPLYING_BYTES = 64 * 1024;
/** Limit of a follower's read index requests in flight. Lost ones would otherwise accumulate. */
const FORWARDED_READS_MAX = 1024;

const countTo = (id: number, messages: readonly Message[]): number => {
  let count = 0;
  for (let i = 0; i < messages.length; i++) if (messages[i]!.to === id) count++;
  return count;
};

const toPayload = (data: Uint8Array): Payload => ({ type: 'normal', data });

/**
 * One replica of a Raft group, as a deterministic state machine without I/O or timers. The same calls and random
 * numbers always produce the same output. The design follows etcd/raft's `RawNode`.
 *
 * Raft's bugs hide in rare orders of messages, disk writes and crashes, which a replica with its own sockets and timers
 * cannot be made to repeat. So this class only says what must be done, in a *Ready*, and its caller, the *driver*, does
 * it. For example, a follower steps an append. Its next Ready has the entries to store, and an acknowledgement that may
 * be sent only once they are durable. A simulation can crash it between the two.
 *
 * The driver repeats these steps:
 * 1. Input: `tick`, `step`, `propose` and `readIndex` change only the state in memory.
 * 2. `ready` returns the resulting work, once; see {@link Ready}.
 * 3. The driver sends `messages`, and stores the entries and hard state.
 * 4. When they are durable, it sends `afterAppend` and calls `appendDone`. This is when the replica counts its own vote
 *    or its own copy of the entries.
 * 5. It applies `committed` and calls `applyDone`.
 *
 * Steps 3 to 5 may be asynchronous, and the next Ready may be taken before they finish. Report them in order.
 *
 * Invariants (SPEC.md lists all, with their tests):
 * - applied <= committed <= last index. The term, commit index and applied index never decrease.
 * - A vote or append acknowledgement leaves only through `afterAppend`, so it is durable before it counts.
 * - A leader commits an entry of its own term once a quorum has it durably, and earlier entries only with it.
 * - An entry is emitted for applying only when it is committed and locally durable.
 * - A configuration change takes effect when it is applied. At most one is pending.
 * - A message that is dropped changes nothing.
 */
export class RaftCore {
  readonly #r: Replica;
  // The hard state and soft state as last emitted.
  #emittedTerm = 0;
  #emittedVote = 0;
  #emittedCommit = 0;
  #emittedLeader = 0;
  #emittedRole: Role = 'follower';
  readonly #appliesUnstable: boolean;
  #applying: readonly Applying[] = none();
  /** Indexes of configuration changes that were emitted and are not applied yet. */
  #confChangesDue: readonly number[] = none();
  /** Snapshots that were emitted and are not installed yet, oldest first. */
  #installing: readonly Snapshot[] = none();
  /** Starts at a random number, so that a response to a read from before a restart matches no new read. */
  #nextReadToken: number;
  #dropped: Partial<Record<DropReason, number>> = {};

  /** @throws RaftError RAFT_INVALID_OPTION, RAFT_CORRUPT_STATE */
  constructor(options: RaftOptions) {
    this.#r = new Replica(resolveOptions(options));
    this.#appliesUnstable = this.#r.behaviour.appliesUnstable;
    this.#markHardStateEmitted();
    this.#nextReadToken = Math.floor(options.random() * 2 ** 52) + 1;
  }

  get id(): number {
    return this.#r.id;
  }

  get term(): number {
    return this.#r.term;
  }

  get role(): Role {
    return this.#r.role;
  }

  /** The leader's ID in this term; 0 if unknown. */
  get leader(): number {
    return this.#r.leader;
  }

  get commitIndex(): number {
    return this.#r.log.committed;
  }

  get appliedIndex(): number {
    return this.#r.log.applied;
  }

  /** The last index that was emitted for applying. */
  get applyingIndex(): number {
    return this.#r.log.applying;
  }

  get lastIndex(): number {
    return this.#r.log.lastIndex;
  }

  /** Entries up to here are durable in the storage. Later ones are in the core's memory. */
  get stableIndex(): number {
    return this.#r.log.durable;
  }

  /** The term of an entry, or of the one before the first; undefined for any other index. */
  termAt(index: number): number | undefined {
    return this.#r.log.term(index);
  }

  /** The entries in [from, to) that fit in `bytesMax`, durable or not; undefined if they are compacted. */
  entries(from: number, to: number, bytesMax: number): readonly Entry[] | undefined {
    return this.#r.log.slice(from, Math.min(to, this.lastIndex + 1), bytesMax);
  }

  /**
   * The lowest index held by the responsive followers that are replicating or receiving a snapshot. They need no
   * earlier entries. Infinity if there are none, or if this replica is not the leader.
   */
  get lowestMatch(): number {
    let lowest = Infinity;
    if (this.#r.role !== 'leader') return lowest;
    for (const { match, next, recentActive, wasActive, state } of this.#r.progress) {
      if (state === 'probe' || !(recentActive || wasActive)) continue;
      const held = state === 'replicate' ? match : next - 1;
      if (held < lowest) lowest = held;
    }
    return lowest;
  }

  /** On the leader, visits each replica that is silent, is not replicating, or lacks applied entries. */
  forLagging(visit: (replicaId: number, isSilent: boolean) => void): void {
    const { role, id: own, progress, log } = this.#r;
    if (role !== 'leader') return;
    for (const { id, recentActive, wasActive, state, next } of progress) {
      if (id === own) continue;
      const isSilent = !(recentActive || wasActive);
      if (state !== 'replicate' || next <= log.applied || isSilent) visit(id, isSilent);
    }
  }

  /** On the leader, a replica's match index, or the index of the snapshot in flight to it. 0 if unknown. */
  heldBy(replicaId: number): number {
    const progress = this.#r.role === 'leader' ? this.#r.progressOf(replicaId) : undefined;
    if (progress === undefined) return 0;
    return progress.state === 'snapshot' ? progress.next - 1 : progress.match;
  }

  /** On the leader, a live view of each replica's progress, including its own. Empty in any other role. */
  get progress(): readonly FollowerProgress[] {
    return this.#r.role === 'leader' ? this.#r.progress : none();
  }

  /** Target of the leadership transfer in progress; 0: none. */
  get transferee(): number {
    return this.#r.transferee;
  }

  /** The current configuration: the last one applied. */
  get config(): ConfState {
    return this.#r.config;
  }

  // Input.

  /**
   * Advances the election and heartbeat timers by one tick.
   * @param nowMs a monotonic clock, which may stop while the machine is suspended
   * @param leaseNowMs the lease clock, which must not stop. Default: `nowMs`
   */
  tick(nowMs: number, leaseNowMs: number = nowMs): void {
    this.#setNow(nowMs, leaseNowMs);
    tick(this.#r);
  }

  /** Makes a leader start a heartbeat round ahead of its timer. Times are as in {@link RaftCore.tick}. */
  heartbeat(nowMs: number, leaseNowMs: number = nowMs): void {
    const r = this.#r;
    if (r.role !== 'leader' || r.isAlone) return;
    this.#setNow(nowMs, leaseNowMs);
    r.heartbeatElapsed = 0;
    broadcastHeartbeat(r);
  }

  /** Ticks until the next heartbeat or election, unless other input comes first. */
  get ticksUntilDue(): number {
    return this.#r.ticksUntilDue;
  }

  /**
   * Advances the timers by fewer than {@link RaftCore.ticksUntilDue} ticks. With many idle groups, this is cheaper than
   * calling {@link RaftCore.tick} for each.
   */
  skipTicks(count: number): void {
    this.#r.skipTicks(count);
  }

  /**
   * The role in which this replica may be quiesced ("rest"), or false. It may when it would only exchange identical
   * heartbeats; for a leader, all followers must have its whole log. A driver may then exchange the heartbeats itself;
   * see {@link RaftCore.resumeLeader}. When in doubt, this is false.
   */
  get mayRest(): 'leader' | 'follower' | false {
    const { role } = this.#r;
    if (role === 'leader') return canQuiesceAsLeader(this.#r) && !this.hasReady() ? 'leader' : false;
    return canQuiesceAsFollower(this.#r) && !this.hasReady() ? 'follower' : false;
  }

  /**
   * Wakes a quiesced leader, passing the heartbeat rounds that the driver started for it and the last round that each
   * replica acknowledged. Call it before any other method.
   */
  resumeLeader(rest: LeaderRest): void {
    const { startsMs } = rest;
    if (startsMs.length > 0) this.#setNow(this.#r.nowMs, startsMs[startsMs.length - 1]!);
    resumeLeader(this.#r, rest);
  }

  /**
   * Wakes a quiesced follower. `nowMs` is when the driver last acknowledged a heartbeat for it; each must have equalled
   * the last one stepped, except for its round. Call it before any other method.
   * @param promiseMs how long after `nowMs` the longest of their promises ends; see {@link RaftCore.step}
   */
  resumeFollower(nowMs: number, promiseMs?: number): void {
    this.#setNow(nowMs, this.#r.leaseNowMs);
    resumeFollower(this.#r, promiseMs);
  }

  /** Ticks until the leader's next quorum check. */
  get ticksUntilQuorumCheck(): number {
    return Math.max(1, this.#r.options.electionTicks - this.#r.electionElapsed);
  }

  /** Whether this leader has recently heard from a replica. */
  activityOf(id: number): Activity | undefined {
    return this.#r.progressOf(id);
  }

  /** The number of the last heartbeat round; 0: none. */
  get heartbeatRound(): number {
    return this.#r.rounds.last;
  }

  /** The number of leadership transfers that this leader has aborted in its term. */
  get transfersGivenUp(): number {
    return this.#r.transfersGivenUp;
  }

  /**
   * Handles a message. It never throws because of a message's content. Times are as in {@link RaftCore.tick}.
   * @param promiseMs if the sender leads, how long not to vote; see `LeaseOptions.leaseEndMs`. Default:
   * `electionTimeoutMinMs`
   * @returns why the message was dropped, if it was
   */
  step(message: Message, nowMs: number, leaseNowMs: number = nowMs, promiseMs?: number): DropReason | undefined {
    this.#setNow(nowMs, leaseNowMs);
    this.#r.promiseMs = promiseMs;
    const reason = checkMessage(this.#r, message) ?? step(this.#r, message);
    if (reason !== undefined) this.#dropped[reason] = (this.#dropped[reason] ?? 0) + 1;
    return reason;
  }

  /**
   * Proposes an entry. It is committed when {@link Ready.committed} has an entry with the returned ID, and lost if
   * another entry has its index. A forwarded proposal returns (0, 0).
   * @throws RaftError RAFT_NOT_LEADER, RAFT_PROPOSAL_DROPPED, RAFT_TRANSFER_IN_PROGRESS, RAFT_ENTRY_TOO_LARGE
   */
  propose(data: Uint8Array): EntryId {
    return propose(this.#r, [{ type: 'normal', data }]);
  }

  /**
   * Proposes a batch of entries, all or none.
   * @returns the ID of the last entry
   * @throws as {@link RaftCore.propose}
   */
  proposeMany(data: readonly Uint8Array[]): EntryId {
    if (data.length === 0) throw new RaftError('RAFT_MISUSE', 'Nothing was proposed: the list is empty.');
    return propose(this.#r, data.map(toPayload));
  }

  /**
   * The fast path for the leader of a single-replica group: appends a batch without a Ready. Store the returned
   * entries, then call {@link RaftCore.storedAlone}.
   * @returns the entries; undefined if the fast path does not apply, in which case use {@link RaftCore.proposeMany}
   */
  proposeAlone(data: readonly Uint8Array[]): readonly Entry[] | undefined {
    const r = this.#r;
    if (!r.isAlone || this.hasReady()) return undefined;
    for (let i = 0; i < data.length; i++) if (data[i]!.length > r.options.entryBytesMax) return undefined;
    const entries = r.appendEntries(data.map(toPayload));
    if (entries !== undefined) r.log.acceptUnstable();
    return entries;
  }

  /**
   * Reports that the entries from {@link RaftCore.proposeAlone} are durable up to (`term`, `index`).
   * @returns the entries to apply now. There may also be a Ready.
   */
  storedAlone(term: number, index: number): readonly Entry[] {
    const r = this.#r;
    if (!r.isAlone || r.term !== term) {
      // The membership or term has changed since the proposal. The write still counts.
      const ack = blankMessage('append-response', r.id, r.id, term);
      ack.index = index;
      this.appendDone({ term, index, logTerm: term, snapshotIndex: 0, acks: [ack] });
      return NO_ENTRIES;
    }
    r.progressOf(r.id)!.maybeUpdate(index);
    r.maybeCommit();
    r.log.stableTo(index, term);
    // The commit index is stored with the next write.
    this.#markHardStateEmitted();
    const committed = r.log.nextCommitted(this.#appliesUnstable);
    if (committed.length > 0) this.#markApplying(committed);
    return committed;
  }

  /** The hard state as last emitted. */
  get lastHardState(): HardState {
    return { term: this.#emittedTerm, vote: this.#emittedVote, commit: this.#emittedCommit };
  }

  /**
   * Proposes a configuration change. The next one is rejected until this one is applied.
   * @throws RaftError as {@link RaftCore.propose}, and RAFT_CONF_CHANGE_PENDING, RAFT_CONF_CHANGE_INVALID
   */
  proposeConfChange(change: ConfChange): EntryId {
    return proposeConfChange(this.#r, change);
  }

  /**
   * Applies a committed configuration change. Call it for each committed `conf-change` entry, in order, before
   * {@link RaftCore.applyDone}.
   * @returns the new configuration, to be stored with the state machine's applied index
   */
  applyConfChange(entry: Entry): ConfState {
    if (entry.type !== 'conf-change')
      throw new RaftError('RAFT_MISUSE', `Entry ${entry.index} is not a configuration change.`);
    this.#confChangesAppliedTo(entry.index);
    return applyConfChange(this.#r, entry.index, decodeConfChange(entry.data));
  }

  /**
   * Requests an index at which a read is linearizable (ReadIndex). A later Ready returns the token in `readStates`,
   * with the index to apply first, or in `readsFailed`. If messages are lost it may never come, so set a timeout. All
   * reads between two Readys share one round of messages.
   * @returns the read's token, unique across restarts
   * @throws RaftError RAFT_NOT_LEADER if no leader is known
   */
  readIndex(): number {
    if (this.#r.leader === 0) throwNotLeader(this.#r);
    const token = this.#nextReadToken++;
    this.#r.newReads = withLast(this.#r.newReads, token);
    return token;
  }

  /**
   * If this leader holds a lease, returns the index to apply before a local read; otherwise undefined. After the read,
   * check {@link RaftCore.leaseExpiresAtMs} against a new clock reading before responding.
   */
  leaseRead(leaseNowMs: number): number | undefined {
    return leaseNowMs < this.leaseExpiresAtMs ? this.#r.log.committed : undefined;
  }

  /** The longest duration of a lease from the start of an acknowledged round; 0 if leases are off. */
  get leaseMs(): number {
    return this.#r.guard.leaseMs;
  }

  /** Whether this replica is the only voter. */
  get isSoleVoter(): boolean {
    return this.#r.isSoleVoter;
  }

  /**
   * Until when, on the lease clock, no other replica can be leader; 0: no lease. A sole voter's lease is infinite,
   * because no replica can win an election in the next configuration without its vote.
   */
  get leaseExpiresAtMs(): number {
    const r = this.#r;
    const { leaseMs } = r.guard;
    if (leaseMs === 0 || r.role !== 'leader' || r.transferee !== 0 || !r.hasCommittedInTerm) return 0;
    if (this.isSoleVoter) return Number.POSITIVE_INFINITY;
    if (r.areLeasesSuspended) return 0;
    if (r.rounds.confirmed <= r.roundsWithoutLease || r.rounds.confirmedEndMs === undefined) return 0;
    return r.rounds.confirmedEndMs;
  }

  /** While this is set, a leader with other voters has no lease and does not rest, because their promises are too short. */
  suspendLeases(isSuspended: boolean): void {
    const r = this.#r;
    if (r.areLeasesSuspended) r.roundsWithoutLease = r.rounds.last;
    r.areLeasesSuspended = isSuspended;
  }

  /** The lease expiry of a leader that may rest, once a quorum has acknowledged its last round; 0: no lease. */
  get pendingLeaseEndMs(): number {
    const { rounds, roundsWithoutLease, guard } = this.#r;
    return guard.leaseMs === 0 || rounds.last <= roundsWithoutLease ? 0 : rounds.lastEndMs;
  }

  /**
   * Transfers leadership to a voter. Proposals are rejected meanwhile, and the transfer is aborted after an election
   * timeout.
   * @param unfitness a non-negative integer that the leader states to the voter; see `Candidacy.unfitness`
   * @throws RaftError RAFT_NOT_LEADER
   */
  transferLeader(to: number, unfitness = 0): void {
    const r = this.#r;
    if (r.role === 'leader') transferLeader(r, to, unfitness);
    else if (r.options.forwardProposals && r.leader !== 0)
      r.send(blankMessage('transfer-leader', to, r.leader, r.term));
    else throwNotLeader(r);
  }

  /**
   * Makes a leader that cannot commit step down, and tells a voter to campaign at once. Unlike a transfer, it does not
   * wait for that voter to have all entries, so the uncommitted ones may be lost.
   * @param unfitness as for {@link RaftCore.transferLeader}
   * @throws RaftError RAFT_NOT_LEADER
   */
  abdicate(to: number, unfitness = 0): void {
    const r = this.#r;
    if (r.role !== 'leader') throwNotLeader(r);
    if (to !== r.id && r.progressOf(to)?.learner === false) abdicate(r, to, unfitness);
  }

  /** Starts an election if this replica may. With leases, it may not shortly after hearing from a leader. */
  campaign(nowMs: number): void {
    this.#setNow(nowMs, this.#r.leaseNowMs);
    campaign(this.#r, 0);
  }

  /**
   * Forgets the leader, so that this follower can vote without waiting for its election timer. Lease promises still
   * hold.
   */
  forgetLeader(): void {
    const r = this.#r;
    if (r.role === 'follower' && !r.behaviour.tickBasedReads) r.setLeader(0);
  }

  /**
   * Makes a follower give up a leader that seems to have crashed. With `Candidacy.rank`, it asks for pre-votes as soon
   * as its lease promise allows. Otherwise this is {@link RaftCore.forgetLeader}.
   */
  suspectLeader(nowMs: number): void {
    const r = this.#r;
    this.#setNow(nowMs, r.leaseNowMs);
    if (r.isRanked && r.role === 'follower' && r.leader !== 0) beginSuccession(r);
    else this.forgetLeader();
  }

  /** The transport could not deliver to `id`. */
  reportUnreachable(id: number): void {
    reportUnreachable(this.#r, id);
  }

  /** Retries snapshots that the storage could not provide. Otherwise they wait for the next heartbeat response. */
  retrySnapshots(): void {
    if (this.#r.role === 'leader') sendNewEntries(this.#r);
  }

  /**
   * Keeps a leader from advancing its commit index until {@link RaftCore.releaseCommits}. Holds may overlap.
   * @param onDelay called at most once, when the holds keep back an entry that a quorum has. It must not call the core
   */
  holdCommits(onDelay?: () => void): void {
    this.#r.commitHolds++;
    if (onDelay !== undefined) this.#r.commitDelayListeners = [...(this.#r.commitDelayListeners ?? []), onDelay];
  }

  /** Ends one hold. There may be a Ready afterwards. */
  releaseCommits(): void {
    releaseCommits(this.#r);
  }

  /** Resumes appends to a follower for which flow control returned `wait`. */
  resumeAppends(id: number): void {
    const r = this.#r;
    const pr = r.role === 'leader' && id !== r.id ? r.progressOf(id) : undefined;
    if (pr?.state === 'replicate') while (sendAppend(r, pr, 'if-entries')) {}
  }

  /** As the leader, sends a follower the commit index now, instead of with its next append or heartbeat. */
  sendCommit(id: number): void {
    const r = this.#r;
    const follower = r.role === 'leader' && id !== r.id ? r.progressOf(id) : undefined;
    if (follower?.canBumpCommit(r.log.committed)) sendAppend(r, follower, 'even-if-empty');
  }

  /** Reports that a snapshot transfer to `id` has succeeded or failed. */
  reportSnapshot(id: number, ok: boolean): void {
    reportSnapshot(this.#r, id, ok);
  }

  // Output.

  /** Whether {@link RaftCore.ready} has any work. */
  hasReady(): boolean {
    const r = this.#r;
    return (
      r.messages.length > 0 ||
      r.messagesAfterAppend.length > 0 ||
      r.log.hasNextUnstable ||
      r.log.hasNextCommitted(this.#appliesUnstable) ||
      r.readStates.length > 0 ||
      r.readsFailed.length > 0 ||
      this.#hasNewReads() ||
      r.log.nextSnapshot !== undefined ||
      r.leader !== this.#emittedLeader ||
      r.role !== this.#emittedRole ||
      this.#hasNewHardState()
    );
  }

  /** Returns all outstanding work; see {@link Ready}. Each piece of work is returned only once. */
  ready(): Ready {
    const r = this.#r;
    const { log } = r;
    if (this.#hasNewReads()) this.#sendReads();
    const softState = this.#takeSoftState();
    const hardState = this.#hasNewHardState() ? this.#hardState() : undefined;
    const isVoteNew = r.term !== this.#emittedTerm || r.vote !== this.#emittedVote;
    if (hardState !== undefined) this.#markHardStateEmitted();
    const entries = log.nextUnstable();
    const snapshot = log.nextSnapshot;
    const committed = log.nextCommitted(this.#appliesUnstable);
    const { messages, readStates, readsFailed } = r;
    if (messages.length > 0) r.messages = none();
    if (readStates.length > 0) r.readStates = none();
    if (readsFailed.length > 0) r.readsFailed = none();
    let afterAppend: readonly Message[] = none();
    let acks: readonly Message[] = none();
    if (r.messagesAfterAppend.length > 0 && r.behaviour.singleAckList) {
      // etcd delivers local and remote acknowledgements in one ordered list.
      acks = r.messagesAfterAppend;
      r.messagesAfterAppend = none();
    } else if (r.messagesAfterAppend.length > 0) {
      const all = r.messagesAfterAppend;
      r.messagesAfterAppend = none();
      const ownCount = countTo(r.id, all);
      if (ownCount === all.length) acks = all;
      else if (ownCount === 0) afterAppend = all;
      else {
        acks = all.filter(({ to }) => to === r.id);
        afterAppend = all.filter(({ to }) => to !== r.id);
      }
    }
    const unstable = log.hasUnstableEntries;
    const token: AppendToken = {
      term: r.term,
      index: unstable ? log.lastIndex : 0,
      logTerm: unstable ? log.lastTerm : 0,
      snapshotIndex: snapshot === undefined ? 0 : snapshot.index,
      acks,
    };
    if (snapshot !== undefined) this.#installing = withLast(this.#installing, snapshot);
    log.acceptUnstable();
    if (committed.length > 0) this.#markApplying(committed);
    const mustSync = entries.length > 0 || isVoteNew || (snapshot !== undefined && r.behaviour.syncsSnapshots);
    return {
      softState,
      hardState,
      snapshot,
      entries,
      messages,
      afterAppend,
      committed,
      readStates,
      readsFailed,
      mustSync,
      token,
    };
  }

  /** Reports that the writes of the token's Ready, and of all earlier ones, are durable. */
  appendDone(token: AppendToken): void {
    const r = this.#r;
    if (token.term > r.durableTerm) r.durableTerm = token.term;
    for (let i = 0; i < token.acks.length; i++) step(r, token.acks[i]!);
    // The ABA problem: in a later term, the entries may have been replaced and then restored with the same (term,
    // index). This write then proves nothing about what ends up on disk. The write of the new term covers them.
    if (token.index !== 0 && token.term === r.term) r.log.stableTo(token.index, token.logTerm);
    if (token.snapshotIndex !== 0) this.#installed(token.snapshotIndex);
  }

  /**
   * Reports that the committed entries up to `index` are applied.
   * @throws RaftError RAFT_MISUSE
   */
  applyDone(index: number): void {
    const r = this.#r;
    if (index > r.log.applying) {
      throw new RaftError(
        'RAFT_MISUSE',
        `Cannot report entry ${index} as applied: Ready has only returned entries up to ${r.log.applying}.`,
      );
    }
    if (this.#confChangesDue.length > 0 && this.#confChangesDue[0]! <= index) {
      throw new RaftError(
        'RAFT_MISUSE',
        `Entry ${this.#confChangesDue[0]} changes the configuration: call applyConfChange for it first.`,
      );
    }
    this.#appliedTo(index);
  }

  #appliedTo(index: number): void {
    const r = this.#r;
    let bytes = 0;
    let payload = 0;
    while (this.#applying.length > 0 && this.#applying[0]!.last <= index) {
      const batch = this.#applying[0]!;
      this.#applying = withoutFirst(this.#applying);
      bytes += batch.bytes;
      payload += batch.payloadBytes;
    }
    r.log.appliedTo(Math.max(index, r.log.applied), bytes);
    autoLeave(r);
    r.uncommittedBytes = Math.max(0, r.uncommittedBytes - payload);
  }

  #confChangesAppliedTo(index: number): void {
    while (this.#confChangesDue.length > 0 && this.#confChangesDue[0]! <= index) {
      this.#confChangesDue = withoutFirst(this.#confChangesDue);
    }
  }

  /** The snapshot at `index` is durable and installed, so earlier entries need not be applied. */
  #installed(index: number): void {
    const r = this.#r;
    const snapshot = this.#installing[0]!;
    this.#installing = withoutFirst(this.#installing);
    r.log.stableSnapshotTo(index);
    if (r.behaviour.restoresConfigAfterInstall) restoreConfig(r, snapshot);
    this.#confChangesAppliedTo(index);
    this.#appliedTo(index);
  }

  // Suspending and replacing the state machine.

  /** Limits the bytes that are emitted and not applied yet, below `applyingBytesMax`. At 0, no entries are emitted. */
  limitApplying(bytesMax: number): void {
    this.#r.log.applyingBytesLimit = bytesMax;
  }

  /** Reports that the driver has dropped the entries that it had not applied. They will be emitted again. */
  rewindApplying(): void {
    this.#r.log.rewindApplying();
    this.#applying = none();
    this.#confChangesDue = none();
    // Entries that are skipped or dropped would never be subtracted.
    this.#r.uncommittedBytes = 0;
  }

  /** Whether a configuration change is committed but not applied. The replica does not campaign meanwhile. */
  hasUnappliedConfChange(): boolean {
    return this.#r.log.hasUnappliedConfChange();
  }

  /**
   * Reports that the entry at `snapshot` is committed, as learned from a replica that has applied it and need not lead.
   * No other snapshot may be pending.
   * @returns true if the log has that entry and is kept: call {@link RaftCore.skipApplyingTo} once the entry is
   * durable. Otherwise the log is reset, and the next Ready carries the snapshot as if the leader had sent it.
   */
  adoptCommitted(snapshot: Snapshot): boolean {
    const r = this.#r;
    if (r.log.matches(snapshot.index, snapshot.term)) {
      r.log.commitTo(snapshot.index);
      return true;
    }
    // A leader that lacks a committed entry has been deposed, and a candidate asked for votes with another log.
    if (snapshot.term > r.term || r.role !== 'follower') r.becomeFollower(Math.max(r.term, snapshot.term), 0);
    r.log.restore(snapshot);
    return false;
  }

  /**
   * Reports that the state machine was replaced by the state at a committed, durable entry, at or after the applied
   * index. No apply may be in progress.
   */
  skipApplyingTo(snapshot: Snapshot): void {
    this.rewindApplying();
    adoptConfig(this.#r, snapshot);
    this.#appliedTo(snapshot.index);
  }

  /** The last committed entry up to `indexMax`, with the configuration after it. No snapshot may be pending. */
  lastCommitted(indexMax: number): EntryId & { readonly config: ConfState } {
    const { log } = this.#r;
    const index = Math.max(log.applied, Math.min(log.committed, indexMax));
    return { term: log.term(index)!, index, config: configAt(this.#r, index) };
  }

  /** A copy of the replica's state, for monitoring. */
  status(): RaftStatus {
    const r = this.#r;
    return {
      id: r.id,
      ...this.#hardState(),
      leader: r.leader,
      role: r.role,
      applied: r.log.applied,
      firstIndex: r.log.firstIndex,
      lastIndex: r.log.lastIndex,
      durableIndex: r.log.durable,
      config: r.config,
      transferee: r.transferee,
      uncommittedBytes: r.uncommittedBytes,
      heartbeatRounds: r.rounds.last,
      progress: r.role === 'leader' ? r.progress.map((pr) => pr.status()) : [],
      dropped: { ...NOTHING_DROPPED, ...this.#dropped },
    };
  }

  /**
   * For timing tests: sets the election timeout until the role changes.
   * @internal
   */
  setRandomizedElectionTicks(ticks: number): void {
    this.#r.randomizedElectionTicks = ticks;
  }

  #setNow(nowMs: number, leaseNowMs: number): void {
    const r = this.#r;
    if (nowMs > r.nowMs) r.nowMs = nowMs;
    if (leaseNowMs > r.leaseNowMs) r.leaseNowMs = leaseNowMs;
  }

  #markHardStateEmitted(): void {
    this.#emittedTerm = this.#r.term;
    this.#emittedVote = this.#r.vote;
    this.#emittedCommit = this.#r.log.committed;
  }

  #hardState(): HardState {
    return { term: this.#r.term, vote: this.#r.vote, commit: this.#r.log.committed };
  }

  #hasNewHardState(): boolean {
    const r = this.#r;
    return r.term !== this.#emittedTerm || r.vote !== this.#emittedVote || r.log.committed !== this.#emittedCommit;
  }

  #takeSoftState(): SoftState | undefined {
    const { leader, role } = this.#r;
    if (leader === this.#emittedLeader && role === this.#emittedRole) return undefined;
    this.#emittedLeader = leader;
    this.#emittedRole = role;
    return { leader, role };
  }

  #hasNewReads(): boolean {
    const r = this.#r;
    return r.role === 'leader' ? canStartReads(r) : r.newReads.length > 0 && r.leader !== 0;
  }

  #sendReads(): void {
    const r = this.#r;
    if (r.role === 'leader') {
      startReads(r);
      return;
    }
    if (r.forwardedReads.size >= FORWARDED_READS_MAX) r.failOldestForwardedReads();
    const m = blankMessage('read-index', r.id, r.leader, 0);
    m.context = r.newReads[0]!;
    r.forwardedReads.set(m.context, r.newReads);
    r.newReads = none();
    r.send(m);
  }

  #markApplying(committed: readonly Entry[]): void {
    for (let i = 0; i < committed.length; i++) {
      const { type, index } = committed[i]!;
      if (type === 'conf-change') this.#confChangesDue = withLast(this.#confChangesDue, index);
    }
    this.#r.log.acceptApplying(committed, this.#appliesUnstable);
    let from = 0;
    let bytes = 0;
    for (let i = 0; i < committed.length; i++) {
      bytes += committed[i]!.data.length;
      // Account in small batches, so that each frees its share of the limits as soon as it is applied.
      if (bytes < APPLYING_BYTES && i < committed.length - 1) continue;
      const { index: last } = committed[i]!;
      const part = { last, bytes: bytes + (i + 1 - from) * entryBytesWith(0), payloadBytes: bytes };
      this.#applying = withLast(this.#applying, part);
      from = i + 1;
      bytes = 0;
    }
  }
}

const NOTHING_DROPPED: Readonly<Record<DropReason, number>> = {
  'wrong-address': 0,
  'unknown-replica': 0,
  malformed: 0,
  'far-future': 0,
  'entries-lost': 0,
  'too-large': 0,
  'stale-term': 0,
  'leader-alive': 0,
  'not-leader': 0,
  refused: 0,
};
