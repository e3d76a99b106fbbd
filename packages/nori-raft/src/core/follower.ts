// Message handling of a follower. A candidate uses the same handlers after it steps down.

import { mustAscend, mustHold } from 'nori-observe/invariants';
import { withLast } from '../short-list.js';
import type { ConfState, DropReason, Message, Snapshot } from '../types.js';
import { campaign, declinesTransfer } from './election.js';
import { blankMessage } from './message.js';
import { restoreConfig } from './reconfigure.js';
import type { Replica } from './replica.js';
import { rejectVote } from './voting.js';

/** Handles a message as a follower. The message has this replica's term, or none. */
export function stepFollower(r: Replica, m: Message): DropReason | undefined {
  switch (m.type) {
    case 'append':
      r.electionElapsed = 0;
      r.setLeader(m.from);
      return handleAppend(r, m);
    case 'heartbeat':
      r.electionElapsed = 0;
      r.setLeader(m.from);
      return handleHeartbeat(r, m);
    case 'snapshot':
      r.electionElapsed = 0;
      r.setLeader(m.from);
      return handleSnapshot(r, m);
    case 'timeout-now':
      // A rejected vote in the leader's own term declines the transfer. Older leaders ignore it and time out.
      if (declinesTransfer(r, m.context)) rejectVote(r, 'vote-response', m.from);
      else campaign(r, m.transfer);
      return undefined;
    case 'read-index-response':
      return handleReadIndexResponse(r, m);
    case 'propose':
    case 'transfer-leader':
      if (!r.options.forwardProposals || r.leader === 0) return 'not-leader';
      r.send({ ...m, to: r.leader });
      return undefined;
    case 'read-index':
      return 'not-leader';
    default:
      return undefined;
  }
}

/** Appends the leader's entries, or rejects them with a hint of where the logs may match. */
export function handleAppend(r: Replica, m: Message): DropReason | undefined {
  globalThis.NORI_CHECKS &&
    mustHold(
      'entries come from the leader of the present term',
      m.term === r.term && m.from === r.leader,
      m.term,
      r.term,
    );
  r.guard.heard(m.term, m.transfer, r.nowMs, r.promiseMs);
  const response = blankMessage('append-response', r.id, m.from, r.term);
  const { log } = r;
  if (m.index < log.committed) {
    response.index = log.committed;
  } else if (log.maybeAppend(m.index, m.logTerm, m.entries, m.commit)) {
    response.index = m.index + m.entries.length;
    globalThis.NORI_CHECKS &&
      mustAscend('a follower acknowledges only entries that it has', response.index, log.lastIndex);
  } else {
    // The leader's entries up to `index` have terms up to `logTerm`, so local entries of later terms cannot match.
    const hint = log.findConflictByTerm(Math.min(m.index, log.lastIndex), m.logTerm);
    response.index = m.index;
    response.reject = true;
    response.rejectHint = hint.index;
    response.logTerm = hint.term;
  }
  r.sendAfterAppend(response);
  return undefined;
}

export function handleHeartbeat(r: Replica, m: Message): DropReason | undefined {
  r.guard.heard(m.term, m.transfer, r.nowMs, r.promiseMs);
  r.log.commitTo(m.commit);
  const response = blankMessage('heartbeat-response', r.id, m.from, r.term);
  response.context = m.context;
  // A lease may depend on this response. After a crash, this replica must know that it has heard from a leader.
  if (r.durableTerm === r.term || !r.behaviour.syncsTermBeforeHeartbeatAck) r.sendHeartbeat(response);
  else r.sendAfterAppend(response);
  return undefined;
}

export function handleSnapshot(r: Replica, m: Message): DropReason | undefined {
  globalThis.NORI_CHECKS &&
    mustHold(
      'a snapshot comes from the leader of the present term',
      m.term === r.term && m.from === r.leader,
      m.term,
      r.term,
    );
  r.guard.heard(m.term, m.transfer, r.nowMs, r.promiseMs);
  const response = blankMessage('append-response', r.id, m.from, r.term);
  response.index = restore(r, m.snapshot!) ? r.log.lastIndex : r.log.committed;
  r.sendAfterAppend(response);
  return undefined;
}

/**
 * Resets the log to a snapshot.
 * @returns false if the snapshot is not needed
 */
function restore(r: Replica, snapshot: Snapshot): boolean {
  if (snapshot.index <= r.log.committed) return false;
  const { config } = snapshot;
  // The snapshot may predate this replica's addition, in which case the entries that add it follow.
  if (!r.behaviour.acceptsSnapshotWithoutSelf && !isMember(config, r.id)) return false;
  if (r.log.matches(snapshot.index, snapshot.term)) {
    // The log already has the snapshot's entries.
    r.log.commitTo(snapshot.index);
    return false;
  }
  r.log.restore(snapshot);
  // Earlier entries, including configuration changes, may still be being applied. So by default the snapshot's
  // configuration takes effect only when it is installed.
  if (!r.behaviour.restoresConfigAfterInstall) restoreConfig(r, snapshot);
  return true;
}

function isMember({ voters, votersOutgoing, learners }: ConfState, id: number): boolean {
  return voters.includes(id) || votersOutgoing.includes(id) || learners.includes(id);
}

function handleReadIndexResponse(r: Replica, m: Message): DropReason | undefined {
  // Not found for a duplicate response, or for a read that failed when the leader changed.
  const tokens = r.forwardedReads.get(m.context);
  if (tokens === undefined) return 'stale-term';
  r.forwardedReads.delete(m.context);
  for (const token of tokens) r.readStates = withLast(r.readStates, { token, index: m.index });
  return undefined;
}
