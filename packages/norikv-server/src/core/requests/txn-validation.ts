import { LIMITS } from 'norikv-protocol';
import { ABSOLUTE_EXPIRY_LEVEL } from '../../domain/cluster/features.js';
import type { ShardId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { isInt64 } from '../../domain/kv/counter.js';
import { withPresenceChecks } from '../../domain/kv/keep-ttl.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import {
  claimOf,
  hasAbsoluteExpiry,
  isCheckedDelete,
  keepsTtl,
  type Txn,
  type TxnCheck,
  type TxnWrite,
  txnBytes,
} from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import type { Router } from './router.js';
import { invalid, keyProblem, ttlProblem, valueProblem, versionProblem } from './validation.js';

const WAITER_BYTES = 16;
const LEVEL_RETRY_AFTER_MS = 500;

const checkProblem = (check: TxnCheck): NodeError | undefined =>
  keyProblem(check.key) ?? (check.kind === 'version' ? versionProblem(check.version) : undefined);

const absoluteExpiryProblem = ({
  expiresAtMs,
  ttlMs,
  keepTtl,
}: Extract<TxnWrite, { kind: 'put' }>): NodeError | undefined => {
  if (expiresAtMs === undefined) return undefined;
  if (keepTtl || ttlMs > 0) return invalid('A put with an absolute expiry can neither set nor keep a TTL.');
  if (Number.isInteger(expiresAtMs) && expiresAtMs > 0 && expiresAtMs <= LIMITS.expiresAtMsMax) return undefined;
  return invalid(
    `The expiry is ${expiresAtMs}; it must be a Unix time in milliseconds, from 1 to ${LIMITS.expiresAtMsMax}.`,
  );
};

const writeProblem = (write: TxnWrite): NodeError | undefined => {
  if (write.kind === 'delete') return keyProblem(write.key);
  const problem = keyProblem(write.key) ?? ttlProblem(write.ttlMs);
  if (problem !== undefined || write.kind === 'touch') return problem;
  if (keepsTtl(write) && write.ttlMs > 0) return invalid('A put cannot both keep the TTL and set one.');
  if (write.kind === 'put') return valueProblem(write.value) ?? absoluteExpiryProblem(write);
  const { by, min, max } = write;
  if (!isInt64(by) || (min !== undefined && !isInt64(min)) || (max !== undefined && !isInt64(max))) {
    return invalid('The amount and the bounds of an increment must be signed 64-bit integers.');
  }
  if (min === undefined || max === undefined || min <= max) return undefined;
  return invalid(`The minimum ${min} of the increment is above its maximum ${max}.`);
};

/** The first problem in a list, with its position. */
export const listProblem = <T>(
  name: string,
  items: readonly T[],
  problemOf: (item: T) => NodeError | undefined,
): NodeError | undefined => {
  for (let i = 0; i < items.length; i++) {
    const problem = problemOf(items[i]!);
    if (problem !== undefined) return invalid(`${name} ${i}: ${problem.message}`);
  }
  return undefined;
};

const duplicateProblem = (writes: readonly TxnWrite[]): NodeError | undefined => {
  // Keys in ascending order, as a range delete has them, need no map.
  if (writes.every(({ key }, at) => at === 0 || compareKeys(writes[at - 1]!.key, key) < 0)) return undefined;
  const positions = new Map<string, number>();
  for (let i = 0; i < writes.length; i++) {
    const key = keyText(writes[i]!.key);
    const first = positions.get(key);
    if (first !== undefined) {
      return invalid(`Writes ${first} and ${i} name the same key. A transaction may write each key only once.`);
    }
    positions.set(key, i);
  }
  return undefined;
};

const lockProblem = (txn: Txn): NodeError | undefined => {
  if (txn.lock === undefined) return undefined;
  if (claimOf(txn) === undefined) {
    return invalid('A transaction with lock must only check that a key is absent, and put that key with a TTL.');
  }
  const { waiter, ticket, leave } = txn.lock;
  if (waiter.length === WAITER_BYTES || (waiter.length === 0 && ticket === 0 && !leave)) return undefined;
  return invalid(`lock.waiter has ${waiter.length} bytes; it must have ${WAITER_BYTES}.`);
};

const checksOnlyItsDeletes = (txn: Txn): boolean =>
  txn.checks.length === txn.writes.length && txn.writes.every((_, at) => isCheckedDelete(txn, at));

/** Returns an `INVALID_ARGUMENT` error, or undefined if the transaction is valid. */
export const txnProblem = (txn: Txn): NodeError | undefined => {
  const { checks, reads, writes } = txn;
  const count = checks.length + reads.length + writes.length + (txn.unchanged?.length ?? 0);
  const isTooLong = count > LIMITS.txnOperationsMax;
  if (isTooLong && (count - checks.length > LIMITS.txnOperationsMax || !checksOnlyItsDeletes(txn))) {
    const items = txn.unchanged === undefined ? 'checks, reads and writes' : 'checks, reads, writes and ranges';
    return invalid(`The transaction has ${count} ${items}; the limit is ${LIMITS.txnOperationsMax}.`);
  }
  const problem =
    listProblem('Check', checks, checkProblem) ??
    listProblem('Read', reads, keyProblem) ??
    listProblem('Write', writes, writeProblem) ??
    duplicateProblem(writes) ??
    lockProblem(txn);
  if (problem !== undefined) return problem;
  const bytes = txnBytes(withPresenceChecks(txn));
  if (bytes <= LIMITS.requestBytesMax) return undefined;
  return invalid(`The transaction has ${bytes} bytes; the limit is ${LIMITS.requestBytesMax}.`);
};

/**
 * Returns an error if some member could not read the transaction. It is retryable: this node may be the last to learn of
 * the level, and another may have applied an earlier attempt.
 */
export const levelProblem = (txn: Txn, featureLevel: number): NodeError | undefined => {
  if (featureLevel >= ABSOLUTE_EXPIRY_LEVEL || !hasAbsoluteExpiry(txn)) return undefined;
  return new NodeError(
    'UNAVAILABLE',
    `A put with an absolute expiry needs feature level ${ABSOLUTE_EXPIRY_LEVEL}, and the cluster has ${featureLevel}. ` +
      'Nothing was written. Finish the upgrade and remove any hold, or give a TTL.',
    { retryAfterMs: LEVEL_RETRY_AFTER_MS },
  );
};

/** The one shard of a transaction's keys; undefined if it has no key. */
export const shardOfTxn = ({ checks, reads, writes }: Txn, router: Router): ShardId | 'several' | undefined => {
  let shard: ShardId | undefined;
  const isInShard = (key: Uint8Array): boolean => {
    const own = router.shardOf(key);
    shard ??= own;
    return own === shard;
  };
  const hasKeyInShard = ({ key }: TxnCheck | TxnWrite): boolean => isInShard(key);
  const isOneShard = checks.every(hasKeyInShard) && reads.every(isInShard) && writes.every(hasKeyInShard);
  return isOneShard ? shard : 'several';
};
