// Writes a range delete's record into the logs of the Raft groups that can have its keys (docs/rules.md, 33).
import type { Clock } from 'nori-io';
import type { ErrorCodeName } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { RangeRecord } from '../../domain/kv/command.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { TxnCalls } from '../../ports/txn-calls.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';

/** The longest that a record is retried, whatever the deadline. */
const TIMEOUT_MS = 30_000;
/** A leader that is silent for so long may have been replaced. */
const CALL_MS_MAX = 4_000;
const RETRY_MS = 50;
/** After any other error, a failover may be in progress. */
const FINAL: ReadonlySet<ErrorCodeName> = new Set(['QUORUM_UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'CORRUPTION']);

export interface RangeRecordDependencies {
  readonly clock: Clock;
  readonly leaders: LeaderLocator;
  /** Reaches the leader of each group. */
  readonly leaderCalls: Pick<TxnCalls, 'recordRange'>;
}

/** Resolves once the group has applied the record. A record deletes nothing, so repeating it is safe. @throws NodeError */
export const recordRange = async (
  { clock, leaders, leaderCalls }: RangeRecordDependencies,
  group: GroupId,
  record: RangeRecord,
  request: { readonly deadlineMs: number; readonly cancelled: boolean },
): Promise<void> => {
  const untilMs = Math.min(request.deadlineMs, clock.monotonic() + TIMEOUT_MS);
  for (;;) {
    const { revision } = leaders;
    const timeoutMs = Math.max(1, Math.ceil(Math.min(untilMs - clock.monotonic(), CALL_MS_MAX)));
    try {
      return await leaderCalls.recordRange(group, record, timeoutMs);
    } catch (cause) {
      const error = asNodeError(cause);
      if (FINAL.has(error.code)) throw error;
      if (leaders.isClosed || request.cancelled || clock.monotonic() + RETRY_MS >= untilMs) {
        const message = `Raft group ${group} did not confirm the start of the delete (${error.code}). Retry it.`;
        throw new NodeError('UNAVAILABLE', message, { cause, retryAfterMs: RETRY_MS });
      }
    }
    await leaders.awaitChange(group, revision, RETRY_MS);
  }
};
