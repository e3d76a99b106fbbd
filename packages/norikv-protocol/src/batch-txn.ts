// An atomic batch of a frame has one shard, and neither `keepTtl` nor `expiresAtMs`. Any other runs as a transaction,
// with the same results.
import { hashTagOf } from './key-hash.js';
import { LIMITS } from './limits.js';
import type { TxnCheckFields, TxnFields, TxnWriteFields } from './txn-request.js';
import type { TxnResultFields } from './txn-response.js';

type Version = Extract<TxnCheckFields, { kind: 'version' }>['version'];

/** A put or delete with its condition. */
export type BatchWrite = Extract<TxnWriteFields, { kind: 'put' | 'delete' }> & {
  readonly ifAbsent: boolean;
  readonly ifVersion: Version | undefined;
};

/** The transaction for a batch. */
export interface BatchTxn {
  readonly txn: Pick<TxnFields, 'checks' | 'reads' | 'writes'>;
  /** Why the transaction is too large, if it is. */
  readonly problem: string | undefined;
  /** The position in the batch of the write that a rejection is about. */
  failedAt(rejection: Pick<Extract<TxnResultFields, { ok: false }>, 'reason' | 'index'>): number;
  /** One result for each write of the batch. Only that of a delete has `deleted`. */
  resultsOf(committed: Extract<TxnResultFields, { ok: true }>): { version: Version; deleted?: boolean }[];
}

/** The message of the `VERSION_MISMATCH` for a put that keeps the TTL of an absent key. */
export const KEEP_TTL_OF_ABSENT_KEY =
  'The key does not exist, so it has no TTL to keep, and nothing was written. To create the key, give it a TTL';

const idOf = (key: Uint8Array): string => Reflect.apply(String.fromCharCode, undefined, key);

type Expiry = Pick<Extract<TxnWriteFields, { kind: 'put' }>, 'keepTtl' | 'expiresAtMs'>;

/** Whether a write must run as a transaction, because a frame has no column for its expiry. */
export const writeNeedsTxn = ({ keepTtl, expiresAtMs }: Expiry): boolean => keepTtl || expiresAtMs !== undefined;

/** Whether an atomic batch must run as a transaction. */
export const batchNeedsTxn = (writes: readonly ({ readonly key: Uint8Array } & Expiry)[]): boolean => {
  const first = writes[0] && hashTagOf(writes[0].key);
  return writes.some((write) => {
    const tag = hashTagOf(write.key);
    return writeNeedsTxn(write) || tag.length !== first!.length || tag.some((byte, at) => byte !== first![at]);
  });
};

/** As in any batch, the last write of a key counts, and conditions and `deleted` refer to the state before. */
export const batchTxn = (batch: readonly BatchWrite[]): BatchTxn => {
  const checks: TxnCheckFields[] = [];
  const checked: number[] = [];
  const last = new Map<string, TxnWriteFields>();
  for (const [at, { ifAbsent, ifVersion, ...write }] of batch.entries()) {
    const { key } = write;
    last.set(idOf(key), write);
    if (!ifAbsent && ifVersion === undefined) continue;
    checks.push(ifVersion ? { kind: 'version', key, version: ifVersion } : { kind: 'absent', key });
    checked.push(at);
  }
  // Only a read shows whether a delete that a put replaces would have found its key.
  const replaced = batch.filter(({ kind, key }) => kind === 'delete' && last.get(idOf(key))!.kind === 'put');
  const count = checks.length + replaced.length + last.size;
  const limit = `the limit with several hash tags, keepTtl or expiresAtMs is ${LIMITS.txnOperationsMax}. Split it, or set atomic to false`;
  return {
    txn: { checks, reads: replaced.map(({ key }) => key), writes: [...last.values()] },
    problem: count > LIMITS.txnOperationsMax ? `The batch has ${count} writes and conditions; ${limit}` : undefined,
    failedAt({ reason, index }) {
      if (reason === 'check') return checked[index]!;
      const id = [...last.keys()][index];
      return batch.findLastIndex(({ key }) => idOf(key) === id);
    },
    resultsOf({ reads, writes }) {
      const results = new Map([...last.keys()].map((id, at) => [id, writes[at]!]));
      return batch.map((write) => {
        const { version, deleted } = results.get(idOf(write.key))!;
        return write.kind === 'put' ? { version } : { version, deleted: deleted || !!reads[replaced.indexOf(write)] };
      });
    },
  };
};
