// The syntax of user names and token IDs. The messages never repeat invalid text, which may be a token that was passed
// by mistake.
import { ROOT_USER, TOKEN_ID_BYTES, USER_LIMITS } from './user.js';

const NAME = new RegExp(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,${USER_LIMITS.nameLengthMax - 1}}$`);
const TOKEN_ID = new RegExp(`^[0-9a-f]{${2 * TOKEN_ID_BYTES}}$`);

export const nameProblem = (name: string): string | undefined => {
  if (name.startsWith('nkv_')) return 'A user name cannot start with nkv_, as tokens do.';
  if (name.toLowerCase() === ROOT_USER) {
    return `The user ${ROOT_USER} is defined by root-token.sha256 in each node's certificate directory.`;
  }
  if (NAME.test(name)) return undefined;
  return (
    `A user name has 1 to ${USER_LIMITS.nameLengthMax} ASCII letters, digits and the characters ._@- ` +
    'and starts with a letter or digit.'
  );
};

export const tokenIdProblem = (id: string): string | undefined =>
  TOKEN_ID.test(id) ? undefined : `A token ID has ${2 * TOKEN_ID_BYTES} lower-case hexadecimal digits.`;
