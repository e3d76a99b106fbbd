// A hand-written codec for `TxnRequest`. With protobuf-es, a transaction would cost more to decode than to apply.
import { ProtocolError } from './errors.js';
import { FieldReader, type KeyRangeFields, type VersionFields } from './field-reader.js';
import { encodeFields, type FieldWriter } from './field-writer.js';
import { LIMITS } from './limits.js';

/** One check of a transaction. */
export type TxnCheckFields =
  | { readonly kind: 'version'; readonly key: Uint8Array; readonly version: VersionFields }
  | { readonly kind: 'absent' | 'present'; readonly key: Uint8Array };

/** One write of a transaction. A `ttlMs` of 0 means no expiry. */
export type TxnWriteFields =
  | {
      readonly kind: 'put';
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly ttlMs: number;
      /** Keeps the key's expiry. `ttlMs` must be 0. */
      readonly keepTtl?: boolean;
      /** The expiry as a Unix time, from 1 on. `ttlMs` must be 0, and `keepTtl` must not be set. */
      readonly expiresAtMs?: number | undefined;
    }
  | { readonly kind: 'delete'; readonly key: Uint8Array }
  | {
      readonly kind: 'increment';
      readonly key: Uint8Array;
      readonly by: bigint;
      readonly min: bigint | undefined;
      readonly max: bigint | undefined;
      readonly ttlMs: number;
    }
  | { readonly kind: 'touch'; readonly key: Uint8Array; readonly ttlMs: number };

/** A `LockWait` whose ticket is a number. */
export interface LockWaitFields {
  readonly waiter: Uint8Array;
  readonly ticket: number;
  readonly waitMs: number;
  readonly leave: boolean;
}

/** A `DeleteRange`. */
export interface DeleteRangeFields {
  readonly prefix: Uint8Array;
  /** Undefined if unbounded. */
  readonly start?: Uint8Array | undefined;
  readonly startExclusive: boolean;
  /** Undefined if unbounded. */
  readonly end?: Uint8Array | undefined;
  readonly endInclusive: boolean;
  /** Undefined in the first request. */
  readonly step?: Uint8Array | undefined;
}

/** A `TxnRequest` without its identity. */
export interface TxnFields {
  readonly checks: readonly TxnCheckFields[];
  readonly reads: readonly Uint8Array[];
  readonly writes: readonly TxnWriteFields[];
  readonly lock?: LockWaitFields | undefined;
  readonly view?: Uint8Array | undefined;
  readonly unchanged?: readonly KeyRangeFields[] | undefined;
  readonly openView?: 'snapshot' | 'transaction' | undefined;
  readonly closeView?: boolean | undefined;
  readonly scanPrefix?: Uint8Array | undefined;
  readonly implicit?: boolean | undefined;
  readonly run?: number | undefined;
  readonly contended?: Uint8Array | undefined;
  readonly hasWritten?: boolean | undefined;
  readonly snapshotPrefix?: Uint8Array | undefined;
  /** Undefined: linearizable. */
  readonly consistency?: 'lease' | 'linearizable' | undefined;
  readonly getMany?: 'keep' | 'last' | undefined;
  readonly deleteRange?: DeleteRangeFields | undefined;
}

/** Whether a request needs an idempotency key, and a write row. */
export const isWritingTxn = ({ writes, deleteRange }: Pick<TxnFields, 'writes' | 'deleteRange'>): boolean =>
  writes.length > 0 || deleteRange !== undefined;

type Mutable<T> = { -readonly [Name in keyof T]: T[Name] };

type ViewFields = Mutable<Omit<TxnFields, 'checks' | 'reads' | 'writes' | 'unchanged'>> & {
  unchanged?: KeyRangeFields[];
};

/** In the order of their numbers, which start at 1. */
const CHECK_KINDS = ['version', 'absent', 'present'] as const;
const WRITE_KINDS = ['put', 'delete', 'increment', 'touch', 'put', 'put'] as const;
const VIEW_KINDS = ['snapshot', 'transaction'] as const;
const CONSISTENCIES = ['lease', 'linearizable'] as const;
const GET_MANY = ['keep', 'last'] as const;
const PUT_KEEP_TTL = 5;
const PUT_EXPIRES_AT = 6;
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0);

