// The role-independent handling of ticks and messages, and the dispatch to the current role.

import type { DropReason, Message } from '../types.js';
import { stepCandidate } from './candidate.js';
import { campaign } from './election.js';
import { stepFollower } from './follower.js';
import { broadcastHeartbeat, checkQuorumActive, stepLeader } from './leader.js';
import { blankMessage } from './message.js';
import { abortTransfer } from './reconfigure.js';
import type { Replica } from './replica.js';
import { beginSuccession, tickSuccession } from './succession.js';
import { mustIgnoreVote, rejectVote, stepVote } from './voting.js';

export function tick(r: Replica): void {
  if (r.role === 'leader') tickLeader(r);
  else tickElection(r);
}

function tickElection(r: Replica): void {
  r.electionElapsed++;
  if (r.succession !== undefined) tickSuccession(r);
  if (!r.isPromotable || r.electionElapsed < r.timeoutTicks) return;
  if (r.isRanked && r.leader !== 0) {
    beginSuccession(r);
    return;
  }
  r.electionElapsed = 0;
  r.leaderlessTimeouts++;
  campaign(r, 0);
  // A follower that may not campaign has still timed out on its leader, and must be able to vote for others.
  if (r.role === 'follower' && r.behaviour.forgetsSilentLeader) r.setLeader(0);
}

function tickLeader(r: Replica): void {
  const { electionTicks, heartbeatTicks, checkQuorum } = r.options;
  r.heartbeatElapsed++;
  r.electionElapsed++;
  if (r.electionElapsed >= electionTicks) {
    r.electionElapsed = 0;
    if (checkQuorum) checkQuorumActive(r);
    // Abort a transfer that takes longer than an election timeout.
    if (r.role === 'leader') abortTransfer(r);
  }
  if (r.role === 'leader' && r.heartbeatElapsed >= heartbeatTicks) {
    r.heartbeatElapsed = 0;
    broadcastHeartbeat(r);
  }
}

/** Handles a well-formed message. */
export function step(r: Replica, m: Message): DropReason | undefined {
  const { term, electionElapsed, role } = r;
  if (m.term > term) {
    if (m.type === 'vote' || m.type === 'pre-vote') {
      if (mustIgnoreVote(r, m)) return 'leader-alive';
    }
    if (m.type === 'pre-vote' || (m.type === 'pre-vote-response' && !m.reject)) {
      // A pre-vote refers to a term that has not started, so the term does not change.
    } else if (m.type === 'append' || m.type === 'heartbeat' || m.type === 'snapshot') {
      r.becomeFollower(m.term, m.from);
    } else {
      r.becomeFollower(m.term, 0);
    }
  } else if (m.term < term && m.term !== 0) {
    return stepStale(r, m);
  }
  if (m.type === 'vote' || m.type === 'pre-vote') {
    stepVote(r, m);
    // A candidate that cannot win must not keep postponing the elections of those that can.
    const refused = r.term > term && r.vote !== m.from;
    if (refused && role !== 'leader' && r.behaviour.keepsTimerOnRejectedVote) r.electionElapsed = electionElapsed;
    return undefined;
  }
  const reason = stepRole(r, m);
  // A message that raised the term has had an effect, so it does not count as dropped.
  return r.term === term ? reason : undefined;
}

function stepRole(r: Replica, m: Message): DropReason | undefined {
  if (r.role === 'leader') return stepLeader(r, m);
  return r.role === 'follower' ? stepFollower(r, m) : stepCandidate(r, m);
}

function stepStale(r: Replica, m: Message): DropReason {
  if ((m.type === 'append' || m.type === 'heartbeat') && (r.options.checkQuorum || r.options.preVote)) {
    // The sender is a stale leader, or this replica's term ran ahead of it. Sending our term makes it step down.
    r.sendAfterAppend(blankMessage('append-response', r.id, m.from, r.term));
  } else if (m.type === 'pre-vote') {
    // Otherwise a candidate with an older term would wait forever.
    rejectVote(r, 'pre-vote-response', m.from);
  }
  return 'stale-term';
}
