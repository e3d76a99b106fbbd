// AES-256-GCM for a backup's data, and HMAC-SHA-256 for its state (docs/formats/backup-repository.md#encryption).
import { createCipheriv, createDecipheriv, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { cipherInPlace, type EncryptionKey } from 'nori-io';

const SALT_BYTES = 32;
const TAG_BYTES = 16;
/** The base64 of a salt and a tag has this length, and no padding. */
const SEAL_LENGTH = 64;
/** Each message has a key of its own, so the nonce can be constant. */
const NONCE = new Uint8Array(12);
const KEY_LABEL = 'norikv backup data';
const MAC_LABEL = 'norikv backup state';

/** Encrypts in place. Returns the *seal* that decrypting needs: the salt and the tag, as base64. */
export const encrypt = (key: EncryptionKey, bytes: Uint8Array): string => {
  const salt = randomBytes(SALT_BYTES);
  const cipher = createCipheriv('aes-256-gcm', key.derive(salt, KEY_LABEL), NONCE);
  cipherInPlace(cipher, bytes);
  cipher.final();
  return Buffer.concat([salt, cipher.getAuthTag()]).toString('base64');
};

/**
 * Decrypts in place, and returns `bytes`. Returns undefined, and leaves noise in `bytes`, unless {@link encrypt} has
 * produced them and this seal with this key.
 */
export const decrypt = (key: EncryptionKey, bytes: Uint8Array, seal = ''): Uint8Array | undefined => {
  const saltAndTag = Buffer.from(seal, 'base64');
  if (saltAndTag.length !== SALT_BYTES + TAG_BYTES) return undefined;
  const decipher = createDecipheriv('aes-256-gcm', key.derive(saltAndTag.subarray(0, SALT_BYTES), KEY_LABEL), NONCE);
  cipherInPlace(decipher.setAuthTag(saltAndTag.subarray(SALT_BYTES)), bytes);
  try {
    decipher.final();
  } catch {
    return undefined;
  }
  return bytes;
};

/** The seal, followed by the ciphertext as base64. */
export const encryptField = (key: EncryptionKey, plaintext: Uint8Array): string => {
  const bytes = Buffer.from(plaintext);
  return encrypt(key, bytes) + bytes.toString('base64');
};

export const decryptField = (key: EncryptionKey, text: string): Uint8Array | undefined =>
  decrypt(key, new Uint8Array(Buffer.from(text.slice(SEAL_LENGTH), 'base64')), text.slice(0, SEAL_LENGTH));

/** As hex. */
export const sign = (key: EncryptionKey, text: string): string =>
  createHmac('sha256', key.derive(new Uint8Array(0), MAC_LABEL))
    .update(text)
    .digest('hex');

/** @param mac 64 hexadecimal digits */
export const isSigned = (key: EncryptionKey, text: string, mac: string): boolean =>
  timingSafeEqual(Buffer.from(sign(key, text)), Buffer.from(mac));