const kindNumberOf = (write: TxnWriteFields): number => {
  if (write.kind === 'put' && write.keepTtl) return PUT_KEEP_TTL;
  return write.kind === 'put' && write.expiresAtMs !== undefined ? PUT_EXPIRES_AT : WRITE_KINDS.indexOf(write.kind) + 1;
};

const writeTxn = (txn: TxnFields, to: FieldWriter): void => {
  const { checks, reads, writes, lock, view, unchanged, openView, closeView, scanPrefix, implicit } = txn;
  for (const check of checks) {
    const nested = to.enter(1);
    to.integer(1, CHECK_KINDS.indexOf(check.kind) + 1);
    to.bytes(2, check.key);
    if (check.kind === 'version') to.version(3, check.version);
    to.leave(nested);
  }
  for (const key of reads) to.element(2, key);
  for (const write of writes) {
    const nested = to.enter(3);
    to.integer(1, kindNumberOf(write));
    to.bytes(2, write.key);
    if (write.kind === 'put') to.bytes(3, write.value);
    if (write.kind !== 'delete') to.integer(4, write.ttlMs);
    if (write.kind === 'increment') {
      if (write.by !== 0n) to.sint64(5, write.by);
      if (write.min !== undefined) to.sint64(6, write.min);
      if (write.max !== undefined) to.sint64(7, write.max);
    }
    if (write.kind === 'put' && write.expiresAtMs !== undefined) to.integer(8, write.expiresAtMs);
    to.leave(nested);
  }
  if (lock !== undefined) writeLock(lock, to);
  if (view !== undefined) to.bytes(6, view);
  if (unchanged !== undefined) for (const range of unchanged) writeUnchanged(range, to);
  if (openView !== undefined) to.integer(8, VIEW_KINDS.indexOf(openView) + 1);
  if (closeView) to.integer(9, 1);
  if (scanPrefix !== undefined) to.bytes(10, scanPrefix);
  if (implicit) to.integer(11, 1);
  if (txn.run !== undefined) to.integer(12, txn.run);
  if (txn.contended !== undefined) to.bytes(13, txn.contended);
  if (txn.consistency !== undefined) to.integer(14, CONSISTENCIES.indexOf(txn.consistency) + 1);
  if (txn.snapshotPrefix !== undefined) to.bytes(15, txn.snapshotPrefix);
  if (txn.getMany !== undefined) to.integer(16, GET_MANY.indexOf(txn.getMany) + 1);
  if (txn.deleteRange !== undefined) writeDeleteRange(txn.deleteRange, to);
  if (txn.hasWritten) to.integer(18, 1);
};

const writeDeleteRange = (range: DeleteRangeFields, to: FieldWriter): void => {
  const nested = to.enter(17);
  to.bytes(1, range.prefix);
  if (range.start !== undefined) to.element(2, range.start);
  to.integer(3, Number(range.startExclusive));
  if (range.end !== undefined) to.element(4, range.end);
  to.integer(5, Number(range.endInclusive));
  if (range.step !== undefined) to.bytes(6, range.step);
  to.leave(nested);
};

const writeUnchanged = ({ start, end }: KeyRangeFields, to: FieldWriter): void => {
  const nested = to.enter(7);
  to.bytes(1, start);
  to.bytes(2, end);
  to.leave(nested);
};

const writeLock = (lock: LockWaitFields, to: FieldWriter): void => {
  const nested = to.enter(5);
  to.bytes(1, lock.waiter);
  to.integer(2, lock.ticket);
  to.integer(3, lock.waitMs);
  to.integer(4, lock.leave ? 1 : 0);
  to.leave(nested);
};

/** Encodes a transaction to the same bytes as protobuf-es. The caller must have checked the ranges of its numbers. */
export const encodeTxnRequest = (txn: TxnFields): Uint8Array => encodeFields(txn, writeTxn);

const invalid = (message: string): never => {
  throw new ProtocolError('PROTOCOL_MALFORMED', message);
};

const nonEmpty = (bytes: Uint8Array): Uint8Array | undefined => (bytes.length > 0 ? bytes : undefined);

