// Specialized codecs for single gRPC messages, for which protobuf-es takes as long as the operation itself. Gets and
// puts with rarer fields (conditions, idempotency keys, TTLs) fall back to protobuf-es.
import { fromBinary } from '@bufbuild/protobuf';
import {
  Consistency,
  FieldReader,
  type GetRequest,
  GetRequestSchema,
  LIMITS,
  MESSAGE_PREFIX_BYTES,
  type PutRequest,
  PutRequestSchema,
  type ScanRequest,
  type WriteIdentity,
  WriteIdentitySchema,
  writeMessagePrefix,
} from 'norikv-protocol';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import type { WatchQuery } from '../../ports/change-feed.js';
import type { Found } from '../requests/single-operation.js';

const NO_BYTES = new Uint8Array(0);

type Fields<Message> = Omit<Message, '$typeName' | '$unknown'>;
export type GetFields = Fields<GetRequest>;
export type PutFields = Fields<PutRequest>;
export type ScanFields = Fields<ScanRequest>;

/** The fields of `ScanRequest`, by number. */
const SCAN_FIELDS = [
  undefined,
  { bytes: 'prefix' },
  { bytes: 'start' },
  { flag: 'startExclusive' },
  { bytes: 'end' },
  { flag: 'endInclusive' },
  { flag: 'reverse' },
  { number: 'limit' },
  { number: 'consistency' },
  { bytes: 'token' },
  { number: 'maxStalenessMs' },
  { flag: 'withExpiry' },
  { flag: 'keysOnly' },
  { flag: 'countOnly' },
  { flag: 'forDelete' },
  { bytes: 'view' },
  { flag: 'openSnapshot' },
  { flag: 'limitIsTotal' },
  { bytes: 'cursor' },
  { list: 'addedKeys' },
  { list: 'removedKeys' },
] as const;

/** Decodes requests; keeps nothing between them. */
class RequestDecoder extends FieldReader {
  constructor() {
    super('request', ['', 'key', 'value']);
  }

  /** @throws ProtocolError `PROTOCOL_MALFORMED` */
  get(message: Uint8Array): GetFields {
    this.begin(message);
    let key: Uint8Array = NO_BYTES;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 !== 1) return fromBinary(GetRequestSchema, message);
      key = this.bytes(tag & 7);
    }
    return { key, consistency: Consistency.UNSPECIFIED, maxStalenessMs: 0 };
  }

  /** @throws ProtocolError `PROTOCOL_MALFORMED` */
  put(message: Uint8Array): PutFields {
    this.begin(message);
    let key: Uint8Array = NO_BYTES;
    let value: Uint8Array = NO_BYTES;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) key = this.bytes(tag & 7);
      else if (tag >>> 3 === 2) value = this.bytes(tag & 7);
      else return fromBinary(PutRequestSchema, message);
    }
    return { key, value, ttlMs: 0n, ifAbsent: false, keepTtl: false, expiresAtMs: 0n };
  }

  /** @throws ProtocolError `PROTOCOL_MALFORMED` */
  scan(message: Uint8Array): ScanFields {
    this.begin(message);
    const scan: ScanFields = {
      prefix: NO_BYTES,
      start: undefined,
      startExclusive: false,
      end: undefined,
      endInclusive: false,
      reverse: false,
      limit: 0,
      consistency: Consistency.UNSPECIFIED,
      token: NO_BYTES,
      maxStalenessMs: 0,
      withExpiry: false,
      keysOnly: false,
      countOnly: false,
      forDelete: false,
      view: NO_BYTES,
      openSnapshot: false,
      limitIsTotal: false,
      cursor: undefined,
      addedKeys: [],
      removedKeys: [],
    };
    while (this.hasMore) {
      const tag = this.tag();
      const field = SCAN_FIELDS[tag >>> 3];
      if (field === undefined) this.skip(tag & 7);
      else if ('bytes' in field) scan[field.bytes] = this.bytes(tag & 7);
      else if ('list' in field) this.#addKey(scan[field.list], tag & 7);
      else if ('flag' in field) scan[field.flag] = this.uint32(tag & 7) !== 0;
      else scan[field.number] = this.uint32(tag & 7);
    }
    return scan;
  }

  #addKey(keys: Uint8Array[], wire: number): void {
    if (keys.push(this.bytes(wire)) <= LIMITS.txnOperationsMax) return;
    this.fail(`has over ${LIMITS.txnOperationsMax} added or removed keys, which is the limit`, 'the scan');
  }

  /** The identity in a `TxnRequest`. @throws Error if it is malformed */
  txnIdentity(message: Uint8Array): WriteIdentity | undefined {
    this.begin(message);
    let identity: WriteIdentity | undefined;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 4) identity = fromBinary(WriteIdentitySchema, this.bytes(tag & 7));
      else this.skip(tag & 7);
    }
    return identity;
  }

  /**
   * Copies the keys, because a view would retain the connection's read buffer for as long as the watch is open.
   * @throws ProtocolError `PROTOCOL_MALFORMED`, also for too many keys and prefixes
   */
  watch(message: Uint8Array): WatchQuery {
    this.begin(message);
    const keys: Uint8Array[] = [];
    const prefixes: Uint8Array[] = [];
    const query = {
      keys,
      prefixes,
      initial: false,
      cursor: '',
      progressIntervalMs: 0,
      expiries: false,
      partial: false,
    };
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) keys.push(this.bytes(tag & 7).slice());
      else if (tag >>> 3 === 2) prefixes.push(this.bytes(tag & 7).slice());
      else if (tag >>> 3 === 3) query.initial = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 4) query.cursor = Buffer.from(this.bytes(tag & 7)).toString();
      else if (tag >>> 3 === 5) query.progressIntervalMs = this.uint32(tag & 7);
      else if (tag >>> 3 === 6) query.expiries = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 7) query.partial = this.uint32(tag & 7) !== 0;
      else this.skip(tag & 7);
      if (keys.length + prefixes.length > LIMITS.watchRangesMax) {
        this.fail(`has over ${LIMITS.watchRangesMax} keys and prefixes, which is the limit`, 'the watch');
      }
    }
    return query;
  }

  /** Whether `message` is a sequence of complete protobuf fields. */
  isWellFormed(message: Uint8Array): boolean {
    try {
      this.begin(message);
      while (this.hasMore) this.skip(this.tag() & 7);
      return true;
    } catch {
      return false;
    }
  }
}

