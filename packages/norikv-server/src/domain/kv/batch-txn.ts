// A log entry's atomic batch has one shard, and only relative TTLs. Any other batch runs as a transaction, with the same
// results.
import { hashTagOf } from 'norikv-protocol';
import { keyText } from '../codec/byte-text.js';
import type { WriteOperation } from './operation.js';
import type { Txn, TxnCheck, TxnFailure, TxnSuccess, TxnWrite } from './txn.js';
import type { Version } from './version.js';

/** A put or delete as a client may send it. */
export interface BatchWrite extends WriteOperation {
  /** For a put: keeps the key's expiry. */
  readonly keepTtl?: boolean | undefined;
  /** For a put: its expiry as a Unix time. */
  readonly expiresAtMs?: number | undefined;
}

/** The transaction for a batch. */
export interface BatchTxn {
  readonly txn: Txn;
  /** The position in the batch of the write that a check or a write of the transaction comes from. */
  positionOf(item: Pick<TxnFailure, 'reason' | 'index'>): number;
  /** One result for each write of the batch. */
  resultsOf(committed: TxnSuccess): { readonly version: Version; readonly existed: boolean }[];
}

export const batchNeedsTxn = (writes: readonly BatchWrite[]): boolean => {
  if (writes.some(({ keepTtl, expiresAtMs }) => keepTtl || expiresAtMs !== undefined)) return true;
  if (writes.length < 2) return false;
  const first = keyText(hashTagOf(writes[0]!.key));
  return writes.some(({ key }) => keyText(hashTagOf(key)) !== first);
};

const txnWriteOf = ({ kind, key, value, ttlMs, keepTtl = false, expiresAtMs }: BatchWrite): TxnWrite =>
  kind === 'delete' ? { kind, key } : { kind, key, value, ttlMs, keepTtl, expiresAtMs };

/** As in any batch, the last write of a key counts, and conditions and `existed` refer to the state before. */
export const batchTxn = (batch: readonly BatchWrite[]): BatchTxn => {
  const ids = batch.map(({ key }) => keyText(key));
  const lastOf = new Map(ids.map((id, at) => [id, at]));
  const kept = [...lastOf.values()];
  const checks: TxnCheck[] = [];
  const checked: number[] = [];
  /** The deletes that a put replaces. Only a read shows whether they would have found their keys. */
  const replaced: number[] = [];
  for (const [at, { kind, key, ifAbsent, ifVersion, keepTtl }] of batch.entries()) {
    const last = lastOf.get(ids[at]!)!;
    if (kind === 'delete' && batch[last]!.kind === 'put') replaced.push(at);
    if (ifVersion !== undefined) checks.push({ kind: 'version', key, version: ifVersion });
    else if (ifAbsent) checks.push({ kind: 'absent', key });
    else if (keepTtl && at !== last) checks.push({ kind: 'present', key });
    else continue;
    checked.push(at);
  }
  return {
    txn: { checks, reads: replaced.map((at) => batch[at]!.key), writes: kept.map((at) => txnWriteOf(batch[at]!)) },
    positionOf: ({ reason, index }) => (reason === 'check' ? checked : kept)[index]!,
    resultsOf({ reads, writes }) {
      const results = new Map(kept.map((at, index) => [ids[at], writes[index]!]));
      const found = new Set(replaced.filter((_, index) => reads[index] !== undefined));
      return batch.map(({ kind }, at) => {
        const { version, deleted } = results.get(ids[at])!;
        return { version, existed: kind === 'put' || deleted || found.has(at) };
      });
    },
  };
};
