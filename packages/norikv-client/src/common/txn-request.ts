// Validates a transaction and converts it to the fields of a `TxnRequest`.
import { LIMITS, type TxnCheckFields, type TxnFields, type TxnWriteFields } from 'norikv-protocol';
import { checkCall, TXN, TXN_CHECK, TXN_DELETE, TXN_INCREMENT, TXN_PUT, TXN_TOUCH } from './call-options.js';
import { checkArray, toExpiresAt, toKeepTtl, toTtl, toVersion } from './checks.js';
import { invalidArgument, valueText } from './errors.js';
import type { RowBuilders } from './rows.js';
import type { Increment, Txn, TxnCheck, TxnWrite } from './txn-types.js';
import type { Bytes } from './types.js';
import { valueOfPut } from './values.js';

const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);
const SAFE_MIN = -SAFE_MAX;

const toInt64 = (name: string, value: unknown): bigint => {
  if (Number.isSafeInteger(value)) return BigInt(value as number);
  if (typeof value === 'bigint' && BigInt.asIntN(64, value) === value) return value;
  throw invalidArgument(`${name} is ${valueText(value)}: it must be a safe integer, or a bigint that fits in 64 bits`);
};

/** With a number as `by`, the bounds keep the result within the integers that a number represents exactly. */
const toIncrement = (key: Uint8Array, { by = 1, min, max, ttlMs }: Increment): TxnWriteFields => {
  const isNumber = typeof by !== 'bigint';
  const toBound = (name: string, bound: unknown, unbounded: number, fallback: bigint): bigint | undefined => {
    if (bound === undefined || bound === unbounded) return isNumber ? fallback : undefined;
    // A counter is whole, so a bound with a fraction means the nearest integer within it.
    const value = toInt64(name, typeof bound === 'number' ? (unbounded > 0 ? Math.floor : Math.ceil)(bound) : bound);
    if (!isNumber || (value >= SAFE_MIN && value <= SAFE_MAX)) return value;
    throw invalidArgument(`${name} is ${valueText(bound)}, beyond the exact range of a number; pass a bigint as by`);
  };
  const low = toBound('min', min, Number.NEGATIVE_INFINITY, SAFE_MIN);
  const high = toBound('max', max, Number.POSITIVE_INFINITY, SAFE_MAX);
  if (low !== undefined && high !== undefined && low > high) throw invalidArgument(`min ${low} is above max ${high}`);
  return { kind: 'increment', key, by: toInt64('by', by), min: low, max: high, ttlMs: toTtl(ttlMs) };
};

const toTouchTtl = (ttlMs: number | null | undefined): number => {
  if (ttlMs === undefined) throw invalidArgument('touch needs ttlMs: milliseconds from now, or null for no expiry');
  return ttlMs === null ? 0 : toTtl(ttlMs);
};

export const bytesOfWrite = (write: TxnWriteFields): number =>
  write.key.length + (write.kind === 'put' ? write.value.length : 0);

/** Stops a transaction at the size limit, before its remaining values are copied. */
export const checkWriteBytes = (bytes: number): void => {
  if (bytes <= LIMITS.requestBytesMax) return;
  throw invalidArgument(`The transaction has at least ${bytes} bytes; the request limit is ${LIMITS.requestBytesMax}`);
};

/** Returns the function that validates and converts a transaction. It throws `INVALID_ARGUMENT`. */
export const txnConverter = ({ toKey, toValue }: RowBuilders): ((txn: Txn) => TxnFields) => {
  const toCheck = (check: TxnCheck, at: number): TxnCheckFields => {
    const { key, version, absent, present } = checkCall(check, TXN_CHECK);
    if (version !== undefined && absent === undefined && present === undefined) {
      return { kind: 'version', key: toKey(key), version: toVersion(version, 'version')! };
    }
    if (version === undefined && absent === true && present === undefined) return { kind: 'absent', key: toKey(key) };
    if (version === undefined && absent === undefined && present === true) return { kind: 'present', key: toKey(key) };
    throw invalidArgument(`checks[${at}] must have exactly one of version, absent: true and present: true`);
  };

  const toWrite = (write: TxnWrite, at: number): TxnWriteFields => {
    switch (write?.type) {
      case 'put':
      case 'putJson': {
        const { key, ttlMs, keepTtl } = checkCall(write, TXN_PUT);
        return {
          kind: 'put',
          key: toKey(key),
          value: toValue(valueOfPut(write), key),
          ttlMs: toTtl(ttlMs),
          keepTtl: toKeepTtl(keepTtl, ttlMs),
          expiresAtMs: toExpiresAt(write),
        };
      }
      case 'delete':
        return { kind: 'delete', key: toKey(checkCall(write, TXN_DELETE).key) };
      case 'increment':
        return toIncrement(toKey(write.key), checkCall(write, TXN_INCREMENT));
      case 'touch':
        return { kind: 'touch', key: toKey(write.key), ttlMs: toTouchTtl(checkCall(write, TXN_TOUCH).ttlMs) };
      default:
        throw invalidArgument(`writes[${at}].type must be put, putJson, delete, increment or touch`);
    }
  };

  const toRead = (key: Bytes): Uint8Array => toKey(key);

  return (txn) => {
    const checks = checkArray('checks', checkCall(txn, TXN).checks);
    const reads = checkArray('reads', txn.reads);
    const writes = checkArray('writes', txn.writes);
    const count = checks.length + reads.length + writes.length;
    if (count > LIMITS.txnOperationsMax) {
      const limit = LIMITS.txnOperationsMax;
      throw invalidArgument(`The transaction has ${count} checks, reads and writes; the limit is ${limit}`);
    }
    let bytes = 0;
    const toCountedWrite = (given: TxnWrite, at: number): TxnWriteFields => {
      const write = toWrite(given, at);
      bytes += bytesOfWrite(write);
      checkWriteBytes(bytes);
      return write;
    };
    // Spreading turns the holes of a sparse array into undefined, which is rejected.
    return { checks: [...checks].map(toCheck), reads: [...reads].map(toRead), writes: [...writes].map(toCountedWrite) };
  };
};