export const requests = new RequestDecoder();

/**
 * gRPC specifies `INTERNAL` for a message that cannot be parsed.
 *
 * @param exceedsLimit whether `read` has refused valid protobuf
 */
export const readable = <T>(name: string, read: () => T, exceedsLimit?: () => boolean): T => {
  try {
    return read();
  } catch (cause) {
    const code = exceedsLimit?.() ? 'INVALID_ARGUMENT' : 'INTERNAL';
    throw new NodeError(code, `The message is not a valid ${name}: ${(cause as Error).message}`, { cause });
  }
};

/** Protobuf tags: field number << 3 | wire type. */
const TAG = {
  found: 0x08,
  value: 0x12,
  foundVersion: 0x1a,
  expiry: 0x20,
  putVersion: 0x0a,
  term: 0x08,
  index: 0x10,
} as const;
/** Space for everything but the value. */
const AROUND_BYTES = 64;
const PREFIX = new Uint8Array(MESSAGE_PREFIX_BYTES);
const versions = new ByteWriter(AROUND_BYTES);

const begun = (valueBytes: number): ByteWriter => {
  // Pooled memory saves an ArrayBuffer per response. A plain view keeps `ByteWriter` monomorphic for its other users.
  const { buffer, byteOffset, length } = Buffer.allocUnsafe(AROUND_BYTES + valueBytes);
  const to = new ByteWriter(new Uint8Array(buffer, byteOffset, length));
  to.bytes(PREFIX);
  return to;
};

/** Appends a `Version`, omitting zero fields, and finishes the message. */
const ended = (to: ByteWriter, tag: number, { term, index }: Version): Uint8Array => {
  versions.reset();
  if (term > 0) {
    versions.u8(TAG.term);
    versions.varint(term);
  }
  if (index > 0) {
    versions.u8(TAG.index);
    versions.varint(index);
  }
  to.u8(tag);
  to.blob(versions.view());
  const message = to.view();
  writeMessagePrefix(message, 0, message.length - MESSAGE_PREFIX_BYTES);
  return message;
};

/** A `GetResponse` with its prefix; the value is copied once. */
export const encodeFound = ({ value, version, expiresAtMs }: Found): Uint8Array => {
  const to = begun(value.length);
  to.u8(TAG.found);
  to.u8(1);
  if (value.length > 0) {
    to.u8(TAG.value);
    to.blob(value);
  }
  if (expiresAtMs > 0) {
    to.u8(TAG.expiry);
    to.varint(expiresAtMs);
  }
  return ended(to, TAG.foundVersion, version);
};

/** A `PutResponse` with its prefix. */
export const encodeWritten = (version: Version): Uint8Array => ended(begun(0), TAG.putVersion, version);

/** Encodes a message with one of the protocol's codecs, directly after its prefix. */
export const withPrefix = <Message>(
  encode: (message: Message, allocate: (size: number) => Uint8Array) => Uint8Array,
  message: Message,
): Uint8Array => {
  let framed: Uint8Array = NO_BYTES;
  encode(message, (size) => {
    framed = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + size);
    writeMessagePrefix(framed, 0, size);
    return framed.subarray(MESSAGE_PREFIX_BYTES);
  });
  return framed;
};
