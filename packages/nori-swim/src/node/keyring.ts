// AES-256-GCM with several keys. The primary key encrypts and all keys decrypt, which allows online key rotation.
// Gossip uses shared keys instead of certificates because probes are UDP datagrams, and Node.js has no DTLS.
//
//   sealed = key id 4 | nonce 12 | ciphertext | tag 16
//
// A nonce is eight random bytes, drawn for each key at each start, and a four-byte counter. This makes a collision far
// less likely than with fully random nonces when many nodes send with one key for years.
import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto';
import { types } from 'node:util';
import { WIRE_VERSION } from '../core/messages.js';
import { SwimError } from '../errors.js';
import type { Sealer } from '../wire/envelope.js';

const KEY_BYTES = 32;
const KEY_ID_BYTES = 4;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const HEAD_BYTES = KEY_ID_BYTES + NONCE_BYTES;
/** Maximum number of installed keys. */
const KEYS_MAX = 16;

interface Key {
  readonly id: string;
  readonly bytes: Uint8Array;
  /** Additional authenticated data: version, kind and key ID. */
  readonly associated: Uint8Array;
  readonly prefix: Uint8Array;
  counter: number;
}

export interface KeyringOptions {
  /** 32 bytes each. The first is the primary key. */
  readonly keys: readonly Uint8Array[];
  readonly sealsOutgoing: boolean;
  readonly requiresSealed: boolean;
}

export class Keyring implements Sealer {
  readonly sealsOutgoing: boolean;
  readonly requiresSealed: boolean;
  readonly #keys = new Map<string, Key>();
  #primary: Key;

  /** @throws SwimError SWIM_BAD_KEY */
  constructor({ keys, sealsOutgoing, requiresSealed }: KeyringOptions) {
    this.sealsOutgoing = sealsOutgoing;
    this.requiresSealed = requiresSealed;
    const [first] = keys;
    if (first === undefined) throw new SwimError('SWIM_BAD_KEY', 'A keyring needs a key.');
    for (const key of keys) this.install(key);
    this.#primary = this.#get(first);
  }

  /** Key IDs, primary first. They are not secret. */
  get ids(): string[] {
    return [this.#primary.id, ...[...this.#keys.keys()].filter((id) => id !== this.#primary.id)];
  }

  /** Adds a decryption key. */
  install(bytes: Uint8Array): void {
    const id = keyId(bytes);
    if (this.#keys.has(id)) return;
    if (this.#keys.size >= KEYS_MAX)
      throw new SwimError('SWIM_BAD_KEY', `${KEYS_MAX} keys are already installed: remove one first.`);
    const associated = Uint8Array.from([WIRE_VERSION, 1, ...Buffer.from(id, 'hex')]);
    // Copy the key, because the caller may wipe it. `slice` would not copy a Buffer.
    this.#keys.set(id, { id, bytes: new Uint8Array(bytes), associated, prefix: randomBytes(8), counter: 0 });
  }

  /** Makes an installed key the primary. @throws SwimError SWIM_UNKNOWN_KEY */
  use(bytes: Uint8Array): void {
    this.#primary = this.#get(bytes);
  }

  /** Removes a key. @throws SwimError SWIM_UNKNOWN_KEY, or SWIM_BAD_KEY for the primary key */
  remove(bytes: Uint8Array): void {
    const key = this.#get(bytes);
    if (key === this.#primary) throw new SwimError('SWIM_BAD_KEY', `Key ${key.id} is in use: use another one first.`);
    this.#keys.delete(key.id);
  }

  /** Replaces all keys. The first becomes the primary. @throws SwimError SWIM_BAD_KEY, in which case nothing changes */
  replace(keys: readonly Uint8Array[]): void {
    const ids = new Set(keys.map(keyId));
    if (ids.size === 0 || ids.size > KEYS_MAX) {
      throw new SwimError('SWIM_BAD_KEY', `A keyring needs 1 to ${KEYS_MAX} keys, not ${ids.size}.`);
    }
    for (const id of this.#keys.keys()) if (!ids.has(id)) this.#keys.delete(id);
    for (const key of keys) this.install(key);
    this.use(keys[0]!);
  }

  seal(payload: Uint8Array): Uint8Array {
    const key = this.#primary;
    const out = new Uint8Array(HEAD_BYTES + payload.length + TAG_BYTES);
    out.set(key.associated.subarray(2), 0);
    const nonce = out.subarray(KEY_ID_BYTES, HEAD_BYTES);
    nonce.set(key.prefix);
    new DataView(out.buffer).setUint32(HEAD_BYTES - 4, key.counter);
    key.counter++;
    if (key.counter === 2 ** 32) {
      key.counter = 0;
      key.prefix.set(randomBytes(8));
    }
    const cipher = createCipheriv('aes-256-gcm', key.bytes, nonce);
    cipher.setAAD(key.associated);
    out.set(cipher.update(payload), HEAD_BYTES);
    cipher.final();
    out.set(cipher.getAuthTag(), HEAD_BYTES + payload.length);
    return out;
  }

  open(sealed: Uint8Array): Uint8Array {
    const length = sealed.length - HEAD_BYTES - TAG_BYTES;
    if (length < 0) throw new SwimError('SWIM_BAD_PACKET', `The encrypted packet has only ${sealed.length} bytes.`);
    const id = Buffer.from(sealed.subarray(0, KEY_ID_BYTES)).toString('hex');
    const key = this.#keys.get(id);
    if (key === undefined)
      throw new SwimError('SWIM_UNKNOWN_KEY', `The packet is encrypted with key ${id}, which is not installed.`);
    const decipher = createDecipheriv('aes-256-gcm', key.bytes, sealed.subarray(KEY_ID_BYTES, HEAD_BYTES));
    decipher.setAAD(key.associated);
    decipher.setAuthTag(sealed.subarray(HEAD_BYTES + length));
    const payload = decipher.update(sealed.subarray(HEAD_BYTES, HEAD_BYTES + length));
    try {
      decipher.final();
    } catch {
      throw new SwimError('SWIM_BAD_PACKET', `The packet fails authentication with key ${id}.`);
    }
    return payload;
  }

  #get(bytes: Uint8Array): Key {
    const id = keyId(bytes);
    const key = this.#keys.get(id);
    if (key === undefined) throw new SwimError('SWIM_UNKNOWN_KEY', `Key ${id} is not installed.`);
    return key;
  }
}

/** A short hash that identifies a key without revealing it. @throws SwimError SWIM_BAD_KEY */
function keyId(bytes: Uint8Array): string {
  if (!types.isUint8Array(bytes) || bytes.length !== KEY_BYTES) {
    throw new SwimError(
      'SWIM_BAD_KEY',
      `A key is a Uint8Array of ${KEY_BYTES} bytes; make one with crypto.randomBytes(${KEY_BYTES}).`,
    );
  }
  return createHash('sha256')
    .update('nori-swim key id')
    .update(bytes)
    .digest('hex')
    .slice(0, 2 * KEY_ID_BYTES);
}
