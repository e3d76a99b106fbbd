// Completes a refused increment with its key's expiry, from which a rate limiter learns when to retry. The evaluation
// knows it, but neither the log nor the applied state stores it, so it needs no feature level.
import type { Clock } from 'nori-io';
import type { Outcome } from '../../domain/dedup/outcome.js';
import type { TxnFailure, TxnResult, TxnVerdict } from '../../domain/kv/txn.js';
import type { DecideStep } from '../../domain/txn/step.js';
import type { TxnRequest } from '../../ports/kv.js';
import { within } from '../time/waiting.js';

/** After this long, the caller gets its rejection without the expiry. */
const READ_TIMEOUT_MS = 500;

const isRefusal = (verdict: TxnVerdict | undefined): verdict is TxnFailure =>
  verdict?.ok === false && verdict.reason === 'bounds' && verdict.current !== undefined;

/** Takes the expiry from the participant's vote, as the coordinator has received it. */
export const withVotedExpiry = (outcome: Outcome, { layout, votes }: DecideStep): Outcome => {
  const { verdict } = outcome;
  if (!isRefusal(verdict)) return outcome;
  const voted = votes[layout.writes[verdict.index]!]?.verdict;
  // The outcome may be that of an earlier attempt, which another write has refused.
  if (!isRefusal(voted) || voted.expiresAtMs === undefined || voted.current!.index !== verdict.current!.index) {
    return outcome;
  }
  return { ...outcome, verdict: { ...verdict, expiresAtMs: voted.expiresAtMs } };
};

export interface ExpirySource {
  readonly clock: Clock;
  readonly forwardTxn: (request: TxnRequest) => Promise<TxnResult>;
}

/** A key that is gone refuses nothing any more, so it counts as expiring now. 0: never, or unknown. */
const readExpiry = async (key: Uint8Array, untilMs: number, { clock, forwardTxn }: ExpirySource): Promise<number> => {
  const timeoutMs = Math.max(0, Math.min(READ_TIMEOUT_MS, (untilMs - clock.monotonic()) / 2));
  const txn = { checks: [], reads: [key], writes: [] };
  let expiresAtMs = 0;
  const read = forwardTxn({
    txn,
    identity: undefined,
    deadlineMs: clock.monotonic() + timeoutMs,
    cancelled: false,
  }).then(
    (result) => {
      if (result.ok) expiresAtMs = result.reads[0]?.expiresAtMs ?? Math.floor(clock.now());
    },
    () => {},
  );
  await within(clock, timeoutMs, read);
  return expiresAtMs;
};

/** The result for the caller. Reads the key if the expiry is unknown: for a retry. */
export const withRefusalExpiry = (
  result: TxnResult,
  { txn, deadlineMs }: TxnRequest,
  source: ExpirySource,
): TxnResult | Promise<TxnResult> => {
  if (!isRefusal(result)) return result;
  const { expiresAtMs: knownMs, ...failure } = result;
  const complete = (expiresAtMs: number): TxnFailure => (expiresAtMs === 0 ? failure : { ...failure, expiresAtMs });
  if (knownMs !== undefined) return complete(knownMs);
  return readExpiry(txn.writes[result.index]!.key, deadlineMs, source).then(complete);
};
