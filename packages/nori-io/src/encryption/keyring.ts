// Encryption keys, their IDs, and the text of an encryption key file. See docs/formats/encrypted-file.md.
//
// Key bytes live only in private fields, so that they cannot be logged by accident. No message quotes its input.
import type { KeyObject } from 'node:crypto';
import types from 'node:util/types';
import { builtinModule } from '../builtin-module.js';
import { IoError } from '../io-error.js';
import { isBytes } from '../is-bytes.js';

const KEY_BYTES = 32;
export const KEY_ID_BYTES = 16;
const KEY_ID_LABEL = 'nori key id';
/** Either base64 alphabet, with or without padding. */
const BASE64 = /^[A-Za-z0-9+/_-]+={0,2}$/;

/** In place of the first key, it turns encryption off. In place of a key ID, it means "not encrypted". */
export const PLAINTEXT = 'plaintext';

/** A secret `KeyObject` of `node:crypto`. */
export interface SecretKeyObject {
  readonly type: string;
}

/**
 * A list of 32-byte keys, as bytes, base64 or `KeyObject`s, or the content of an encryption key file. The first key
 * encrypts, and all decrypt. With `'plaintext'` in first place, new files are not encrypted.
 */
export type EncryptionKeys = Keyring | string | Uint8Array | readonly (Uint8Array | string | SecretKeyObject)[];

/** One key of a {@link Keyring}. */
export interface EncryptionKey {
  /** 32 hexadecimal digits that identify the key. They are not secret. */
  readonly id: string;
  /** Derives a 32-byte key with HKDF-SHA-256. Each use has its own `info`. */
  derive(salt: Uint8Array, info: string): Uint8Array;
}

/** Validated encryption keys. Inspecting or serializing it shows only their IDs. */
export class Keyring {
  /** The key for new files. Undefined if they are written in plaintext. */
  readonly current: EncryptionKey | undefined;
  /** The ID of `current`, or `'plaintext'`. */
  readonly currentId: string;
  /** All keys in their given order, each once. */
  readonly keys: readonly EncryptionKey[];
  readonly #secrets: readonly KeyObject[];

  private constructor(secrets: readonly KeyObject[], encrypts: boolean) {
    this.#secrets = secrets;
    this.keys = [...new Map(secrets.map(keyOf).map((key) => [key.id, key])).values()];
    this.current = encrypts ? this.keys[0] : undefined;
    this.currentId = this.current?.id ?? PLAINTEXT;
  }

  /**
   * Validates and copies keys. A file's content may have a byte order mark, any line ends, blank lines and comments.
   * @param source names the input in messages, such as "the encryption key file data.key"
   * @throws IoError `IO_INVALID_ARGUMENT`
   */
  static from(input: EncryptionKeys, source = 'encryptionKeys'): Keyring {
    if (input instanceof Keyring) return input;
    const refuse = (what: string): never => {
      throw new IoError('IO_INVALID_ARGUMENT', `Cannot use ${source}: ${what}`, { path: '' });
    };
    if (input === undefined) refuse('it is undefined. To store plaintext, omit it');
    const entries = entriesOf(input, refuse);
    if (entries.length === 0) refuse('it holds no key');
    const encrypts = !isPlaintext(entries[0]!.value);
    const secrets = entries
      .slice(encrypts ? 0 : 1)
      .map(({ place, value }) => secretOf(value, (what) => refuse(`${place} ${what}`)));
    return new Keyring(secrets, encrypts);
  }

  find(id: string): EncryptionKey | undefined {
    return this.keys.find((key) => key.id === id);
  }

  /** The key that `path` needs. @throws IoError `IO_KEY_MISSING` */
  require(id: string, path: string): EncryptionKey {
    const key = this.find(id);
    if (key === undefined) throw keyMissing(id, path, this);
    return key;
  }

  /** The keys as the text of an encryption key file. The result is secret. */
  reveal(): string {
    const lines = this.#secrets.map((secret) => `${secret.export().toString('base64')}\n`).join('');
    return this.current === undefined ? `${PLAINTEXT}\n${lines}` : lines;
  }

