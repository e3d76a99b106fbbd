// Standing for election: whether a replica may, and how it asks for votes. candidate.ts counts them.
import { blankMessage } from './message.js';
import type { Replica } from './replica.js';

/** A replica that avoids elections campaigns at this timeout: its log may be the only one that can win. */
const LAST_RESORT_TIMEOUTS = 3;

/**
 * Starts an election, if this replica may.
 * @param transfer number of the leadership transfer that asks for it, or 0
 */
export function campaign(r: Replica, transfer: number): void {
  if (r.role === 'leader' || !r.isPromotable || isUnwilling(r, transfer)) return;
  // Who votes depends on changes that are committed and not applied yet.
  if (r.log.hasUnappliedConfChange()) return;
  // A transfer that was given up meanwhile is none.
  const consented = r.guard.isConsented(r.term + 1, transfer);
  if (transfer !== 0 && !consented) return;
  // Its own vote is a vote, too.
  if (r.guard.forbids(consented, r.nowMs)) return;
  // No pre-vote in a transfer: the leader itself wants the election.
  if (r.options.preVote && transfer === 0) requestVotes(r, 'pre-vote', 0);
  else requestVotes(r, 'vote', transfer);
}

function isUnwilling(r: Replica, transfer: number): boolean {
  const { candidacy } = r;
  if (candidacy === undefined || r.isSoleVoter) return false;
  if (transfer !== 0) return candidacy.declinesTransfers;
  // Before any timeout only the owner asks, to start a new group. The other nodes may not have a replica until then.
  return candidacy.avoidsElections && r.leaderlessTimeouts > 0 && r.leaderlessTimeouts < LAST_RESORT_TIMEOUTS;
}

/** Begins the election, or the round before it that asks who would vote. */
export function requestVotes(r: Replica, type: 'pre-vote' | 'vote', transfer: number): void {
  if (type === 'pre-vote') r.becomePreCandidate();
  else r.becomeCandidate();
  const term = type === 'pre-vote' ? r.term + 1 : r.term;
  const { lastIndex, lastTerm } = r.log;
  const { voters, votersOutgoing } = r.config;
  for (const { id } of r.progress) {
    if (!voters.includes(id) && !votersOutgoing.includes(id)) continue;
    if (id === r.id) {
      // The own vote counts once it is durable, as any other.
      r.sendAfterAppend(blankMessage(type === 'vote' ? 'vote-response' : 'pre-vote-response', id, id, term));
      continue;
    }
    const m = blankMessage(type, r.id, id, term);
    m.index = lastIndex;
    m.logTerm = lastTerm;
    m.transfer = transfer;
    r.send(m);
  }
}
