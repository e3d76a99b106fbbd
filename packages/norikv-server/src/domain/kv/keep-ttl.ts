// A put that keeps the TTL fails if its key is absent. Otherwise, saving a session after its expiry or logout would
// create one that never expires.
//
// The evaluation of a logged transaction cannot change, because replicas replay old entries, in which such a put creates
// its key. So the leader adds a check before it proposes the transaction, and the node reports that check's failure as
// the write's.
import { keyText } from '../codec/byte-text.js';
import { keepsTtl, type Txn, type TxnResult } from './txn.js';

/** The positions of the puts that keep a TTL, unless a check of the caller already requires their key. */
const uncheckedWrites = ({ checks, writes }: Txn): number[] => {
  const required = new Set(checks.filter(({ kind }) => kind !== 'absent').map(({ key }) => keyText(key)));
  return writes.flatMap((write, at) => (keepsTtl(write) && !required.has(keyText(write.key)) ? at : []));
};

/** The transaction as it is logged. The added checks follow the caller's. */
export const withPresenceChecks = (txn: Txn): Txn => {
  if (!txn.writes.some(keepsTtl)) return txn;
  const added = uncheckedWrites(txn).map((at) => ({ kind: 'present', key: txn.writes[at]!.key }) as const);
  return { ...txn, checks: [...txn.checks, ...added] };
};

/** Turns the failure of an added check into that of its write. @param txn as the caller has sent it */
export const withoutPresenceChecks = (txn: Txn, result: TxnResult): TxnResult => {
  if (result.ok || result.reason !== 'check' || result.index < txn.checks.length) return result;
  return { ...result, reason: 'absent', index: uncheckedWrites(txn)[result.index - txn.checks.length]! };
};
