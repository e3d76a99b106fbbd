// Validates tokens for the Node and web clients. No message here contains any part of a token.
import { errorText, invalidArgument, NoriError } from './errors.js';

/** A token, or a function that returns the current one. */
export type Token = string | (() => string | Promise<string>);

const TOKEN_LENGTH_MAX = 4096;

/**
 * Returns the token without a byte order mark and surrounding white space.
 *
 * @param source where the token came from, as the subject of a message
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const checkToken = (source: string, value: unknown): string => {
  if (typeof value !== 'string') throw invalidArgument(`${source} must be a string, not ${typeof value}`);
  const token = value.trim();
  if (token === '') throw invalidArgument(`${source} is empty`);
  if (token.length > TOKEN_LENGTH_MAX) {
    throw invalidArgument(`${source} has ${token.length} characters; the limit is ${TOKEN_LENGTH_MAX}`);
  }
  const at = token.search(/[^!-~]/);
  if (at === -1) return token;
  const what = /\s/.test(token[at]!) ? 'white space' : 'a character other than printable ASCII';
  throw invalidArgument(`${source} has ${what} at position ${at + 1}; it must contain one token and nothing else`);
};

/**
 * Validates the `token` option. Returns undefined for an empty string, and otherwise a function that resolves to the
 * current token, or rejects with `UNAUTHENTICATED` if the caller's function fails.
 *
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const tokenSource = (token: Token): (() => Promise<string>) | undefined => {
  if (token === '') return undefined;
  if (typeof token !== 'function') {
    const checked = checkToken('token', token);
    return async () => checked;
  }
  return async () => {
    try {
      return checkToken('Its result', await token());
    } catch (cause) {
      throw new NoriError('UNAUTHENTICATED', `The token function failed. ${errorText(cause)}`, {}, { cause });
    }
  };
};
