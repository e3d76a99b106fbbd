// A token is `nkv_`, its ID in hex, `_`, and 256 random bits in base64url. Only its hash is ever stored.
import { createHash, randomBytes as systemRandomBytes } from 'node:crypto';
import { toHex } from '../../domain/codec/hex.js';
import { TOKEN_ID_BYTES } from '../../domain/users/user.js';

const SECRET_BYTES = 32;

/** The SHA-256 of a token's whole text, in lower-case hex. */
export const hashToken = (text: string): string => createHash('sha256').update(text).digest('hex');

export const generateToken = (
  randomBytes: (length: number) => Uint8Array = systemRandomBytes,
): { readonly text: string; readonly id: string; readonly hash: string } => {
  const id = toHex(randomBytes(TOKEN_ID_BYTES));
  const text = `nkv_${id}_${Buffer.from(randomBytes(SECRET_BYTES)).toString('base64url')}`;
  return { text, id, hash: hashToken(text) };
};
