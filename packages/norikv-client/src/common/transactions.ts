import { encodeTxnRequest, LIMITS, type TxnFields, type TxnResultFields, type TxnWriteFields } from 'norikv-protocol';
import { type CallChecker, INCREMENT, TOUCH, TXN_OPTIONS } from './call-options.js';
import { checkSignal, checkTimeout, toVersion } from './checks.js';
import { invalidArgument, NoriError } from './errors.js';
import { explainOldNode } from './keep-ttl.js';
import type { RowBuilders } from './rows.js';
import { txnConverter } from './txn-request.js';
import type { IncrementOptions, TouchOptions, Txn, TxnResult, TxnWrite, TxnWriteResult } from './txn-types.js';
import type { Bytes, OperationOptions } from './types.js';
import { toEntry } from './values.js';

/** An upper bound on what a frame or request adds to a transaction and its routing key. */
const OVERHEAD_BYTES = 320;

/**
 * Sends a transaction, with the retries and the idempotency key of the client's other operations.
 *
 * @param key the key by which it is routed
 * @param request an encoded `TxnRequest` without an identity
 * @returns the response, whose values have their own buffers
 */
export type TxnSender = (
  key: Uint8Array,
  request: Uint8Array,
  isWrite: boolean,
  options: OperationOptions,
) => Promise<TxnResultFields>;

type Committed = Extract<TxnResultFields, { ok: true }>;

/** Copies the values read out of the message that they were decoded from. */
export const withOwnValues = (response: TxnResultFields): TxnResultFields =>
  response.ok && response.reads.length > 0
    ? { ...response, reads: response.reads.map((read) => read && { ...read, value: new Uint8Array(read.value) }) }
    : response;

const toWriteResult = (
  { kind }: TxnWriteFields,
  isBigint: boolean,
  { version, deleted, value, expiresAtMs }: Committed['writes'][number],
): TxnWriteResult => {
  if (kind === 'delete') return { version, deleted };
  const result = kind === 'increment' ? { version, value: isBigint ? value : Number(value) } : { version };
  return expiresAtMs === 0 ? result : { ...result, expiresAtMs };
};

const keyOf = ({ key }: { readonly key: Bytes }): Bytes => key;
const keepsTtl = (write: TxnWriteFields): boolean => write.kind === 'put' && write.keepTtl === true;
const hasBigint = (write: TxnWrite): boolean => write.type === 'increment' && typeof write.by === 'bigint';

export type ShardOf = (key: Uint8Array) => number;

/** The key with the highest shard. Its Raft group is the transaction's home, whose leader coordinates the commit. */
const homeKeyOf = ({ checks, reads, writes }: TxnFields, shardOf: ShardOf): Uint8Array => {
  const keys = [...checks, ...writes].map(({ key }) => key).concat(reads);
  const shards = keys.map(shardOf);
  return keys[shards.indexOf(Math.max(...shards))]!;
};

/** Implements `txn`, `increment` and `touch` for both clients. */
export class Transactions {
  readonly #send: TxnSender;
  readonly #checkCall: CallChecker;
  readonly #convert: (txn: Txn) => TxnFields;
  readonly #shardOf: ShardOf | undefined;

  constructor(send: TxnSender, rows: RowBuilders, checkCall: CallChecker, shardOf?: ShardOf) {
    this.#shardOf = shardOf;
    this.#send = send;
    this.#checkCall = checkCall;
    this.#convert = txnConverter(rows, checkCall);
  }

  async txn(txn: Txn, options: OperationOptions, extra?: unknown): Promise<TxnResult> {
    const fields = this.#convert(txn);
    // The caller may reuse its arrays before the response arrives.
    const checkKeys = txn.checks?.map(keyOf);
    const writeKeys = txn.writes?.map(keyOf);
    const isBigint = txn.writes?.map(hasBigint);
    const response = await this.#run(fields, this.#checkCall(options, TXN_OPTIONS, extra));
    if (!response.ok) {
      const { reason, index, current } = response;
      const key = (reason === 'check' ? checkKeys : writeKeys)?.[index];
      if (key === undefined || reason === 'changed')
        throw new NoriError('INTERNAL', `A node rejected the transaction at unknown index ${index}`);
      return { ok: false, failed: { reason, index, key }, current };
    }
    return {
      ok: true,
      reads: response.reads.map((read) => read && toEntry(read.value, read.version, read.expiresAtMs)),
      writes: fields.writes.map((write, at) => toWriteResult(write, isBigint![at]!, response.writes[at]!)),
    };
  }

  async increment(key: Bytes, options: IncrementOptions, extra?: unknown): Promise<number | bigint> {
    const { by, min, max, ttlMs } = this.#checkCall(options, INCREMENT, extra);
    const response = await this.#run(
      this.#convert({ writes: [{ type: 'increment', key, by, min, max, ttlMs }] }),
      options,
    );
    if (response.ok) return typeof by === 'bigint' ? response.writes[0]!.value : Number(response.writes[0]!.value);
    const [low, high] = typeof by === 'bigint' ? ['-2^63', '2^63 - 1'] : ['-(2^53 - 1)', '2^53 - 1'];
    const message = `Adding ${by ?? 1} would leave the counter outside ${min ?? low} to ${max ?? high}; it is unchanged`;
    throw new NoriError('OUT_OF_RANGE', message, response.current && { current: response.current });
  }

  async touch(key: Bytes, options: TouchOptions, extra?: unknown): Promise<boolean> {
    const { ttlMs, ifVersion } = this.#checkCall(options, TOUCH, extra);
    const version = toVersion(ifVersion);
    const txn: Txn = { checks: version && [{ key, version }], writes: [{ type: 'touch', key, ttlMs }] };
    const response = await this.#run(this.#convert(txn), options);
    if (response.ok || response.reason !== 'check') return response.ok;
    const { current } = response;
    const found = current === undefined ? 'does not exist' : `has version ${current.term}.${current.index}`;
    const message = `The key ${found}, but ifVersion is ${version!.term}.${version!.index}; its expiry is unchanged`;
    throw new NoriError('VERSION_MISMATCH', message, current && { current });
  }

  /** @throws NoriError `INVALID_ARGUMENT` if the request is too large */
  #run(fields: TxnFields, options: OperationOptions): Promise<TxnResultFields> | TxnResultFields {
    const { checks, reads, writes } = fields;
    const key =
      this.#shardOf !== undefined && checks.length + reads.length + writes.length > 1
        ? homeKeyOf(fields, this.#shardOf)
        : (checks[0]?.key ?? reads[0] ?? writes[0]?.key);
    if (key === undefined) {
      checkSignal(options.signal);
      if (options.timeoutMs !== undefined) checkTimeout(options.timeoutMs);
      return { ok: true, reads: [], writes: [] };
    }
    const request = encodeTxnRequest(fields);
    const bytes = request.length + key.length + OVERHEAD_BYTES;
    if (bytes > LIMITS.requestBytesMax) {
      const limit = LIMITS.requestBytesMax;
      throw invalidArgument(`The transaction has ${bytes} bytes including overhead; the request limit is ${limit}`);
    }
    const response = this.#send(key, request, writes.length > 0, options);
    return writes.some(keepsTtl) ? response.catch(explainOldNode) : response;
  }
}
