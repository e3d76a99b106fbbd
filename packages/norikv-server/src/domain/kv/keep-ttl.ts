// A put that keeps the TTL fails if its key is absent. Otherwise, saving a session after its expiry or logout would
// create one that never expires.
//
// The evaluation of a logged transaction cannot change, because replicas replay old entries, in which such a put creates
// its key. So the leader adds a check before it proposes the transaction, and the node reports that check's failure as
// the write's.
import { keyText } from '../codec/byte-text.js';
import { keepsTtl, type Txn } from './txn.js';

const NONE: readonly number[] = [];

/** For each added check, the position of its put. A put needs none if a check of the caller already requires its key. */
export const writesToCheck = ({ checks, writes }: Txn): readonly number[] => {
  if (!writes.some(keepsTtl)) return NONE;
  const required = new Set(checks.filter(({ kind }) => kind !== 'absent').map(({ key }) => keyText(key)));
  return writes.flatMap((write, at) => (keepsTtl(write) && !required.has(keyText(write.key)) ? at : []));
};

/** The transaction as it is logged. The added checks follow the caller's. Idempotent. */
export const withPresenceChecks = (txn: Txn): Txn => {
  const positions = writesToCheck(txn);
  if (positions.length === 0) return txn;
  const added = positions.map((at) => ({ kind: 'present', key: txn.writes[at]!.key }) as const);
  return { ...txn, checks: [...txn.checks, ...added] };
};
