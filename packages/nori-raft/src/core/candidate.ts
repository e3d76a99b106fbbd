// Message handling of a candidate: count votes, or step down for a leader.

import type { DropReason, Message } from '../types.js';
import { requestVotes } from './election.js';
import { handleAppend, handleHeartbeat, handleSnapshot } from './follower.js';
import { jointVote } from './quorum.js';
import type { Replica } from './replica.js';
import { broadcastAppend } from './replicate.js';

/** Handles a message as a candidate or pre-candidate. The message has this replica's term, or none. */
export function stepCandidate(r: Replica, m: Message): DropReason | undefined {
  switch (m.type) {
    case 'append':
      r.becomeFollower(m.term, m.from);
      return handleAppend(r, m);
    case 'heartbeat':
      r.becomeFollower(m.term, m.from);
      return handleHeartbeat(r, m);
    case 'snapshot':
      r.becomeFollower(m.term, m.from);
      return handleSnapshot(r, m);
    case 'vote-response':
      if (r.role === 'candidate') countVote(r, m);
      return undefined;
    case 'pre-vote-response':
      if (r.role === 'pre-candidate') countVote(r, m);
      return undefined;
    case 'propose':
    case 'read-index':
      return 'not-leader';
    default:
      return undefined;
  }
}

function countVote(r: Replica, m: Message): void {
  if (m.reject && r.log.matches(m.index, m.logTerm)) {
    // The newly committed entries may change the voters. If so, abandon this election and campaign again later.
    r.log.commitTo(m.index);
    if (r.log.hasUnappliedConfChange()) {
      r.becomeFollower(r.term, 0);
      return;
    }
  }
  const votes = r.votes!;
  if (!votes.has(m.from)) votes.set(m.from, !m.reject);
  const { voters, votersOutgoing } = r.config;
  const result = jointVote(voters, votersOutgoing, (id) => votes.get(id));
  if (result === 'lost') r.becomeFollower(r.term, 0);
  else if (result === 'won') {
    // Wait for the own vote, which arrives once the term is durable. After a crash, the same voters could otherwise
    // elect this replica again in the same term, and it would reuse the indexes of entries it has already sent.
    if (r.role === 'candidate' && !votes.has(r.id) && r.behaviour.waitsForOwnVote) return;
    if (r.role === 'pre-candidate') {
      // A leader may have been heard from since the pre-vote began.
      if (r.guard.forbids(false, r.nowMs)) r.becomeFollower(r.term, 0);
      else requestVotes(r, 'vote', 0);
    } else {
      r.becomeLeader();
      broadcastAppend(r);
    }
  }
}
