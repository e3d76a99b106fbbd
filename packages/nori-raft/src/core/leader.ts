// The leader's role: replicate, commit, confirm its leadership, and transfer it.
import { mustAscend, mustHold } from 'nori-observe/invariants';
import { none, withLast } from '../short-list.js';
import type { DropReason, Message } from '../types.js';
import type { ReadBatch } from './heartbeat-rounds.js';
import { blankMessage } from './message.js';
import type { Progress } from './progress.js';
import { stepProposal } from './proposals.js';
import { isQuorum, jointVote } from './quorum.js';
import { abortTransfer } from './reconfigure.js';
import type { Replica } from './replica.js';
import { broadcastAppend, sendAppend } from './replicate.js';

/** Starts a heartbeat round. */
export function broadcastHeartbeat(r: Replica): void {
  globalThis.NORI_CHECKS && mustHold('only a leader sends heartbeats', r.role === 'leader', r.term);
  const round = r.rounds.begin(r.guard.leaseEndMs(r.leaseNowMs));
  for (const pr of r.progress) {
    if (pr.id === r.id) {
      pr.ackedRound = round;
      continue;
    }
    const m = blankMessage('heartbeat', r.id, pr.id, r.term);
    // At most the match index, because the rest of the follower's log may differ.
    m.commit = Math.min(pr.match, r.log.committed);
    globalThis.NORI_CHECKS &&
      mustAscend('a heartbeat commits only what the follower is known to have', m.commit, pr.match);
    m.context = round;
    m.transfer = r.transfersGivenUp;
    r.sendHeartbeat(m);
    pr.sentCommit = m.commit;
  }
  confirmRounds(r);
}

/** Completes the reads whose round a quorum has acknowledged. */
export function confirmRounds(r: Replica): void {
  for (const batch of r.rounds.confirm(Math.min(r.quorumRound, r.rounds.last))) completeReads(r, batch);
}

function completeReads(r: Replica, { index, tokens, remote }: ReadBatch): void {
  for (const token of tokens) r.readStates = withLast(r.readStates, { token, index });
  for (const { from, token } of remote) {
    const m = blankMessage('read-index-response', r.id, from, r.term);
    m.index = index;
    m.context = token;
    r.send(m);
    const pr = r.progressOf(from);
    if (r.options.commitsWithHeartbeats && pr?.canBumpCommit(index)) sendAppend(r, pr, 'even-if-empty');
  }
}

/** Whether new reads are waiting and a round may start for them. */
export function canStartReads(r: Replica): boolean {
  return (r.newReads.length > 0 || r.newRemoteReads.length > 0) && r.hasCommittedInTerm;
}

/** Starts one round for all new reads. */
export function startReads(r: Replica): void {
  globalThis.NORI_CHECKS &&
    mustHold("a read index is an entry of the leader's term", r.hasCommittedInTerm, r.log.committed, r.term);
  const index = r.log.committed;
  const batch = { round: r.rounds.last + 1, index, tokens: r.newReads, remote: r.newRemoteReads };
  r.newReads = none();
  r.newRemoteReads = none();
  if (r.behaviour.tickBasedReads) {
    completeReads(r, batch);
    return;
  }
  r.rounds.wait(batch);
  broadcastHeartbeat(r);
}

/** Check quorum: steps down unless a quorum has responded since the last check. */
export function checkQuorumActive(r: Replica): void {
  const { voters, votersOutgoing } = r.config;
  const result = jointVote(voters, votersOutgoing, (id) => r.progressOf(id)?.recentActive);
  if (result !== 'won') r.becomeFollower(r.term, 0);
  for (const pr of r.progress) {
    if (pr.id === r.id) continue;
    pr.wasActive = pr.recentActive;
    pr.recentActive = false;
  }
}

/** Handles a message as the leader. The message has this replica's term, or none. */
export function stepLeader(r: Replica, m: Message): DropReason | undefined {
  const pr = r.progressOf(m.from);
  switch (m.type) {
    case 'append-response':
      return pr === undefined ? 'unknown-replica' : handleAppendResponse(r, pr, m);
    case 'heartbeat-response':
      return pr === undefined ? 'unknown-replica' : handleHeartbeatResponse(r, pr, m);
    case 'propose':
      return stepProposal(r, m);
    case 'read-index':
      if (pr === undefined) return 'unknown-replica';
      r.newRemoteReads = withLast(r.newRemoteReads, { from: m.from, token: m.context });
      return undefined;
    case 'transfer-leader':
      transferLeader(r, m.from);
      return undefined;
    case 'vote-response':
      // The target declines the transfer; see stepFollower.
      if (m.reject && m.from === r.transferee && r.behaviour.abortsDeclinedTransfer) abortTransfer(r);
      return undefined;
    default:
      return undefined;
  }
}

