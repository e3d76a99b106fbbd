// Validation of requests to a group, and the errors with which they are rejected.
import { optionsProblem } from 'nori-observe/option-names';
import { RaftError } from '../../errors.js';
import { isBytes } from '../../realms.js';
import type { Entry } from '../../types.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { ApplyState, RaftGroup } from '../raft-group.js';
import type { CallOptions } from './waiter.js';

const CALL_NAMES: ReadonlySet<string> = new Set<keyof CallOptions>(['timeoutMs', 'signal']);

export function notLeader(
  { groupId, leader, leaderNode, term }: RaftGroup,
  advice = 'Retry after an election.',
): RaftError {
  const where = leaderNode === undefined ? '' : ` on node ${leaderNode}`;
  return new RaftError(
    'RAFT_NOT_LEADER',
    leader === 0
      ? `Group ${groupId} has no known leader in term ${term}. ${advice}`
      : `Group ${groupId} is led by replica ${leader}${where}. Retry there.`,
    leader,
  );
}

/** Returns an error if `data` cannot become an entry. */
export function checkProposalData(data: Uint8Array, { entryBytesMax }: ResolvedMultiOptions): RaftError | undefined {
  if (!isBytes(data)) {
    // Such data would fail the write, and with it the log of the whole node.
    return new RaftError('RAFT_MISUSE', `A proposal must be a Uint8Array, but this one has type ${typeof data}.`);
  }
  if (data.length > entryBytesMax) {
    return new RaftError(
      'RAFT_ENTRY_TOO_LARGE',
      `An entry of ${data.length} bytes exceeds the limit of ${entryBytesMax} (entryBytesMax). Split it.`,
    );
  }
  if (data.length > 0) return undefined;
  return new RaftError(
    'RAFT_MISUSE',
    'A proposal must have at least one byte. Empty entries are reserved for new leaders.',
  );
}

/** Returns an error if the signal is already aborted or the timeout is invalid. */
export function checkCallOptions(options: CallOptions): Error | undefined {
  const problem = optionsProblem('this call', options, CALL_NAMES);
  if (problem !== undefined) return new RaftError('RAFT_INVALID_OPTION', `${problem}.`);
  const { signal, timeoutMs } = options;
  if (signal?.aborted === true) return signal.reason as Error;
  if (timeoutMs === undefined || timeoutMs >= 0) return undefined;
  return new RaftError('RAFT_MISUSE', `timeoutMs must be at least 0, not ${timeoutMs}.`);
}

/** @param entries those on which `apply` threw, if that is the cause */
export function groupFailed(groupId: number, cause: unknown, entries: readonly Entry[] | undefined): RaftError {
  const text = cause instanceof Error ? cause.message : String(cause);
  const reason = text.endsWith('.') ? text : `${text}.`;
  const failed = (rest: string) =>
    new RaftError('RAFT_GROUP_FAILED', `Group ${groupId} failed on this node${rest}`, 0, cause);
  if (entries !== undefined) {
    const first = entries[0]!.index;
    const which = entries.length === 1 ? `entry ${first}` : `entries ${first} to ${entries.at(-1)!.index}`;
    return failed(
      ` while applying ${which}: ${reason} A committed entry is never skipped, so every replica on which apply ` +
        'throws stops there until the cause is fixed. A rejected command must be returned as a result, not thrown.',
    );
  }
  const hasAdvice = cause instanceof RaftError && (cause.remedy !== undefined || cause.code === 'RAFT_ENTRIES_LOST');
  return failed(hasAdvice ? `: ${reason}` : `: ${reason} Restart the node, or replace this replica.`);
}

export function busy(): RaftError {
  return new RaftError(
    'RAFT_BUSY',
    'This node is overloaded: it has reached proposalBytesMax, unappliedBytesMax or pendingReadsMax. ' +
      'The request was not applied. Retry shortly.',
  );
}

export function applySuspended(groupId: number, state: ApplyState): RaftError {
  return new RaftError(
    'RAFT_APPLY_SUSPENDED',
    `The replica of group ${groupId} on this node is ${state}. The request was not applied. Retry at another replica.`,
  );
}

export function outcomeUnknown(cause?: unknown): RaftError {
  return new RaftError(
    'RAFT_OUTCOME_UNKNOWN',
    'The outcome of the proposal is unknown: it was appended, and may have been applied or be applied later. ' +
      'Retry it only if it is idempotent.',
    0,
    cause,
  );
}

export function timedOut(what: string): RaftError {
  return new RaftError('RAFT_TIMEOUT', `${what} timed out and had no effect. Retry it.`);
}

export function proposalLost(): RaftError {
  return new RaftError(
    'RAFT_PROPOSAL_LOST',
    'An entry of another leader replaced the proposal, so it was not applied. Propose it again.',
  );
}
