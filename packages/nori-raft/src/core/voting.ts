// Whether a replica votes for another one that asks.
import { mustHold } from 'nori-observe/invariants';
import type { Message } from '../types.js';
import { blankMessage } from './message.js';
import type { Replica } from './replica.js';

/** Whether a vote must not even be considered, since a leader may be alive. */
export function mustIgnoreVote(r: Replica, m: Message): boolean {
  const consented = r.guard.isConsented(m.term, m.transfer);
  if (r.guard.forbids(consented, r.nowMs)) return true;
  if (consented) return false;
  return r.options.checkQuorum && r.leader !== 0 && r.electionElapsed < r.options.electionTicks;
}

/** Votes, or says no. */
export function stepVote(r: Replica, m: Message): void {
  const canVote =
    // A repetition of a vote already cast,
    r.vote === m.from ||
    // or no vote and no leader in this term,
    (r.vote === 0 && r.leader === 0) ||
    // or a term that has not begun.
    (m.type === 'pre-vote' && m.term > r.term);
  const responseType = m.type === 'vote' ? 'vote-response' : 'pre-vote-response';
  if (winsPreVoteTie(r, m)) {
    rejectVote(r, responseType, m.from);
    return;
  }
  // Learners vote too: one may have been promoted without knowing it yet, and be needed.
  if (canVote && !wouldBreakPromise(r, m) && r.log.isUpToDate(m.index, m.logTerm)) {
    // The term asked for, not the own: an answer of an older term would be ignored.
    r.sendAfterAppend(blankMessage(responseType, r.id, m.from, m.term));
    if (m.type === 'vote') {
      r.electionElapsed = 0;
      globalThis.NORI_CHECKS && mustHold('one vote a term', r.vote === 0 || r.vote === m.from, r.term, r.vote, m.from);
      r.vote = m.from;
    }
  } else {
    rejectVote(r, responseType, m.from);
  }
}

/**
 * Whether a vote would be one too early. It may be asked for in a term that is this replica's already, by way of something
 * other than a vote: what was promised to the leader of an earlier one holds in it, too.
 */
function wouldBreakPromise(r: Replica, m: Message): boolean {
  if (m.type === 'pre-vote' || r.vote === m.from) return false;
  return r.guard.forbids(r.guard.isConsented(m.term, m.transfer), r.nowMs);
}

/**
 * Whether this replica asks for the same votes at the same moment, and is the one of both to get them: if each let the other
 * go ahead, both would become candidates, and neither would win before another timeout. Only for a moment: who cannot win must not
 * stand in the way for longer.
 */
function winsPreVoteTie(r: Replica, m: Message): boolean {
  if (m.type !== 'pre-vote' || r.role !== 'pre-candidate' || !r.behaviour.breaksPreVoteTies) return false;
  if (m.term !== r.term + 1 || r.electionElapsed > 1 || r.id < m.from) return false;
  return m.index === r.log.lastIndex && m.logTerm === r.log.lastTerm;
}

/**
 * Says no, and what is known to be committed. The candidate may need to know: a leader that was removed may be the only
 * one that has heard of its removal being committed, may itself not be elected any more, and have the longest log.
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
