// The envelope around the payload of a packet or frame:
//
//   plain       version u8 | 0 u8 | crc32 u32 of the payload | payload
//   encrypted   version u8 | 1 u8 | key id u32 | nonce 12 | AES-256-GCM of the payload | tag 16
//
// The version, kind and key ID are authenticated too. Numbers are big-endian.
import { crc32 } from 'node:zlib';
import { WIRE_VERSION } from '../core/messages.js';
import { SwimError } from '../errors.js';
import { ENVELOPE_BYTES_MAX } from './limits.js';

/** Encrypts and decrypts; see node/keyring.ts. */
export interface Sealer {
  /** Whether to encrypt outgoing data. */
  readonly sealsOutgoing: boolean;
  /** Whether to reject plaintext. */
  readonly requiresSealed: boolean;
  seal(payload: Uint8Array): Uint8Array;
  /** @throws SwimError SWIM_UNKNOWN_KEY or SWIM_BAD_PACKET */
  open(sealed: Uint8Array): Uint8Array;
}

const PLAIN = 0;
const SEALED = 1;
/** Bytes before the payload of a plain packet. */
const PLAIN_HEAD_BYTES = 6;

/** Returns a copy of the payload in its envelope. */
export function wrap(payload: Uint8Array, sealer: Sealer | undefined): Uint8Array {
  if (sealer?.sealsOutgoing) {
    const sealed = sealer.seal(payload);
    const out = new Uint8Array(2 + sealed.length);
    out[0] = WIRE_VERSION;
    out[1] = SEALED;
    out.set(sealed, 2);
    return out;
  }
  const bytes = new Uint8Array(PLAIN_HEAD_BYTES + payload.length);
  bytes.set(payload, PLAIN_HEAD_BYTES);
  bytes[0] = WIRE_VERSION;
  bytes[1] = PLAIN;
  new DataView(bytes.buffer).setUint32(2, crc32(payload));
  return bytes;
}

/** Whether a packet or a frame claims to be unencrypted. */
export function isPlain(bytes: Uint8Array): boolean {
  return bytes[1] === PLAIN;
}

/** The reply to a request that cannot be decrypted: an empty payload. Its envelope shows how this node encrypts. */
export function emptyEnvelope(sealer: Sealer | undefined): Uint8Array {
  return wrap(new Uint8Array(), sealer);
}

/** Whether a valid envelope has no payload. */
export function isEmptyEnvelope(bytes: Uint8Array): boolean {
  return bytes.length === (isPlain(bytes) ? PLAIN_HEAD_BYTES : ENVELOPE_BYTES_MAX);
}

/**
 * The payload of a packet or a frame.
 * @throws SwimError SWIM_WIRE_VERSION, SWIM_NOT_ENCRYPTED, SWIM_UNKNOWN_KEY or SWIM_BAD_PACKET
 */
export function unwrap(bytes: Uint8Array, sealer: Sealer | undefined): Uint8Array {
  if (bytes.length < PLAIN_HEAD_BYTES)
    throw new SwimError('SWIM_BAD_PACKET', `The packet has only ${bytes.length} bytes.`);
  if (bytes[0] !== WIRE_VERSION) {
    throw new SwimError('SWIM_WIRE_VERSION', `The packet has protocol version ${bytes[0]}, not ${WIRE_VERSION}.`);
  }
  if (bytes[1] === SEALED) {
    if (sealer === undefined)
      throw new SwimError('SWIM_UNKNOWN_KEY', 'The packet is encrypted, but this node has no key.');
    return sealer.open(bytes.subarray(2));
  }
  if (bytes[1] !== PLAIN) throw new SwimError('SWIM_BAD_PACKET', `Unknown kind ${bytes[1]}.`);
  if (sealer?.requiresSealed)
    throw new SwimError('SWIM_NOT_ENCRYPTED', 'This node requires encryption, but the packet is plaintext.');
  const payload = bytes.subarray(PLAIN_HEAD_BYTES);
  const sum = new DataView(bytes.buffer, bytes.byteOffset).getUint32(2);
  if (sum !== crc32(payload)) throw new SwimError('SWIM_BAD_PACKET', 'The checksum is wrong.');
  return payload;
}
