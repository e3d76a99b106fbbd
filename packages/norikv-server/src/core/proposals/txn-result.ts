// The result that the caller of a transaction receives.
import { LIMITS } from 'norikv-protocol';
import type { Outcome } from '../../domain/dedup/outcome.js';
import { writesToCheck } from '../../domain/kv/keep-ttl.js';
import {
  absoluteExpiryOf,
  hasAbsoluteExpiry,
  isTxnError,
  type Txn,
  type TxnError,
  type TxnResult,
  type TxnSuccess,
  type TxnVerdict,
} from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';

/** What the caller receives for the outcome of its sequence. */
export const resultOfOutcome = (txn: Txn, { verdict }: Outcome): TxnResult | NodeError =>
  verdict && fits(verdict, txn) ? resultOfVerdict(txn, verdict) : sequenceReused();

/** The error for a request whose sequence has the outcome of a different request. */
export const sequenceReused = (): NodeError =>
  new NodeError(
    'INVALID_ARGUMENT',
    'The client has already used this sequence for a different request. This one was not applied. ' +
      'Give each request its own sequence.',
  );

/** Whether the verdict can be that of this transaction. Callers index the request with the positions of the result. */
const fits = (verdict: TxnVerdict, txn: Txn): boolean => {
  const { checks, reads, writes, unchanged = [] } = txn;
  if (verdict.ok) return verdict.reads.length === reads.length && verdict.writes.length === writes.length;
  if (verdict.reason === 'check') return verdict.index < checks.length + writesToCheck(txn).length + unchanged.length;
  return verdict.index < (verdict.reason === 'reads_too_large' ? reads : writes).length;
};

const ERRORS: Readonly<Record<TxnError['reason'], (index: number, txn: Txn) => NodeError>> = {
  not_a_number: (index) =>
    new NodeError(
      'NOT_A_NUMBER',
      `The key of the increment (write ${index}) does not hold a 64-bit integer as decimal text. ` +
        'Nothing was written. Put a number there, or delete the key.',
      { writeIndex: index },
    ),
  overflow: (index) =>
    new NodeError('OUT_OF_RANGE', `The increment (write ${index}) would overflow 64 bits. Nothing was written.`, {
      writeIndex: index,
    }),
  touches_too_large: () =>
    new NodeError(
      'INVALID_ARGUMENT',
      `The transaction and the values that it touches exceed ${LIMITS.requestBytesMax} bytes. ` +
        'Nothing was written. Touch fewer keys at once.',
    ),
  reads_too_large: (_index, { writes }) =>
    new NodeError(
      'INVALID_ARGUMENT',
      writes.length === 0
        ? `The values that the transaction reads exceed ${LIMITS.txnReadBytesMax} bytes. Read fewer keys at once.`
        : `The values that the transaction reads exceed ${LIMITS.txnStoredReadBytesMax} bytes, the limit for one ` +
            'that also writes. Nothing was written. Read them first, and check their versions instead.',
    ),
};

/** An error and no rejection, as it is for a single put. */
export const keptTtlOfAbsentKey = (writeIndex: number): NodeError =>
  new NodeError(
    'VERSION_MISMATCH',
    'The key does not exist, so it has no TTL to keep, and nothing was written. To create the key, give it a TTL.',
    { writeIndex },
  );

/** A put whose expiry had passed is stored with a delete's result, whose expiry of 0 would read as "never". */
const withGivenExpiries = ({ writes }: Txn, success: TxnSuccess): TxnSuccess => ({
  ...success,
  writes: success.writes.map((result, at) => {
    const expiresAtMs = absoluteExpiryOf(writes[at]!);
    return expiresAtMs === undefined ? result : { ...result, deleted: false, expiresAtMs };
  }),
});

/**
 * What the caller receives for a verdict. The transaction's own checks are followed by those of its puts that keep a TTL.
 * A changed range is stored as a failed check after all of them.
 */
export const resultOfVerdict = (txn: Txn, verdict: TxnVerdict): TxnResult | NodeError => {
  if (isTxnError(verdict)) return ERRORS[verdict.reason](verdict.index, txn);
  if (verdict.ok) return hasAbsoluteExpiry(txn) ? withGivenExpiries(txn, verdict) : verdict;
  if (verdict.reason !== 'check' || verdict.index < txn.checks.length) return verdict;
  const at = verdict.index - txn.checks.length;
  const puts = writesToCheck(txn);
  if (at < puts.length) return keptTtlOfAbsentKey(puts[at]!);
  return { ...verdict, reason: 'changed', index: at - puts.length };
};
