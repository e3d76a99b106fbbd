// One replica of a Raft group, as a state machine without I/O. See README.md for how to drive it; types.ts for what goes
// in and out. The same calls with the same random numbers always give the same answers.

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
import { canStartReads, reportSnapshot, reportUnreachable, startReads, transferLeader } from './leader.js';
import { blankMessage, NO_ENTRIES } from './message.js';
import { type RaftOptions, resolveOptions } from './options.js';
import type { FollowerProgress } from './progress.js';
import { propose, proposeConfChange, throwNotLeader } from './proposals.js';
import { canQuiesceAsFollower, canQuiesceAsLeader, resumeFollower, resumeLeader } from './quiescence.js';
import { applyConfChange, autoLeave, restoreConfig } from './reconfigure.js';
import { type Payload, Replica } from './replica.js';
import { sendAppend, sendNewEntries } from './replicate.js';
import { step, tick } from './step.js';

/** Entries handed out to be applied. */
interface Applying {
  readonly last: number;
  readonly bytes: number;
  readonly payloadBytes: number;
}

/** Entries that are applied count as one up to here. */
const APPLYING_BYTES = 64 * 1024;
/** Questions of a follower that wait for answers; lost ones would wait for ever. */
const FORWARDED_READS_MAX = 1024;

const countTo = (id: number, messages: readonly Message[]): number => {
  let count = 0;
  for (let i = 0; i < messages.length; i++) if (messages[i]!.to === id) count++;
  return count;
};

const toPayload = (data: Uint8Array): Payload => ({ type: 'normal', data });

/** One replica of a Raft group. */
export class RaftCore {
  readonly #r: Replica;
  // The hard state and the soft state that were handed out last.
  #emittedTerm = 0;
  #emittedVote = 0;
  #emittedCommit = 0;
  #emittedLeader = 0;
  #emittedRole: Role = 'follower';
  readonly #appliesUnstable: boolean;
  #applying: readonly Applying[] = none();
  /** Configuration changes handed out and not applied yet, by index. */
  #confChangesDue: readonly number[] = none();
  /** Received snapshots handed out and not installed yet, oldest first. */
  #installing: readonly Snapshot[] = none();
  /** Reads are numbered from a random number on, so that an answer to a read from before a restart cannot be mistaken. */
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

  /** Id of the leader of this term; 0: unknown. */
  get leader(): number {
    return this.#r.leader;
  }

  get commitIndex(): number {
    return this.#r.log.committed;
  }

  get appliedIndex(): number {
    return this.#r.log.applied;
  }

  get lastIndex(): number {
    return this.#r.log.lastIndex;
  }

  /**
   * What all followers hold that keep up with this leader, or will hold once the snapshot on its way to them is installed: their logs need
   * nothing before it. Infinity: there are none.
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

  /** Calls `tell` with each replica that this leader has not heard of lately, or that lacks what was applied before. */
  forLagging(visit: (replicaId: number, isSilent: boolean) => void): void {
    const { role, id: own, progress, log } = this.#r;
    if (role !== 'leader') return;
    for (const { id, recentActive, wasActive, state, next } of progress) {
      if (id === own) continue;
      const isSilent = !(recentActive || wasActive);
      if (state !== 'replicate' || next <= log.applied || isSilent) visit(id, isSilent);
    }
  }

  /** Up to where this leader knows that a replica's log is as its own, or will be with the snapshot on its way; 0: it does not know. */
  heldBy(replicaId: number): number {
    const progress = this.#r.role === 'leader' ? this.#r.progressOf(replicaId) : undefined;
    if (progress === undefined) return 0;
    return progress.state === 'snapshot' ? progress.next - 1 : progress.match;
  }

  /** What this leader knows of each replica, itself included, without a copy. Empty in any other role. */
  get progress(): readonly FollowerProgress[] {
    return this.#r.role === 'leader' ? this.#r.progress : none();
  }

  /** Target of the leadership transfer in progress; 0: none. */
  get transferee(): number {
    return this.#r.transferee;
  }

  /** The configuration in force: the last one that was applied. */
  get config(): ConfState {
    return this.#r.config;
  }

