// Encodes requests for `exactlyOnce` as entry data (docs/formats/raft-outcomes.md):
//
//   0xe0 + version | flags u8 | client id (16) | sequence | sequence - floor | age | time | payload to the end
//
// Without an identity, the payload follows the flags directly. Every request has exactly one encoding.
import { RaftError } from '../../errors.js';
import { varintSize } from '../../varint.js';
import { badFrame, WireReader } from '../wire/wire-reader.js';
import { WireWriter } from '../wire/wire-writer.js';

/** A request's idempotency key (client ID and sequence), with the client's retry state. */
export interface RequestIdentity {
  /** 16 random bytes. No other client may use them, nor this one after it has lost its sequence counter. */
  readonly clientId: Uint8Array;
  /** The client's request counter, from 1. It is the same in all attempts of a request. */
  readonly sequence: number;
  /** The lowest unacknowledged sequence: the client will not retry lower ones. From 1 to `sequence`. */
  readonly floor: number;
  /** Milliseconds since the first attempt; 0 in the first attempt. */
  readonly ageMs: number;
}

/** A {@link RequestIdentity} with the time of the proposal. */
export interface TimedIdentity extends RequestIdentity {
  /** The proposer's wall clock, in milliseconds since the epoch. */
  readonly timeMs: number;
}

/**
 * The deduplication rules of a request. With version 2, a duplicate is not applied again however late it arrives. With
 * version 1, a first attempt of an evicted client counts as new, unless the leader saw the eviction and rejects it.
 * Replicas of nori-raft 0.0 support version 1 only, and fail at the first version 2 request.
 */
export type RequestVersion = 1 | 2;

export interface DecodedRequest {
  readonly version: RequestVersion;
  readonly identity: (Omit<TimedIdentity, 'clientId'> & { readonly client: string }) | undefined;
  readonly payload: Uint8Array;
}

export const CLIENT_ID_BYTES = 16;
/** Limits times to the year 10889, so that their sums stay exact. */
export const TIME_MAX_MS = 2 ** 48;
const MARKER = 0xe0;
const LATEST: RequestVersion = 2;
const HAS_IDENTITY = 1;

/**
 * Encodes `payload` as entry data for a state machine wrapped by `exactlyOnce`.
 * @param identity undefined for a request that is never retried, and therefore not recorded
 * @param version default 1; use 2 once all replicas of the group support it
 * @throws RaftError RAFT_MISUSE if a field is out of range or the payload is empty
 */
export function encodeRequest(
  identity: TimedIdentity | undefined,
  payload: Uint8Array,
  version: RequestVersion = 1,
): Uint8Array {
  if (version !== 1 && version !== 2) throw misuse(`version ${version} is not known`);
  if (payload.length === 0) throw misuse('its payload is empty');
  if (identity === undefined) {
    const out = new WireWriter(2 + payload.length);
    out.u8(MARKER | version);
    out.u8(0);
    out.raw(payload);
    return out.bytes;
  }
  const { clientId, sequence, floor, ageMs, timeMs } = identity;
  if (clientId.length !== CLIENT_ID_BYTES) throw misuse(`the client ID has ${clientId.length} bytes, not 16`);
  if (!(Number.isSafeInteger(sequence) && Number.isSafeInteger(floor) && floor >= 1 && floor <= sequence)) {
    throw misuse(`sequence ${sequence} with floor ${floor} is invalid`);
  }
  for (const time of [ageMs, timeMs]) {
    if (!(Number.isSafeInteger(time) && time >= 0 && time <= TIME_MAX_MS))
      throw misuse(`${time} ms is not a valid time or age`);
  }
  let size = 2 + CLIENT_ID_BYTES + payload.length;
  const numbers = [sequence, sequence - floor, ageMs, timeMs];
  for (const number of numbers) size += varintSize(number);
  const out = new WireWriter(size);
  out.u8(MARKER | version);
  out.u8(HAS_IDENTITY);
  out.raw(clientId);
  for (const number of numbers) out.varint(number);
  out.raw(payload);
  return out.bytes;
}

/** Whether the bytes resemble no version after 1, so that all releases interpret them alike. */
export function isOfFirstVersion(data: Uint8Array): boolean {
  const first = data[0] ?? 0;
  return (first & 0xf0) !== MARKER || first <= (MARKER | 1);
}

/** Whether the bytes resemble a request of a version that this release does not support. */
export function isOfLaterVersion(data: Uint8Array): boolean {
  const first = data[0] ?? 0;
  return (first & 0xf0) === MARKER && first > (MARKER | LATEST);
}

/**
 * Returns undefined for bytes that are malformed in every version, so that all replicas agree.
 * @throws RaftError RAFT_UNSUPPORTED_FORMAT for a later version: newer replicas apply it, so this one must stop
 */
export function decodeRequest(data: Uint8Array): DecodedRequest | undefined {
  if (isOfLaterVersion(data)) {
    throw new RaftError(
      'RAFT_UNSUPPORTED_FORMAT',
      `A request in the log has the unsupported format ${data[0]! & 0x0f}. Upgrade this node.`,
    );
  }
  if (data[0] !== (MARKER | 1) && data[0] !== (MARKER | 2)) return undefined;
  try {
    return readRequest(new WireReader(data));
  } catch (error) {
    if (error instanceof RaftError) return undefined;
    throw error;
  }
}

function readRequest(reader: WireReader): DecodedRequest {
  const version = (reader.u8() & ~MARKER) as RequestVersion;
  let identity: DecodedRequest['identity'];
  if (reader.flags(HAS_IDENTITY) !== 0) {
    const client = readClient(reader);
    const sequence = reader.varint();
    const aboveFloor = reader.varint();
    const ageMs = reader.varint();
    const timeMs = reader.varint();
    if (aboveFloor >= sequence) throw badFrame(reader.at, 'a floor is below 1');
    if (ageMs > TIME_MAX_MS || timeMs > TIME_MAX_MS) throw badFrame(reader.at, 'a time is out of range');
    identity = { client, sequence, floor: sequence - aboveFloor, ageMs, timeMs };
  }
  if (reader.left === 0) throw badFrame(reader.at, 'its payload is empty');
  return { version, identity, payload: reader.bytes.subarray(reader.at, reader.end) };
}

/** Reads a client ID as a map key, one character per byte. */
export function readClient(reader: WireReader): string {
  if (reader.left < CLIENT_ID_BYTES) throw badFrame(reader.at, 'the data is truncated');
  const id = reader.bytes.subarray(reader.at, reader.at + CLIENT_ID_BYTES);
  reader.at += CLIENT_ID_BYTES;
  return String.fromCharCode(...id);
}

export function writeClient(out: WireWriter, client: string): void {
  for (let i = 0; i < CLIENT_ID_BYTES; i++) out.u8(client.charCodeAt(i));
}

function misuse(why: string): RaftError {
  return new RaftError('RAFT_MISUSE', `A request cannot be encoded: ${why}.`);
}
