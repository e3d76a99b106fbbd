// Validation of requests to a group, and the errors with which they are rejected.
import { RaftError } from '../../errors.js';
import { isBytes } from '../../realms.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { RaftGroup } from '../raft-group.js';
import type { CallOptions } from './waiter.js';

/** Limit of pending reads per group. */
export const READS_MAX = 65_536;

export function notLeader({ groupId, leader, leaderNode, term }: RaftGroup): RaftError {
  return new RaftError(
    'RAFT_NOT_LEADER',
    leader === 0
      ? `Group ${groupId} has no leader that this node knows of (term ${term}). Try again after an election.`
      : `Group ${groupId} is led by replica ${leader}${leaderNode === undefined ? '' : ` on node ${leaderNode}`}. Ask there.`,
    leader,
  );
}

/** Returns an error if `data` cannot become an entry. */
export function checkProposalData(data: Uint8Array, { entryBytesMax }: ResolvedMultiOptions): RaftError | undefined {
  if (!isBytes(data)) {
    // Such data would fail the write, and with it the log of the whole node.
    return new RaftError('RAFT_MISUSE', `A proposal must be a Uint8Array; this is another kind of ${typeof data}.`);
  }
  if (data.length > entryBytesMax) {
    return new RaftError(
      'RAFT_ENTRY_TOO_LARGE',
      `An entry of ${data.length} bytes is over the limit of ${entryBytesMax} (entryBytesMax). Split it.`,
    );
  }
  if (data.length > 0) return undefined;
  return new RaftError(
    'RAFT_MISUSE',
    'An empty proposal was made: entries without data are those of new leaders. Propose at least a byte.',
  );
}

/** Returns an error if the signal is already aborted or the timeout is invalid. */
export function checkCallOptions({ signal, timeoutMs }: CallOptions): Error | undefined {
  if (signal?.aborted === true) return signal.reason as Error;
  if (timeoutMs === undefined || timeoutMs >= 0) return undefined;
  return new RaftError('RAFT_MISUSE', `timeoutMs is ${timeoutMs}; it must be a number of milliseconds from 0 on.`);
}

export function busy(): RaftError {
  return new RaftError(
    'RAFT_BUSY',
    'Too much waits on this node already, to be proposed (proposalBytesMax), to be applied (unappliedBytesMax) or to be ' +
      `read (${READS_MAX} reads of a group). Try again in a moment.`,
  );
}

export function outcomeUnknown(cause?: unknown): RaftError {
  return new RaftError(
    'RAFT_OUTCOME_UNKNOWN',
    'The proposal was sent, and given up before its outcome was known: it may have happened, or may happen yet. ' +
      'Repeat it only in a way that does no harm twice.',
    0,
    cause,
  );
}

export function timedOut(what: string): RaftError {
  return new RaftError('RAFT_TIMEOUT', `${what} was not done in time; nothing has happened. Try again.`);
}

export function proposalLost(): RaftError {
  return new RaftError(
    'RAFT_PROPOSAL_LOST',
    'Another leader put a different entry in the place of the proposal: it did not happen. Propose it again.',
  );
}
