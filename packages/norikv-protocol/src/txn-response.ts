// A hand-written codec for `TxnResponse`; see txn-request.ts.
import { FieldReader, type VersionFields } from './field-reader.js';
import { type Allocate, encodeFields, type FieldWriter } from './field-writer.js';

/** A key that a transaction has read. */
export interface TxnReadFields {
  readonly value: Uint8Array;
  readonly version: VersionFields;
  /** 0: never. */
  readonly expiresAtMs: number;
}

/** A `TxnWriteResult` whose version and expiry are numbers. */
export interface TxnWriteResultFields {
  readonly version: VersionFields;
  readonly deleted: boolean;
  readonly value: bigint;
  /** 0: never. */
  readonly expiresAtMs: number;
}

/** A `TxnResponse`: the results of an applied transaction, or the condition that rejected it. */
export type TxnResultFields =
  | {
      readonly ok: true;
      /** Undefined for an absent key. */
      readonly reads: readonly (TxnReadFields | undefined)[];
      readonly writes: readonly TxnWriteResultFields[];
      /** The view that `openView` or `getMany` has opened. */
      readonly view?: Uint8Array;
      /** For `deleteRange`: how many keys this request has deleted. Absent means 0. */
      readonly deleted?: number;
      /** For `deleteRange`: the step of the next request. Absent: the range is deleted. */
      readonly nextStep?: Uint8Array | undefined;
    }
  | {
      readonly ok: false;
      readonly reason: 'check' | 'bounds' | 'absent' | 'changed';
      readonly index: number;
      readonly current: VersionFields | undefined;
      /** The place of a waiter in a lock's queue. */
      readonly ticket?: number;
      /** For `bounds`: when the key expires. Absent: never, or unknown. */
      readonly expiresAtMs?: number;
    };

/** In the order of their numbers, which start at 1. */
const REASONS = ['check', 'bounds', 'absent', 'changed'] as const;
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0);

const writeResult = (result: TxnResultFields, to: FieldWriter): void => {
  if (!result.ok) {
    const nested = to.enter(1);
    to.integer(1, REASONS.indexOf(result.reason) + 1);
    to.integer(2, result.index);
    if (result.current !== undefined) to.version(3, result.current);
    to.integer(4, result.ticket ?? 0);
    to.integer(5, result.expiresAtMs ?? 0);
    to.leave(nested);
    return;
  }
  for (const read of result.reads) {
    const nested = to.enter(2);
    if (read !== undefined) {
      to.integer(1, 1);
      to.bytes(2, read.value);
      to.version(3, read.version);
      to.integer(4, read.expiresAtMs);
    }
    to.leave(nested);
  }
  for (const write of result.writes) {
    const nested = to.enter(3);
    to.version(1, write.version);
    to.integer(2, write.deleted ? 1 : 0);
    if (write.value !== 0n) to.sint64(3, write.value);
    to.integer(4, write.expiresAtMs);
    to.leave(nested);
  }
  if (result.view !== undefined) to.bytes(4, result.view);
  to.integer(5, result.deleted ?? 0);
  if (result.nextStep !== undefined) to.bytes(6, result.nextStep);
};

/** Encodes a result to the same bytes as protobuf-es. */
export const encodeTxnResponse = (result: TxnResultFields, allocate?: Allocate): Uint8Array =>
  encodeFields(result, writeResult, allocate);

class TxnResponseDecoder extends FieldReader {
  constructor() {
    super('transaction result', []);
  }

  decode(message: Uint8Array): TxnResultFields {
    let failure: TxnResultFields | undefined;
    const reads: (TxnReadFields | undefined)[] = [];
    const writes: TxnWriteResultFields[] = [];
    const extra: { view?: Uint8Array; deleted?: number; nextStep?: Uint8Array } = {};
    this.begin(message);
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) failure = this.#failure(tag & 7);
      else if (tag >>> 3 === 2) reads.push(this.#read(tag & 7));
      else if (tag >>> 3 === 3) writes.push(this.#write(tag & 7));
      else if (tag >>> 3 === 4) extra.view = new Uint8Array(this.bytes(tag & 7));
      else if (tag >>> 3 === 5) extra.deleted = this.uint32(tag & 7);
      else if (tag >>> 3 === 6) extra.nextStep = new Uint8Array(this.bytes(tag & 7));
      else this.skip(tag & 7);
    }
    return failure ?? { ok: true, reads, writes, ...extra };
  }

  #failure(wire: number): TxnResultFields {
    const outerEnd = this.enter(wire);
    let number = 0;
    let index = 0;
    let ticket = 0;
    let expiresAtMs = 0;
    let current: VersionFields | undefined;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) number = this.uint32(tag & 7);
      else if (tag >>> 3 === 2) index = this.uint32(tag & 7);
      else if (tag >>> 3 === 3) current = this.version(tag & 7, current);
      else if (tag >>> 3 === 4) ticket = this.integer(tag & 7);
      else if (tag >>> 3 === 5) expiresAtMs = this.integer(tag & 7);
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    const reason = REASONS[number - 1] ?? this.fail(`is ${number}`, 'the reason');
    const failure: TxnResultFields =
      ticket === 0 ? { ok: false, reason, index, current } : { ok: false, reason, index, current, ticket };
    return expiresAtMs === 0 ? failure : { ...failure, expiresAtMs };
  }

  #read(wire: number): TxnReadFields | undefined {
    const outerEnd = this.enter(wire);
    let found = false;
    let value: Uint8Array = NO_BYTES;
    let version: VersionFields | undefined;
    let expiresAtMs = 0;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) found = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 2) value = this.bytes(tag & 7);
      else if (tag >>> 3 === 3) version = this.version(tag & 7, version);
      else if (tag >>> 3 === 4) expiresAtMs = this.integer(tag & 7);
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    return found ? { value, version: version ?? { term: 0, index: 0 }, expiresAtMs } : undefined;
  }

  #write(wire: number): TxnWriteResultFields {
    const outerEnd = this.enter(wire);
    let version: VersionFields | undefined;
    let deleted = false;
    let value = 0n;
    let expiresAtMs = 0;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) version = this.version(tag & 7, version);
      else if (tag >>> 3 === 2) deleted = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 3) value = this.sint64(tag & 7);
      else if (tag >>> 3 === 4) expiresAtMs = this.integer(tag & 7);
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    return { version: version ?? { term: 0, index: 0 }, deleted, value, expiresAtMs };
  }
}

/**
 * Decodes a result. Its values are views of `message`.
 * @throws ProtocolError `PROTOCOL_MALFORMED`, also for an unknown reason
 */
export const decodeTxnResponse = (message: Uint8Array): TxnResultFields => new TxnResponseDecoder().decode(message);