  /** @deprecated Does nothing. */
  prefetch(_level: number): number {
    return 0;
  }

  // Input.

  /**
   * One tick of the caller's timer has passed.
   * @param nowMs the caller's monotonic clock; it may stand still while the machine sleeps
   * @param leaseNowMs the clock of leases: it must not stand still then. Default: the same
   */
  tick(nowMs: number, leaseNowMs: number = nowMs): void {
    this.#setNow(nowMs, leaseNowMs);
    tick(this.#r);
  }

  /** Ticks until this replica does something by itself, if nothing else happens before: a heartbeat, an election. */
  get ticksUntilDue(): number {
    return this.#r.ticksUntilDue;
  }

  /**
   * So many ticks have passed, fewer than {@link RaftCore.ticksUntilDue}, in which there was nothing to do. With many groups at rest this
   * is cheaper than {@link RaftCore.tick} for each.
   */
  skipTicks(count: number): void {
    this.#r.skipTicks(count);
  }

  /**
   * Whether nothing can come of this replica for now but heartbeats that are the same each time: `leader`, then all that follow hold
   * all there is. A driver may then exchange them without it (see {@link RaftCore.resumeLeader}). Answers false too often rather than
   * too rarely.
   */
  get mayRest(): 'leader' | 'follower' | false {
    const { role } = this.#r;
    if (role === 'leader') return canQuiesceAsLeader(this.#r) && !this.hasReady() ? 'leader' : false;
    return canQuiesceAsFollower(this.#r) && !this.hasReady() ? 'follower' : false;
  }

  /**
   * A leader that rested is told what there was meanwhile: rounds of heartbeats that began for it, and the last round that each replica
   * has answered. To be called before anything else is asked of it.
   */
  resumeLeader(rest: LeaderRest): void {
    const { startsMs } = rest;
    if (startsMs.length > 0) this.#setNow(this.#r.nowMs, startsMs[startsMs.length - 1]!);
    resumeLeader(this.#r, rest);
  }

  /**
   * A follower that rested is told when the last heartbeat that it had stepped came again most recently, the same but for its number, and
   * was answered. To be called before anything else is asked of it.
   */
  resumeFollower(nowMs: number): void {
    this.#setNow(nowMs, this.#r.leaseNowMs);
    resumeFollower(this.#r);
  }

  /** Ticks until a leader asks itself whether it has heard from a quorum. */
  get ticksUntilQuorumCheck(): number {
    return Math.max(1, this.#r.options.electionTicks - this.#r.electionElapsed);
  }

  /** What this leader has heard from another replica. */
  activityOf(id: number): Activity | undefined {
    return this.#r.progressOf(id);
  }

  /** Number of the last round of heartbeats; 0: none. */
  get heartbeatRound(): number {
    return this.#r.rounds.last;
  }

  /** Transfers of leadership that this leader has given up. */
  get transfersGivenUp(): number {
    return this.#r.transfersGivenUp;
  }

  /**
   * A message has arrived. Never throws on what a message says. Times are as for {@link RaftCore.tick}.
   * @returns why the message changed nothing, or undefined
   */
  step(message: Message, nowMs: number, leaseNowMs: number = nowMs): DropReason | undefined {
    this.#setNow(nowMs, leaseNowMs);
    const reason = checkMessage(this.#r, message) ?? step(this.#r, message);
    if (reason !== undefined) this.#dropped[reason] = (this.#dropped[reason] ?? 0) + 1;
    return reason;
  }

  /**
   * Proposes an entry. It is committed when it comes back in {@link Ready.committed} with the id returned here; if
   * another entry has its index, it is lost. A proposal that was forwarded returns (0, 0).
   * @throws RaftError RAFT_NOT_LEADER, RAFT_PROPOSAL_DROPPED, RAFT_TRANSFER_IN_PROGRESS, RAFT_ENTRY_TOO_LARGE
   */
  propose(data: Uint8Array): EntryId {
    return propose(this.#r, [{ type: 'normal', data }]);
  }

  /** Proposes several entries at once, all or none; the id of the last. @throws as {@link RaftCore.propose} */
  proposeMany(data: readonly Uint8Array[]): EntryId {
    if (data.length === 0) throw new RaftError('RAFT_MISUSE', 'Nothing was proposed: the list is empty.');
    return propose(this.#r, data.map(toPayload));
  }

  /**
   * Proposes several entries at once at a leader that has nobody but itself, and hands them out to be stored, without a Ready: most groups
   * of a node that is alone have nothing else to do, again and again. {@link RaftCore.storedAlone} says that they are durable.
   * @returns the entries; undefined: it is not so simple now, propose them in the usual way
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
   * The entries up to (`term`, `index`) that {@link RaftCore.proposeAlone} gave to be stored, and all before them, are durable.
   * @returns what is to be applied now; there may be a Ready besides
   */
  storedAlone(term: number, index: number): readonly Entry[] {
    const r = this.#r;
    if (!r.isAlone || r.term !== term) {
      // It was alone when it proposed them. What is durable counts all the same.
      const ack = blankMessage('append-response', r.id, r.id, term);
      ack.index = index;
      this.appendDone({ term, index, logTerm: term, snapshotIndex: 0, acks: [ack] });
      return NO_ENTRIES;
    }
    r.progressOf(r.id)!.maybeUpdate(index);
    r.maybeCommit();
    r.log.stableTo(index, term);
    // Told with the next write.
    this.#markHardStateEmitted();
    const committed = r.log.nextCommitted(this.#appliesUnstable);
    if (committed.length > 0) this.#markApplying(committed);
    return committed;
  }

  /** The hard state that was handed out last. */
  get lastHardState(): HardState {
    return { term: this.#emittedTerm, vote: this.#emittedVote, commit: this.#emittedCommit };
  }

  /**
   * Proposes a change of the configuration. One at a time: the next is refused until this one is applied.
   * @throws RaftError as {@link RaftCore.propose}, and RAFT_CONF_CHANGE_PENDING, RAFT_CONF_CHANGE_INVALID
   */
  proposeConfChange(change: ConfChange): EntryId {
    return proposeConfChange(this.#r, change);
  }

  /**
   * Makes a committed configuration change take effect. Call it for each committed entry of type `conf-change`, in
   * order, before {@link RaftCore.applyDone}.
   * @returns the configuration from here on, to be kept with the state machine's applied index
   */
  applyConfChange(entry: Entry): ConfState {
    if (entry.type !== 'conf-change')
      throw new RaftError('RAFT_MISUSE', `Entry ${entry.index} is no configuration change.`);
    this.#confChangesAppliedTo(entry.index);
    return applyConfChange(this.#r, entry.index, decodeConfChange(entry.data));
  }

  /**
   * Asks for a point in the log at which a read is linearizable. The answer comes with a Ready: in `readStates`, with the
   * index that must be applied before the read, or in `readsFailed`. It may never come if messages are lost: set a
   * timeout. All reads asked for between two Readys share one round of messages.
   * @returns token of the read, unique across restarts
   * @throws RaftError RAFT_NOT_LEADER when no leader is known
   */
  readIndex(): number {
    if (this.#r.leader === 0) throwNotLeader(this.#r);
    const token = this.#nextReadToken++;
    this.#r.newReads = withLast(this.#r.newReads, token);
    return token;
  }

  /**
   * The index that must be applied before a read that needs no messages, while this leader holds a lease; else undefined.
   * After the read check {@link RaftCore.leaseExpiresAtMs} again, with the clock as it is then, before answering.
   */
  leaseRead(leaseNowMs: number): number | undefined {
    return leaseNowMs < this.leaseExpiresAtMs ? this.#r.log.committed : undefined;
  }

  /** How long a lease lasts from the beginning of a round that a quorum answered; 0: there are no leases. */
  get leaseMs(): number {
    return this.#r.guard.leaseMs;
  }

  /** Nobody else has a say. */
  get isSoleVoter(): boolean {
    return this.#r.isSoleVoter;
  }

  /**
   * Until when, on the clock of leases, nobody else can lead; 0: no lease. The only voter has it for ever: whatever configuration comes
   * next, nobody is elected in it without this vote.
   */
  get leaseExpiresAtMs(): number {
    const r = this.#r;
    const { leaseMs } = r.guard;
    if (leaseMs === 0 || r.role !== 'leader' || r.transferee !== 0 || !r.hasCommittedInTerm) return 0;
    if (this.isSoleVoter) return Number.POSITIVE_INFINITY;
    if (r.rounds.confirmed <= r.roundsWithoutLease || r.rounds.confirmedStartMs === undefined) return 0;
    return r.rounds.confirmedStartMs + leaseMs;
  }

  /**
   * Hands leadership to a voter; given up after an election timeout. Proposals are refused meanwhile.
   * @throws RaftError RAFT_NOT_LEADER
   */
  transferLeader(to: number): void {
    const r = this.#r;
    if (r.role === 'leader') transferLeader(r, to);
    else if (r.options.forwardProposals && r.leader !== 0)
      r.send(blankMessage('transfer-leader', to, r.leader, r.term));
    else throwNotLeader(r);
  }

  /** Starts an election now, if this replica may: it does not while a leader was heard of just now, if leases are on. */
  campaign(nowMs: number): void {
    this.#setNow(nowMs, this.#r.leaseNowMs);
    campaign(this.#r, 0);
  }

  /** Forgets who leads, and so votes for others in this term, without waiting for the election timeout. */
  forgetLeader(): void {
    const r = this.#r;
    if (r.role === 'follower' && !r.behaviour.tickBasedReads) r.setLeader(0);
  }

  /** The transport could not deliver to `id`. */
  reportUnreachable(id: number): void {
    reportUnreachable(this.#r, id);
  }

  /** The storage can give a snapshot now that it could not when a follower needed it; else that waits for the next heartbeat's answer. */
  retrySnapshots(): void {
    if (this.#r.role === 'leader') sendNewEntries(this.#r);
  }

  /** Flow control has room again for a follower that it told to wait. */
  resumeAppends(id: number): void {
    const r = this.#r;
    const pr = r.role === 'leader' && id !== r.id ? r.progressOf(id) : undefined;
    if (pr?.state === 'replicate') while (sendAppend(r, pr, false)) {}
  }

  /** A snapshot sent to `id` has arrived or has been given up. */
  reportSnapshot(id: number, ok: boolean): void {
    reportSnapshot(this.#r, id, ok);
  }

  // Output.

  /** Whether {@link RaftCore.ready} has anything to hand out. */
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

  /** Hands out all there is to do; see {@link Ready}. What was handed out once does not come again. */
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
      // etcd delivers both kinds in one list, in the order in which they came up.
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

  /** What the Ready of `token` gave to be stored, and all before it, is durable. */
  appendDone(token: AppendToken): void {
    const r = this.#r;
    if (token.term > r.durableTerm) r.durableTerm = token.term;
    for (let i = 0; i < token.acks.length; i++) step(r, token.acks[i]!);
    // In a later term the entries may have been replaced and come back with the same (term, index): what was written
    // before that says nothing about what will be on disk in the end. The write that brought the new term covers them.
    if (token.index !== 0 && token.term === r.term) r.log.stableTo(token.index, token.logTerm);
    if (token.snapshotIndex !== 0) this.#installed(token.snapshotIndex);
  }

  /** Committed entries up to `index` are applied. @throws RaftError RAFT_MISUSE */
  applyDone(index: number): void {
    const r = this.#r;
    if (index > r.log.applying) {
      throw new RaftError(
        'RAFT_MISUSE',
        `Entry ${index} cannot be applied: entries are handed out up to ${r.log.applying}.`,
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

  /** The snapshot at `index` is durable, and in the state machine: what was to be applied before it need not be. */
  #installed(index: number): void {
    const r = this.#r;
    const snapshot = this.#installing[0]!;
    this.#installing = withoutFirst(this.#installing);
    r.log.stableSnapshotTo(index);
    if (r.behaviour.restoresConfigAfterInstall) restoreConfig(r, snapshot);
    this.#confChangesAppliedTo(index);
    this.#appliedTo(index);
  }

  /** How things stand, in full. */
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

  /** For tests of timing: fixes the election timeout until the role changes. @internal */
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
      // Each part makes room for others as soon as it is applied.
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
