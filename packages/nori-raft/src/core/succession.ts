// The first election after a leader is lost (SPEC.md, 7). All its followers ask for pre-votes at the same time, and
// each grants only the best request that it has seen, so one of them wins without a random wait.
//
// 1. A follower gives its leader up after exactly `electionTicks`, or earlier on a hint from its driver.
// 2. It asks for pre-votes, and asks again on each tick, because the others may not have given up yet.
// 3. Requests are ordered by last term, last index, rank and ID. Each carries its sender's rank, so all replicas agree
//    on the order. A pre-candidate withdraws for a better request. It rejects a worse one, and repeats its own.
// 4. After `electionTicks` without a leader, the random timeouts take over.
//
// This decides only who asks for votes, and when. `VoteGuard` and the rules of voting apply as always.
import type { Message } from '../types.js';
import { campaign, isVoter, voteRequest } from './election.js';
import type { Replica } from './replica.js';

type Bid = Pick<Message, 'logTerm' | 'index' | 'context' | 'from'>;

const isBetter = (a: Bid, b: Bid): boolean =>
  (a.logTerm - b.logTerm || a.index - b.index || a.context - b.context || a.from - b.from) > 0;

/** Forgets a follower's leader, and starts the first election. */
export function beginSuccession(r: Replica): void {
  r.setLeader(0);
  r.electionElapsed = 0;
  r.leaderlessTimeouts++;
  r.succession = { rank: r.candidacy?.rank ?? 0, favourite: undefined };
  campaign(r, 0);
}

export function tickSuccession(r: Replica): void {
  if (r.electionElapsed >= r.options.electionTicks) r.succession = undefined;
  else if (r.role === 'pre-candidate') for (const { id } of r.progress) askAgain(r, id);
  // A promise, a restart or a configuration change has kept it from asking so far.
  else if (r.succession!.favourite === undefined) campaign(r, 0);
}

/** Repeats a pre-candidate's request, unless this voter has granted it. */
export function askAgain(r: Replica, id: number): void {
  if (r.role !== 'pre-candidate' || id === r.id || !isVoter(r, id) || r.votes!.get(id) === true) return;
  if (r.log.hasUnappliedConfChange()) return;
  r.votes!.delete(id);
  r.send(voteRequest(r, 'pre-vote', id, 0));
}

/** Whether a request competes in this replica's first election. */
export function isRival(r: Replica, m: Message): boolean {
  return r.succession !== undefined && m.type === 'pre-vote' && m.term === r.term + 1 && isVoter(r, m.from);
}

/**
 * Makes a rival the favourite, unless a better request is known.
 * @returns whether to grant its request
 */
export function yieldTo(r: Replica, m: Message): boolean {
  const { succession, electionElapsed } = r;
  const best = r.role === 'pre-candidate' ? voteRequest(r, 'pre-vote', m.from, 0) : succession!.favourite;
  if (!r.log.isUpToDate(m.index, m.logTerm) || (best !== undefined && isBetter(best, m))) return false;
  if (r.role === 'pre-candidate') r.becomeFollower(r.term, 0);
  r.electionElapsed = electionElapsed;
  r.succession = { rank: succession!.rank, favourite: m };
  return true;
}
