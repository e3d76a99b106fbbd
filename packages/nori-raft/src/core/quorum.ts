// Quorum arithmetic: the committed index and the result of a vote. A joint configuration has two sets of voters, both
// of which must agree. An empty set agrees with everything.

/** The committed index of an empty set of voters, so that it never limits the other half of a joint configuration. */
export const UNLIMITED = Number.MAX_SAFE_INTEGER;

// Reused to avoid allocation: this runs for each acknowledgement.
const scratch: number[] = [0, 0, 0, 0, 0, 0, 0];

/**
 * The greatest index that a majority of `voters` has acknowledged; {@link UNLIMITED} if there are no voters.
 * @param acked a voter's acknowledged index; undefined counts as 0. Must not call back into this module.
 */
export function majorityCommitted(voters: readonly number[], acked: (id: number) => number | undefined): number {
  const count = voters.length;
  if (count === 0) return UNLIMITED;
  if (count === 1) return acked(voters[0]!) ?? 0;
  // Descending insertion sort, which is fastest for a handful of numbers.
  for (let i = 0; i < count; i++) {
    const index = acked(voters[i]!) ?? 0;
    let at = i;
    while (at > 0 && scratch[at - 1]! < index) {
      scratch[at] = scratch[at - 1]!;
      at--;
    }
    scratch[at] = index;
  }
  return scratch[count >> 1]!;
}

/** Greatest index that is committed in both halves of a configuration. `votersOutgoing` is empty unless it is joint. */
export function committedIndex(
  voters: readonly number[],
  votersOutgoing: readonly number[],
  acked: (id: number) => number | undefined,
): number {
  const incoming = majorityCommitted(voters, acked);
  if (votersOutgoing.length === 0) return incoming;
  const outgoing = majorityCommitted(votersOutgoing, acked);
  return incoming < outgoing ? incoming : outgoing;
}

/** `lost`: a quorum can no longer be reached. */
export type VoteResult = 'won' | 'lost' | 'pending';

/**
 * Whether a majority of `voters` has granted the vote, or still can. An empty set grants it.
 * @param votes a voter's vote; undefined if it has not responded
 */
export function majorityVote(voters: readonly number[], votes: (id: number) => boolean | undefined): VoteResult {
  if (voters.length === 0) return 'won';
  let granted = 0;
  let missing = 0;
  for (let i = 0; i < voters.length; i++) {
    const vote = votes(voters[i]!);
    if (vote === undefined) missing++;
    else if (vote) granted++;
  }
  const quorum = (voters.length >> 1) + 1;
  if (granted >= quorum) return 'won';
  return granted + missing >= quorum ? 'pending' : 'lost';
}

/** The combined result in both halves of a configuration. */
export function jointVote(
  voters: readonly number[],
  votersOutgoing: readonly number[],
  votes: (id: number) => boolean | undefined,
): VoteResult {
  const incoming = majorityVote(voters, votes);
  const outgoing = majorityVote(votersOutgoing, votes);
  if (incoming === outgoing) return incoming;
  return incoming === 'lost' || outgoing === 'lost' ? 'lost' : 'pending';
}

/** For assertions: counts without the arithmetic above, which they check. */
export function isQuorum(
  { voters, votersOutgoing }: { readonly voters: readonly number[]; readonly votersOutgoing: readonly number[] },
  agrees: (id: number) => boolean,
): boolean {
  const isMajority = (ids: readonly number[]): boolean => 2 * ids.filter(agrees).length > ids.length;
  return isMajority(voters) && (votersOutgoing.length === 0 || isMajority(votersOutgoing));
}
