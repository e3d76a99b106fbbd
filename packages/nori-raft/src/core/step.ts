// What comes to a replica, ticks and messages: what they mean in any role. The rest is for the role it has, then or by now.

import type { DropReason, Message } from '../types.js';
import { stepCandidate } from './candidate.js';
import { campaign } from './election.js';
import { stepFollower } from './follower.js';
import { broadcastHeartbeat, checkQuorumActive, stepLeader } from './leader.js';
import { blankMessage } from './message.js';
import { abortTransfer } from './reconfigure.js';
import type { Replica } from './replica.js';
import { mustIgnoreVote, rejectVote, stepVote } from './voting.js';

/** A tick has passed. */
export function tick(r: Replica): void {
  if (r.role === 'leader') tickLeader(r);
  else {
    r.electionElapsed++;
    if (r.isPromotable && r.electionElapsed >= r.randomizedElectionTicks) {
      r.electionElapsed = 0;
      r.leaderlessTimeouts++;
      campaign(r, 0);
      // Who may not campaign now has waited for the leader in vain all the same, and votes for others. etcd goes on waiting.
      if (r.role === 'follower' && r.behaviour.forgetsSilentLeader) r.setLeader(0);
    }
  }
}

function tickLeader(r: Replica): void {
  const { electionTicks, heartbeatTicks, checkQuorum } = r.options;
  r.heartbeatElapsed++;
  r.electionElapsed++;
  if (r.electionElapsed >= electionTicks) {
    r.electionElapsed = 0;
    if (checkQuorum) checkQuorumActive(r);
    // A transfer that takes longer than an election has failed.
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
      // Asks, or answers, about a term that has not begun.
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
    // A candidate that cannot win must not put off those that can, again and again. etcd lets it.
    const refused = r.term > term && r.vote !== m.from;
    if (refused && role !== 'leader' && r.behaviour.keepsTimerOnRejectedVote) r.electionElapsed = electionElapsed;
    return undefined;
  }
  const reason = stepRole(r, m);
  // A message that brought a new term has changed something, whatever becomes of the rest of it.
  return r.term === term ? reason : undefined;
}

function stepRole(r: Replica, m: Message): DropReason | undefined {
  if (r.role === 'leader') return stepLeader(r, m);
  return r.role === 'follower' ? stepFollower(r, m) : stepCandidate(r, m);
}

function stepStale(r: Replica, m: Message): DropReason {
  if ((m.type === 'append' || m.type === 'heartbeat') && (r.options.checkQuorum || r.options.preVote)) {
    // A leader that has been superseded, or one that cannot reach us with its lower term: our term frees us both.
    r.sendAfterAppend(blankMessage('append-response', r.id, m.from, r.term));
  } else if (m.type === 'pre-vote') {
    // A candidate of an older term would wait for ever if it were not told.
    rejectVote(r, 'pre-vote-response', m.from);
  }
  return 'stale-term';
}
