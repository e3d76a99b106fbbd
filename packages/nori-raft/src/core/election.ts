// Starting an election. candidate.ts counts the votes.
import { mustHold } from 'nori-observe/invariants';
import type { Message } from '../types.js';
import { blankMessage } from './message.js';
import type { Replica } from './replica.js';

/** A replica that avoids elections campaigns at this timeout: its log may be the only one that can win. */
const LAST_RESORT_TIMEOUTS = 3;

/**
 * Starts an election if this replica may.
 * @param transfer the number of the leadership transfer that requests it, or 0
 */
export function campaign(r: Replica, transfer: number): void {
  if (r.role === 'leader' || !r.isPromotable || isUnwilling(r, transfer)) return;
  // A committed, unapplied change may alter the voters.
  if (r.log.hasUnappliedConfChange()) return;
  // Ignore a transfer that the leader has since aborted.
  const consented = r.guard.isConsented(r.term + 1, transfer);
  if (transfer !== 0 && !consented) return;
  // The promise not to vote also covers a replica's vote for itself.
  if (r.guard.forbids(consented, r.nowMs)) return;
  // A transfer skips the pre-vote, because the leader itself wants the election.
  if (r.options.preVote && transfer === 0) requestVotes(r, 'pre-vote', 0);
  else requestVotes(r, 'vote', transfer);
}

function isUnwilling(r: Replica, transfer: number): boolean {
  const { candidacy } = r;
  if (candidacy?.refusesElections) return true;
  if (candidacy === undefined || r.isSoleVoter) return false;
  if (transfer !== 0) return false;
  // Before the first timeout, only the driver requests a campaign, to start a new group. The other nodes may not create
  // their replicas until then.
  return candidacy.avoidsElections && r.leaderlessTimeouts > 0 && r.leaderlessTimeouts < LAST_RESORT_TIMEOUTS;
}

/** @param stated the unfitness of the leader, or 0 */
export function declinesTransfer({ candidacy, isSoleVoter }: Replica, stated: number): boolean {
  return candidacy?.declinesTransfers === true && !isSoleVoter && (candidacy.unfitness ?? stated) >= stated;
}

/** Starts a pre-vote or an election. */
export function requestVotes(r: Replica, type: 'pre-vote' | 'vote', transfer: number): void {
  globalThis.NORI_CHECKS &&
    type === 'vote' &&
    mustHold(
      'a vote for itself breaks no promise',
      !r.guard.forbids(r.guard.isConsented(r.term + 1, transfer), r.nowMs),
      r.term,
    );
  if (type === 'pre-vote') r.becomePreCandidate();
  else r.becomeCandidate();
  const term = type === 'pre-vote' ? r.term + 1 : r.term;
  for (const { id } of r.progress) {
    if (!isVoter(r, id)) continue;
    if (id === r.id) {
      // The own vote counts once it is durable, like any other.
      r.sendAfterAppend(blankMessage(type === 'vote' ? 'vote-response' : 'pre-vote-response', id, id, term));
      continue;
    }
    r.send(voteRequest(r, type, id, transfer));
  }
}

export function isVoter({ config }: Replica, id: number): boolean {
  return config.voters.includes(id) || config.votersOutgoing.includes(id);
}

export function voteRequest(r: Replica, type: 'pre-vote' | 'vote', to: number, transfer: number): Message {
  const m = blankMessage(type, r.id, to, type === 'pre-vote' ? r.term + 1 : r.term);
  m.index = r.log.lastIndex;
  m.logTerm = r.log.lastTerm;
  m.context = r.succession?.rank ?? 0;
  m.transfer = transfer;
  return m;
}
