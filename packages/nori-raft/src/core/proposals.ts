// Proposing entries and configuration changes.

import { mustHold } from 'nori-observe/invariants';
import { RaftError } from '../errors.js';
import type { ConfChange, DropReason, EntryId, Message } from '../types.js';
import { decodeConfChange, encodeConfChange } from './conf-change-codec.js';
import { applyChange } from './membership.js';
import { blankMessage, NO_ENTRIES } from './message.js';
import type { Payload, Replica } from './replica.js';
import { broadcastAppend } from './replicate.js';

const FORWARDED: EntryId = { term: 0, index: 0 };
const NOTHING: Payload = { type: 'normal', data: new Uint8Array(0) };

/**
 * Appends entries as the leader, or forwards them to it.
 * @returns the ID of the last entry, or (0, 0) if forwarded
 */
export function propose(r: Replica, payloads: readonly Payload[]): EntryId {
  for (const payload of payloads) checkSize(r, payload);
  if (r.role !== 'leader') return forward(r, payloads);
  checkMayPropose(r);
  return append(r, payloads);
}

/** Followers drop larger entries, so a leader with one in its log could never commit again. */
function checkSize(r: Replica, { data }: Payload): void {
  if (data.length <= r.options.entryBytesMax) return;
  throw new RaftError(
    'RAFT_ENTRY_TOO_LARGE',
    `An entry of ${data.length} bytes exceeds the limit of ${r.options.entryBytesMax} (entryBytesMax). Split it.`,
  );
}

function append(r: Replica, payloads: readonly Payload[]): EntryId {
  if (!r.appendPayloads(payloads)) {
    throw new RaftError(
      'RAFT_PROPOSAL_DROPPED',
      `Too many uncommitted bytes (${r.uncommittedBytes}; uncommittedBytesMax is ${r.options.uncommittedBytesMax}). ` +
        'The proposal was not appended. Retry later.',
    );
  }
  broadcastAppend(r);
  return { term: r.term, index: r.log.lastIndex };
}

/** Proposes a configuration change. Only one may be pending. */
export function proposeConfChange(r: Replica, change: ConfChange): EntryId {
  const payload: Payload = { type: 'conf-change', data: encodeConfChange(change) };
  checkSize(r, payload);
  if (r.role !== 'leader') {
    // Only the leader can validate the change, so by default it is not forwarded.
    return r.behaviour.strictConfChanges ? throwNotLeader(r) : forward(r, [payload]);
  }
  checkMayPropose(r);
  if (!r.behaviour.strictConfChanges) {
    if (becomesEmptyEntry(r, change)) return append(r, [NOTHING]);
  } else if (r.pendingConfIndex > r.log.applied) {
    throw new RaftError(
      'RAFT_CONF_CHANGE_PENDING',
      `A configuration change, or the first entry of this term, may not be applied yet (it is at index ` +
        `${r.pendingConfIndex} or before, applied is ${r.log.applied}). Wait, then propose again.`,
    );
  } else {
    globalThis.NORI_CHECKS &&
      mustHold("a configuration change follows a committed entry of the leader's term", r.hasCommittedInTerm, r.term);
    // A dry run, which throws if the change is invalid. No other change can be applied before this one.
    applyChange(r, r.log.lastIndex, r.options.inflight, decodeConfChange(payload.data));
  }
  const id = append(r, [payload]);
  r.pendingConfIndex = id.index;
  return id;
}

/** Handles proposals that a follower has forwarded. */
export function stepProposal(r: Replica, m: Message): DropReason | undefined {
  if (r.transferee !== 0 || r.progressOf(r.id) === undefined) return 'refused';
  const payloads: Payload[] = [];
  let pendingConfIndex = 0;
  for (const entry of m.entries) {
    if (entry.type === 'conf-change') {
      // A change must be proposed at the leader, which alone can report why it is rejected.
      if (r.behaviour.strictConfChanges) return 'refused';
      if (becomesEmptyEntry(r, decodeConfChange(entry.data))) {
        payloads.push(NOTHING);
        continue;
      }
      pendingConfIndex = r.log.lastIndex + payloads.length + 1;
    }
    payloads.push(entry);
  }
  if (!r.appendPayloads(payloads)) return 'refused';
  if (pendingConfIndex > 0) r.pendingConfIndex = pendingConfIndex;
  broadcastAppend(r);
  return undefined;
}

/** Without `strictConfChanges`, an invalid change is replaced by an empty entry, as in etcd. */
function becomesEmptyEntry(r: Replica, { steps }: ConfChange): boolean {
  const pending = r.pendingConfIndex > r.log.applied;
  const joint = r.config.votersOutgoing.length > 0;
  return (pending || joint !== (steps.length === 0)) && !r.behaviour.skipsConfChangeValidation;
}

function checkMayPropose(r: Replica): void {
  if (r.progressOf(r.id) === undefined) {
    throw new RaftError(
      'RAFT_PROPOSAL_DROPPED',
      'This replica was removed from its group. The proposal was not appended. Retry at another replica.',
    );
  }
  if (r.transferee !== 0) {
    throw new RaftError(
      'RAFT_TRANSFER_IN_PROGRESS',
      `Leadership is being transferred to replica ${r.transferee}. Retry there shortly.`,
      r.transferee,
    );
  }
}

function forward(r: Replica, payloads: readonly Payload[]): EntryId {
  if (!r.options.forwardProposals || r.leader === 0) return throwNotLeader(r);
  const m = blankMessage('propose', r.id, r.leader, 0);
  m.entries =
    payloads.length === 0 ? NO_ENTRIES : payloads.map(({ type, data }) => ({ term: 0, index: 0, type, data }));
  r.send(m);
  return FORWARDED;
}

export function throwNotLeader(r: Replica): never {
  const { leader } = r;
  throw new RaftError(
    'RAFT_NOT_LEADER',
    leader === 0
      ? `Replica ${r.id} is not the leader, and no leader is known in term ${r.term}. Retry after an election.`
      : `Replica ${r.id} is not the leader. Retry at replica ${leader}, the leader in term ${r.term}.`,
    leader,
  );
}
