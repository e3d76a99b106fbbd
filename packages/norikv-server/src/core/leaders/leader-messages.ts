// The two calls with which nodes learn each other's leaders: a search, and a new leader's announcement.
//
// Both use the messages of a backup's cut, and only this file knows that. A search is the cut's `locate` step.
// The callee cannot tell the two apart, and need not.
// Both carry each leadership as the end of a log, whose index means nothing here.
import type { GroupId } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { decodeLogEnds, encodeCutStep, encodeLogEnds } from '../../domain/peer-calls/cut-step.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';

const CALL_TIMEOUT_MS = 1_000;

/** A member's statement that it leads a group in a term. */
export interface Leadership {
  readonly group: GroupId;
  readonly term: number;
}

/** Decodes an announcement, or the response to a search. @throws RangeError if the bytes are malformed */
export const decodeLeaderships = (bytes: Uint8Array): Leadership[] =>
  decodeLogEnds(bytes).map(({ group, term }) => ({ group, term }));

/**
 * Asks a member for all groups that it leads, and passes them to `onResponse`.
 * @param wanted the member starts those of these groups that have never been used, so that they elect a leader
 */
export const locateLeaders = (
  calls: PeerCalls,
  member: MemberId,
  wanted: readonly GroupId[],
  onResponse: (led: readonly Leadership[]) => void,
): Promise<void> =>
  calls
    .call(member, PEER_METHOD.backupCut, encodeCutStep({ kind: 'locate', start: wanted }), CALL_TIMEOUT_MS)
    .then((response) => onResponse(decodeLeaderships(response)));

/** Tells a member that this one has begun to lead these groups. */
export const announceLeaderships = (
  calls: PeerCalls,
  member: MemberId,
  won: readonly Leadership[],
): Promise<unknown> => {
  const body = encodeLogEnds(won.map(({ group, term }) => ({ group, term, index: 0 })));
  return calls.call(member, PEER_METHOD.announceLeader, body, CALL_TIMEOUT_MS);
};