/** The name of an enum's value. Undefined for 0. */
const choiceOf = <Name>(field: string, names: readonly Name[], number: number): Name | undefined => {
  if (number <= names.length) return names[number - 1];
  return invalid(`${field} is ${number}: allowed are ${names.map((name, at) => `${at + 1} (${name})`).join(', ')}`);
};

class TxnRequestDecoder extends FieldReader {
  constructor() {
    super('transaction', []);
  }

  decode(message: Uint8Array): TxnFields {
    const checks: TxnCheckFields[] = [];
    const reads: Uint8Array[] = [];
    const writes: TxnWriteFields[] = [];
    let lock: LockWaitFields | undefined;
    let inView: ViewFields | undefined;
    this.begin(message);
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) checks.push(this.#check(tag & 7, checks.length));
      else if (tag >>> 3 === 2) reads.push(this.bytes(tag & 7));
      else if (tag >>> 3 === 3) writes.push(this.#write(tag & 7, writes.length));
      else if (tag >>> 3 === 5) lock = this.#lock(tag & 7, lock);
      else if (tag >>> 3 >= 6) inView = this.#viewField(tag, inView ?? {});
      else this.skip(tag & 7);
      if (checks.length + reads.length + writes.length + (inView?.unchanged?.length ?? 0) > LIMITS.txnOperationsMax) {
        const items = inView?.unchanged === undefined ? 'checks, reads and writes' : 'checks, reads, writes and ranges';
        invalid(`The transaction has over ${LIMITS.txnOperationsMax} ${items}, which is the limit`);
      }
    }
    const txn = lock === undefined ? { checks, reads, writes } : { checks, reads, writes, lock };
    return inView === undefined ? txn : Object.assign(txn, inView);
  }

