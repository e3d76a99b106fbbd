import type { KeyObject } from 'node:crypto';
import { builtinModule } from '../builtin-module.js';
import { cipherInPlace, type StreamCipher } from './cipher-output.js';
import type { EncryptionKey } from './keyring.js';

const BLOCK_BYTES = 16;
const FILE_KEY_INFO = 'nori file 1';
/** OpenSSL takes less than 2 GiB in one call. */
const SLICE_BYTES = 64 * 1024 * 1024;

/** Not a DataView, which `createCipheriv` of Node.js 24 rejects after many calls. */
const counter = Buffer.alloc(BLOCK_BYTES);
const skipped = new Uint8Array(BLOCK_BYTES);

/** The AES-256-CTR key stream of one salt. The counter of a byte is its offset divided by 16. */
export class KeyStream {
  readonly keyId: string;
  readonly #key: KeyObject;
  #encryptor: StreamCipher | undefined;
  #usedEnd = 0;

  constructor(key: EncryptionKey, salt: Uint8Array) {
    this.keyId = key.id;
    this.#key = builtinModule('node:crypto').createSecretKey(key.derive(salt, FILE_KEY_INFO));
  }

  /**
   * Returns the ciphertext, or undefined if `position` is not past everything encrypted so far. The offsets are used up
   * even if the write then fails, because any part of it may have reached the disk.
   */
  encrypt(buffers: readonly Uint8Array[], position: number): Uint8Array[] | undefined {
    if (position < this.#usedEnd) return undefined;
    if (this.#encryptor === undefined || position !== this.#usedEnd) this.#encryptor = this.#cipherAt(position);
    this.#usedEnd = position;
    const encrypted: Uint8Array[] = [];
    for (const buffer of buffers) {
      for (let at = 0; at < buffer.length; at += SLICE_BYTES) {
        const slice = this.#encryptor.update(buffer.subarray(at, at + SLICE_BYTES));
        this.#usedEnd += slice.length;
        encrypted.push(slice);
      }
    }
    return encrypted;
  }

  /** Decrypts the first `count` bytes of `buffer` in place. */
  decrypt(buffer: Uint8Array, count: number, position: number): void {
    cipherInPlace(this.#cipherAt(position), count < buffer.length ? buffer.subarray(0, count) : buffer);
  }

  #cipherAt(position: number): StreamCipher {
    const block = Math.floor(position / BLOCK_BYTES);
    counter.writeUInt32BE(Math.floor(block / 2 ** 32), 8);
    counter.writeUInt32BE(block >>> 0, 12);
    const cipher = builtinModule('node:crypto').createCipheriv('aes-256-ctr', this.#key, counter);
    if (position % BLOCK_BYTES > 0) cipher.update(skipped.subarray(0, position % BLOCK_BYTES));
    return cipher;
  }
}
