// Maps nori-raft's errors to the node's error codes, which state whether a request was or may still be applied.
import { RaftError } from 'nori-raft';
import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';

const RETRY_AFTER_MS = 50;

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

/** The error for a write that was proposed. */
export const writeError = (group: GroupId, cause: unknown, notLeader: () => NodeError): NodeError => {
  if (!(cause instanceof RaftError))
    return new NodeError('INTERNAL', String((cause as Error)?.message ?? cause), { cause });
  switch (cause.code) {
    case 'RAFT_NOT_LEADER':
      return notLeader();
    case 'RAFT_TRANSFER_IN_PROGRESS':
    case 'RAFT_PROPOSAL_LOST':
    case 'RAFT_PROPOSAL_DROPPED':
    case 'RAFT_TIMEOUT': {
      const message =
        `The leader of Raft group ${group} is changing or overloaded. The write was not applied. ` +
        `Retry it. (${cause.message})`;
      return new NodeError('UNAVAILABLE', message, { cause, retryAfterMs: RETRY_AFTER_MS });
    }
    case 'RAFT_APPLY_SUSPENDED':
      return underRepair(group, cause);
    case 'RAFT_BUSY':
      return new NodeError(
        'RESOURCE_EXHAUSTED',
        `Too many writes are waiting for Raft group ${group}. The write was not applied. Retry later.`,
        {
          cause,
          retryAfterMs: RETRY_AFTER_MS,
        },
      );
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
export const readError = (group: GroupId, cause: unknown, notLeader: () => NodeError): NodeError => {
  if (cause instanceof RaftError && cause.code === 'RAFT_NOT_LEADER') return notLeader();
  if (cause instanceof RaftError && cause.code === 'RAFT_APPLY_SUSPENDED') return underRepair(group, cause);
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