  #viewField(tag: number, fields: ViewFields): ViewFields {
    const wire = tag & 7;
    if (tag >>> 3 === 6) fields.view = nonEmpty(this.bytes(wire));
    else if (tag >>> 3 === 7) {
      fields.unchanged ??= [];
      fields.unchanged.push(this.keyRange(wire));
    } else if (tag >>> 3 === 8) fields.openView = choiceOf('open_view', VIEW_KINDS, this.uint32(wire));
    else if (tag >>> 3 === 9) fields.closeView = this.uint32(wire) !== 0;
    else if (tag >>> 3 === 10) fields.scanPrefix = nonEmpty(this.bytes(wire));
    else if (tag >>> 3 === 11) fields.implicit = this.uint32(wire) !== 0;
    else if (tag >>> 3 === 12) fields.run = this.uint32(wire);
    else if (tag >>> 3 === 13) fields.contended = nonEmpty(this.bytes(wire));
    else if (tag >>> 3 === 14) fields.consistency = choiceOf('consistency', CONSISTENCIES, this.uint32(wire));
    else if (tag >>> 3 === 15) fields.snapshotPrefix = nonEmpty(this.bytes(wire));
    else if (tag >>> 3 === 16) fields.getMany = choiceOf('get_many', GET_MANY, this.uint32(wire));
    else if (tag >>> 3 === 17) fields.deleteRange = this.#deleteRange(wire, fields.deleteRange);
    else if (tag >>> 3 === 18) fields.hasWritten = this.uint32(wire) !== 0;
    else this.skip(wire);
    return fields;
  }

  #deleteRange(wire: number, earlier: DeleteRangeFields | undefined): DeleteRangeFields {
    const outerEnd = this.enter(wire);
    const range: Mutable<DeleteRangeFields> = {
      prefix: NO_BYTES,
      startExclusive: false,
      endInclusive: false,
      ...earlier,
    };
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) range.prefix = this.bytes(tag & 7);
      else if (tag >>> 3 === 2) range.start = this.bytes(tag & 7);
      else if (tag >>> 3 === 3) range.startExclusive = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 4) range.end = this.bytes(tag & 7);
      else if (tag >>> 3 === 5) range.endInclusive = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 6) range.step = nonEmpty(this.bytes(tag & 7));
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    return range;
  }

  /** @param earlier a previous occurrence of the field, which protobuf merges with this one */
  #lock(wire: number, earlier: LockWaitFields | undefined): LockWaitFields {
    const outerEnd = this.enter(wire);
    const lock = { waiter: NO_BYTES as Uint8Array, ticket: 0, waitMs: 0, leave: false, ...earlier };
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) lock.waiter = this.bytes(tag & 7);
      else if (tag >>> 3 === 2) lock.ticket = this.integer(tag & 7, 'ticket');
      else if (tag >>> 3 === 3) lock.waitMs = this.uint32(tag & 7);
      else if (tag >>> 3 === 4) lock.leave = this.uint32(tag & 7) !== 0;
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    return lock;
  }

  #check(wire: number, position: number): TxnCheckFields {
    const outerEnd = this.enter(wire);
    let number = 0;
    let key: Uint8Array = NO_BYTES;
    let version: VersionFields | undefined;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) number = this.uint32(tag & 7);
      else if (tag >>> 3 === 2) key = this.bytes(tag & 7);
      else if (tag >>> 3 === 3) version = this.version(tag & 7, version);
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    const kind =
      CHECK_KINDS[number - 1] ??
      invalid(`checks[${position}].kind is ${number}: allowed are 1 (version), 2 (absent), 3 (present)`);
    if (kind === 'version') return { kind, key, version: version ?? invalid(`checks[${position}].version is missing`) };
    if (version !== undefined) invalid(`checks[${position}].version is not allowed for the kind ${kind}`);
    return { kind, key };
  }

  #write(wire: number, position: number): TxnWriteFields {
    const outerEnd = this.enter(wire);
    let number = 0;
    let key: Uint8Array = NO_BYTES;
    let value: Uint8Array = NO_BYTES;
    let ttlMs = 0;
    let expiresAtMs = 0;
    let by = 0n;
    let min: bigint | undefined;
    let max: bigint | undefined;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) number = this.uint32(tag & 7);
      else if (tag >>> 3 === 2) key = this.bytes(tag & 7);
      else if (tag >>> 3 === 3) value = this.bytes(tag & 7);
      else if (tag >>> 3 === 4) ttlMs = this.integer(tag & 7, 'ttl_ms');
      else if (tag >>> 3 === 5) by = this.sint64(tag & 7);
      else if (tag >>> 3 === 6) min = this.sint64(tag & 7);
      else if (tag >>> 3 === 7) max = this.sint64(tag & 7);
      else if (tag >>> 3 === 8) expiresAtMs = this.integer(tag & 7, 'expires_at_ms');
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    const kind =
      WRITE_KINDS[number - 1] ??
      invalid(
        `writes[${position}].kind is ${number}: allowed are 1 (put), 2 (delete), 3 (increment), 4 (touch), ` +
          '5 (put that keeps the TTL), 6 (put with an absolute expiry)',
      );
    if (kind !== 'put' && value.length > 0) invalid(`writes[${position}].value is not allowed for the kind ${kind}`);
    if ((number === PUT_EXPIRES_AT) !== expiresAtMs > 0) {
      invalid(`writes[${position}].expires_at_ms is required for the kind 6, and not allowed for any other`);
    }
    if (kind === 'increment') return { kind, key, by, min, max, ttlMs };
    if (by !== 0n || min !== undefined || max !== undefined) {
      invalid(`writes[${position}]: by, min and max are not allowed for the kind ${kind}`);
    }
    if (number === PUT_KEEP_TTL) {
      if (ttlMs !== 0) invalid(`writes[${position}].ttl_ms is not allowed for a put that keeps the TTL`);
      return { kind: 'put', key, value, ttlMs, keepTtl: true };
    }
    if (number === PUT_EXPIRES_AT) {
      if (ttlMs !== 0) invalid(`writes[${position}].ttl_ms is not allowed for a put with an absolute expiry`);
      return { kind: 'put', key, value, ttlMs, expiresAtMs };
    }
    if (kind === 'put') return { kind, key, value, ttlMs };
    if (kind === 'touch') return { kind, key, ttlMs };
    if (ttlMs !== 0) invalid(`writes[${position}].ttl_ms is not allowed for the kind ${kind}`);
    return { kind, key };
  }
}

/**
 * Decodes a transaction, and skips its identity. Keys and values are views of `message`.
 * @throws ProtocolError `PROTOCOL_MALFORMED`, also for an unknown kind, a field that does not belong to its kind, and
 * too many operations
 */
export const decodeTxnRequest = (message: Uint8Array): TxnFields => new TxnRequestDecoder().decode(message);