function handleAppendResponse(r: Replica, pr: Progress, m: Message): DropReason | undefined {
  globalThis.NORI_CHECKS &&
    mustHold('only acknowledgements of the present term count', m.term === r.term, m.term, r.term);
  pr.recentActive = true;
  const { log } = r;
  if (m.reject) {
    let hint = m.rejectHint;
    // Local entries with a term above the follower's cannot match, so skip whole terms at once.
    if (m.logTerm > 0) hint = log.findConflictByTerm(Math.min(hint, log.lastIndex), m.logTerm).index;
    if (pr.maybeDecrementTo(m.index, hint)) {
      if (pr.state === 'replicate') pr.becomeProbe();
      sendAppend(r, pr, 'even-if-empty');
    }
    return undefined;
  }
  if (!pr.maybeUpdate(m.index) && !pr.isProbeAnswered(m.index)) return undefined;
  globalThis.NORI_CHECKS && mustAscend('match <= last', pr.match, log.lastIndex);
  if (pr.state === 'probe') pr.becomeReplicate();
  else if (pr.state === 'replicate') releaseInflights(r, pr, m.index);
  else if (pr.match + 1 >= log.firstIndex) {
    // The follower's log now connects to this one, through the snapshot or otherwise.
    pr.becomeProbe();
    pr.becomeReplicate();
  }
  const isNew = r.maybeCommit();
  globalThis.NORI_CHECKS && isNew && mustBeReplicated(r);
  if (broadcastsCommits(r)) {
    if (isNew) broadcastAppend(r);
    else if (pr.id !== r.id && pr.canBumpCommit(log.committed)) sendAppend(r, pr, 'even-if-empty');
  }
  if (pr.id === r.id) return undefined;
  // The acknowledgement may have made room for several appends.
  while (sendAppend(r, pr, 'if-entries')) {}
  if (pr.id === r.transferee && pr.match === log.lastIndex) sendTimeoutNow(r, pr.id);
  return undefined;
}

/** Ends one commit hold, and commits what a quorum has acknowledged meanwhile. */
export function releaseCommits(r: Replica): void {
  if (r.commitHolds > 0) r.commitHolds--;
  if (r.commitHolds === 0) r.commitDelayListeners = undefined;
  if (r.role === 'leader' && r.maybeCommit() && broadcastsCommits(r)) broadcastAppend(r);
}

function releaseInflights(r: Replica, pr: Progress, index: number): void {
  const bytesBefore = pr.inflightBytes;
  pr.freeInflightsTo(index);
  if (pr.inflightBytes < bytesBefore) r.flow?.acknowledged(pr, bytesBefore - pr.inflightBytes);
}

function handleHeartbeatResponse(r: Replica, pr: Progress, m: Message): DropReason | undefined {
  if (m.context > r.rounds.last) return 'far-future';
  globalThis.NORI_CHECKS &&
    mustHold('only responses of the present term confirm a round', m.term === r.term, m.term, r.term);
  pr.recentActive = true;
  pr.paused = false;
  // Recovers from lost appends when nothing new is proposed. Under steady writes something is always in flight, so with
  // `commitsWithHeartbeats` this only resends to a follower that made no progress since its last response.
  const isBehind = pr.match < r.log.lastIndex;
  const isStuck = !r.options.commitsWithHeartbeats || pr.match === pr.matchAtHeartbeat;
  pr.matchAtHeartbeat = pr.match;
  if ((isBehind && isStuck) || pr.state === 'probe') sendAppend(r, pr, 'even-if-empty');
  if (m.context > pr.ackedRound) {
    pr.ackedRound = m.context;
    confirmRounds(r);
  }
  return undefined;
}

/** Whether a commit is broadcast at once. It always is during a configuration change or a leadership transfer. */
function broadcastsCommits(r: Replica): boolean {
  if (!r.options.commitsWithHeartbeats || r.transferee !== 0) return true;
  return r.pendingConfIndex > r.log.applied || r.config.votersOutgoing.length > 0;
}

/** The transport could not deliver to `id`, so the appends in flight are probably lost. */
export function reportUnreachable(r: Replica, id: number): void {
  const pr = r.progressOf(id);
  if (r.role === 'leader' && pr?.state === 'replicate') pr.becomeProbe();
}

/** A snapshot transfer to `id` has succeeded or failed. */
export function reportSnapshot(r: Replica, id: number, ok: boolean): void {
  const pr = r.progressOf(id);
  if (r.role !== 'leader' || pr?.state !== 'snapshot') return;
  if (!ok) pr.pendingSnapshot = 0;
  pr.becomeProbe();
  // Wait for its acknowledgement, or for a heartbeat response before the next attempt.
  pr.paused = true;
}

/** Starts a leadership transfer. The target is told to campaign once it has all entries. */
export function transferLeader(r: Replica, to: number, unfitness = 0): void {
  const pr = r.progressOf(to);
  if (pr === undefined || pr.learner || r.transferee === to) return;
  abortTransfer(r);
  if (to === r.id) return;
  // The transfer may take one election timeout, during which the leader has no lease.
  r.electionElapsed = 0;
  r.transferee = to;
  r.statedUnfitness = unfitness;
  if (pr.match === r.log.lastIndex) sendTimeoutNow(r, to);
  else sendAppend(r, pr, 'even-if-empty');
}

/**
 * Steps down, and tells a follower to campaign at once. Unlike a transfer, this does not wait for the follower to have
 * all entries, and cannot be aborted. The message releases the followers' promises, so the lease must end first.
 */
export function abdicate(r: Replica, to: number, unfitness: number): void {
  const m = timeoutNow(r, to, unfitness);
  r.becomeFollower(r.term, 0);
  r.send(m);
}

function sendTimeoutNow(r: Replica, to: number): void {
  globalThis.NORI_CHECKS &&
    mustHold('the target of a transfer has all entries', r.progressOf(to)?.match === r.log.lastIndex, to);
  r.send(timeoutNow(r, to, r.statedUnfitness));
}

function timeoutNow(r: Replica, to: number, unfitness: number): Message {
  const m = blankMessage('timeout-now', r.id, to, r.term);
  m.transfer = r.transfersGivenUp + 1;
  m.context = unfitness;
  return m;
}

function mustBeReplicated(r: Replica): void {
  const { committed } = r.log;
  mustHold('a leader commits by counting only an entry of its term', r.hasCommittedInTerm, committed, r.term);
  const hasEntry = (id: number): boolean => r.progressOf(id)!.match >= committed;
  mustHold('a majority of each half has a committed entry', isQuorum(r.config, hasEntry), committed);
}
