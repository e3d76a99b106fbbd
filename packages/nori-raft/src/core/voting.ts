// Deciding on vote and pre-vote requests.
import { mustHold } from 'nori-observe/invariants';
import type { Message } from '../types.js';
import { blankMessage } from './message.js';
import type { Replica } from './replica.js';
import { askAgain, isRival, yieldTo } from './succession.js';

/** Whether to ignore a vote request because a leader may be alive. */
export function mustIgnoreVote(r: Replica, m: Message): boolean {
  const consented = r.guard.isConsented(m.term, m.transfer);
  if (r.guard.forbids(consented, r.nowMs)) return true;
  if (consented) return false;
  return r.options.checkQuorum && r.leader !== 0 && r.electionElapsed < r.options.electionTicks;
}

/** Grants or rejects a vote. */
export function stepVote(r: Replica, m: Message): void {
  const canVote =
    // A repeated request,
    r.vote === m.from ||
    // or no vote and no leader in this term,
    (r.vote === 0 && r.leader === 0) ||
    // or a pre-vote for a future term.
    (m.type === 'pre-vote' && m.term > r.term);
  const responseType = m.type === 'vote' ? 'vote-response' : 'pre-vote-response';
  if (isRival(r, m) && !yieldTo(r, m)) {
    rejectVote(r, responseType, m.from);
    // The rival has given up the leader too, so it will not ignore the request again.
    askAgain(r, m.from);
    return;
  }
  if (winsPreVoteTie(r, m)) {
    rejectVote(r, responseType, m.from);
    return;
  }
  // Learners vote too: one may have been promoted without knowing it yet, and be needed for a quorum.
  if (canVote && !wouldBreakPromise(r, m) && r.log.isUpToDate(m.index, m.logTerm)) {
    globalThis.NORI_CHECKS && mustDeserveVote(r, m);
    // Respond with the requested term. A response with an older term would be ignored.
    r.sendAfterAppend(blankMessage(responseType, r.id, m.from, m.term));
    if (m.type === 'vote') {
      r.electionElapsed = 0;
      mustHold('one vote a term', r.vote === 0 || r.vote === m.from, r.term, r.vote, m.from);
      r.vote = m.from;
    }
  } else {
    rejectVote(r, responseType, m.from);
  }
}

/**
 * Whether a vote would break a lease promise. This replica may already be in the requested term because of another
 * message, and its promise to the previous leader still holds there.
 */
function wouldBreakPromise(r: Replica, m: Message): boolean {
  if (m.type === 'pre-vote' || r.vote === m.from) return false;
  return r.guard.forbids(r.guard.isConsented(m.term, m.transfer), r.nowMs);
}

/**
 * Breaks the tie between two simultaneous pre-candidates with equal logs. If each granted the other's pre-vote, both
 * would become candidates and split the vote. It applies only briefly, so that a replica that cannot win does not block
 * the other.
 */
function winsPreVoteTie(r: Replica, m: Message): boolean {
  if (m.type !== 'pre-vote' || r.role !== 'pre-candidate' || !r.behaviour.breaksPreVoteTies) return false;
  if (m.term !== r.term + 1 || r.electionElapsed > 1 || r.id < m.from) return false;
  return m.index === r.log.lastIndex && m.logTerm === r.log.lastTerm;
}

/**
 * Rejects a vote, and includes the commit index. The candidate may need it: a removed leader can be the only replica
 * that knows its removal is committed, and have the longest log, while it can no longer be elected.
 */
export function rejectVote(r: Replica, type: 'vote-response' | 'pre-vote-response', to: number): void {
  const response = blankMessage(type, r.id, to, r.term);
  response.reject = true;
  if (r.behaviour.sendsCommitWithRejectedVote) {
    response.index = r.log.committed;
    response.logTerm = r.log.term(response.index) ?? 0;
  }
  r.sendAfterAppend(response);
}

function mustDeserveVote({ log, term }: Replica, { type, term: asked, index, logTerm }: Message): void {
  const isComplete = logTerm === log.lastTerm ? index >= log.lastIndex : logTerm > log.lastTerm;
  mustHold('a candidate with an older log gets no vote', isComplete, logTerm, index, log.lastTerm, log.lastIndex);
  mustHold('a vote is cast in the present term', type === 'pre-vote' || asked === term, asked, term);
}
