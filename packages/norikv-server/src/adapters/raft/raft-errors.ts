// Maps nori-raft's errors to the node's error codes, which state whether a request was or may still be applied.

import { RaftError } from 'nori-raft';
import type { Refusals } from '../../core/admission/refusals.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';

const RETRY_AFTER_MS = 50;

/** What the mapping needs to know of the log. */
export interface ErrorContext {
  readonly refusals: Refusals;
  readonly health: { readonly isDiskStalled: boolean };
  /** The error for a request that began while this node led the group. */
  deposed(group: GroupId): NodeError;
}

/** The group has just lost its leader. A retry waits for the election, or learns that there is no quorum. */
export const leaderChanging = (group: GroupId): NodeError =>
  new NodeError('UNAVAILABLE', `Raft group ${group} is changing its leader. The request was not applied. Retry it.`, {
    retryAfterMs: RETRY_AFTER_MS,
  });

/** The local replica is paused or halted, and hands over its leadership. */
const underRepair = (group: GroupId, cause: RaftError): NodeError =>
  new NodeError(
    'UNAVAILABLE',
    `The replica of Raft group ${group} on this node is being repaired or split. The request was not applied. Retry it.`,
    { cause, retryAfterMs: RETRY_AFTER_MS },
  );

/** nori-raft has reached one of its limits, or cannot write. */
const busy = (group: GroupId, what: 'writes' | 'reads', log: ErrorContext): NodeError => {
  const outcome = 'The request was not applied. Retry later.';
  if (!log.health.isDiskStalled)
    return log.refusals.full(`Too many ${what} are waiting for Raft group ${group}. ${outcome}`);
  const message = `The disk of the leader of Raft group ${group} is stalled. ${outcome}`;
  // biome-ignore lint/plugin: no overload. Another replica is about to lead, so clients should not back off.
  return new NodeError('RESOURCE_EXHAUSTED', message, { retryAfterMs: RETRY_AFTER_MS });
};

/** The error for a write that was proposed. */
export const writeError = (group: GroupId, cause: unknown, log: ErrorContext): NodeError => {
  if (!(cause instanceof RaftError))
    return new NodeError('INTERNAL', String((cause as Error)?.message ?? cause), { cause });
  switch (cause.code) {
    case 'RAFT_NOT_LEADER':
      return log.deposed(group);
    case 'RAFT_TRANSFER_IN_PROGRESS':
    case 'RAFT_PROPOSAL_LOST':
    case 'RAFT_PROPOSAL_DROPPED':
    case 'RAFT_TIMEOUT': {
      const message =
        `The leader of Raft group ${group} is changing, or lacks a quorum. The write was not applied. ` +
        `Retry it. (${cause.message})`;
      return new NodeError('UNAVAILABLE', message, { cause, retryAfterMs: RETRY_AFTER_MS });
    }
    case 'RAFT_APPLY_SUSPENDED':
      return underRepair(group, cause);
    case 'RAFT_BUSY':
      return busy(group, 'writes', log);
    case 'RAFT_NO_SPACE':
      return noSpace(cause);
    case 'RAFT_OUTCOME_UNKNOWN':
      return new NodeError(
        'COMMIT_TIMEOUT',
        `The write was proposed to Raft group ${group}, but its commit was not confirmed. ` +
          'It may or may not be applied. Retry it with the same idempotency key.',
        { cause },
      );
    case 'RAFT_ENTRY_TOO_LARGE':
      return new NodeError('INTERNAL', cause.message, { cause });
    default:
      return unavailable(cause);
  }
};

/** The log's disk is full. */
export const noSpace = (cause: RaftError): NodeError =>
  new NodeError(
    'RESOURCE_EXHAUSTED',
    'The disk that holds the Raft log is full, so writes are not applied. Free some space to resume them.',
    { cause },
  );

/** The error for a replica that could not be created, opened or removed. */
export const replicaError = (cause: unknown): NodeError => {
  if (!(cause instanceof RaftError)) return asNodeError(cause);
  return cause.code === 'RAFT_NO_SPACE' ? noSpace(cause) : unavailable(cause);
};

/** The error for a failed read barrier. */
export const readError = (group: GroupId, cause: unknown, log: ErrorContext): NodeError => {
  if (cause instanceof RaftError && cause.code === 'RAFT_NOT_LEADER') return log.deposed(group);
  if (cause instanceof RaftError && cause.code === 'RAFT_APPLY_SUSPENDED') return underRepair(group, cause);
  if (cause instanceof RaftError && cause.code === 'RAFT_BUSY') return busy(group, 'reads', log);
  if (cause instanceof RaftError && cause.code === 'RAFT_TIMEOUT') {
    const message = `Raft group ${group} did not reach a quorum in time for the read. Retry when more nodes are up.`;
    return new NodeError('QUORUM_UNAVAILABLE', message, { cause });
  }
  return unavailable(cause);
};

const unavailable = (cause: unknown): NodeError =>
  new NodeError('UNAVAILABLE', `The Raft log of this node has stopped: ${(cause as Error)?.message ?? String(cause)}`, {
    cause,
  });