  /** The keys in a form that can be posted to a thread, and that hides them from logs too. */
  toCloneable(): EncryptionKeys {
    return this.current === undefined ? [PLAINTEXT, ...this.#secrets] : [...this.#secrets];
  }
}

/** Returns a new random key in base64, which is one line of an encryption key file. */
export function generateEncryptionKey(): string {
  return builtinModule('node:crypto').randomBytes(KEY_BYTES).toString('base64');
}

/** The `IO_KEY_MISSING` error for `path`, which needs the key `keyId`. */
export function keyMissing(keyId: string, path: string, given?: Keyring): IoError {
  const ids = given?.keys.map(({ id }) => id) ?? [];
  const problem =
    ids.length === 0 ? 'but no encryption key was given' : `which is not among the given keys (${ids.join(', ')})`;
  const message = `${path} is encrypted with key ${keyId}, ${problem}. Add that key to the encryption keys`;
  return new IoError('IO_KEY_MISSING', message, { path, keyId });
}

function keyOf(secret: KeyObject): EncryptionKey {
  return {
    id: builtinModule('node:crypto')
      .createHmac('sha256', secret)
      .update(KEY_ID_LABEL)
      .digest()
      .toString('hex', 0, KEY_ID_BYTES),
    derive: (salt, info) =>
      new Uint8Array(builtinModule('node:crypto').hkdfSync('sha256', secret, salt, info, KEY_BYTES)),
  };
}

type Refuse = (what: string) => never;

function entriesOf(input: unknown, refuse: Refuse): { readonly place: string; readonly value: unknown }[] {
  if (Array.isArray(input)) return Array.from(input, (value, index) => ({ place: `entry ${index + 1}`, value }));
  if (isBytes(input)) {
    const text = decodeText(input);
    const isRawKey = input.length === KEY_BYTES && !text.toLowerCase().includes(PLAINTEXT);
    if (isRawKey) refuse(`it holds ${KEY_BYTES} raw bytes instead of a list of keys. Encode them in base64`);
    return entriesOf(text, refuse);
  }
  if (typeof input === 'string') {
    return input
      .split(/\r\n|\r|\n/)
      .map((line, index) => ({ place: `line ${index + 1}`, value: line.split('#', 1)[0]!.trim() }))
      .filter(({ value }) => value !== '');
  }
  // A keyring of another copy of this package.
  const other = input as Partial<Keyring> | null | undefined;
  if (typeof other?.reveal === 'function') return entriesOf(other.reveal(), refuse);
  return refuse('it must be an array of keys, or the content of an encryption key file');
}

/** Releases up to 0.7.0 rewrote a key file in the encoding that it had, so UTF-16 is stored data here. */
function decodeText(bytes: Uint8Array): string {
  const copy = Buffer.from(new Uint8Array(bytes).buffer);
  if (copy[0] === 0xfe && copy[1] === 0xff && copy.length % 2 === 0) copy.swap16();
  return copy.toString(copy[0] === 0xff && copy[1] === 0xfe ? 'utf16le' : 'utf8');
}

const isPlaintext = (value: unknown): boolean => typeof value === 'string' && value.trim().toLowerCase() === PLAINTEXT;

function secretOf(value: unknown, refuse: Refuse): KeyObject {
  if (isPlaintext(value)) refuse(`is "${PLAINTEXT}", which is allowed only in first place`);
  let bytes = value;
  if (typeof value === 'string') {
    const text = value.trim();
    if (/^[0-9a-f]{64}$/i.test(text)) refuse(`is hexadecimal. A key is ${KEY_BYTES} bytes in base64`);
    if (!BASE64.test(text)) refuse(`is not base64. A key is ${KEY_BYTES} bytes in base64, which are 44 characters`);
    // Not `Buffer.from`, which would leave the key in the pool that small buffers share.
    const decoded = Buffer.alloc(text.length);
    bytes = decoded.subarray(0, decoded.write(text, 'base64'));
  } else if (types.isKeyObject(value) && value.type === 'secret') {
    bytes = value.export();
  }
  if (!isBytes(bytes)) return refuse('must be a Uint8Array, a base64 string or a secret KeyObject');
  if (bytes.length !== KEY_BYTES) refuse(`has ${bytes.length} bytes, but a key has ${KEY_BYTES}`);
  return builtinModule('node:crypto').createSecretKey(bytes);
}
