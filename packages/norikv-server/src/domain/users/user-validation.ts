// Checks of a command that do not depend on the current users.
import { LIMITS } from 'norikv-protocol';
import {
  type Permissions,
  type StoredToken,
  TOKEN_HASH_BYTES,
  USER_LIMITS,
  type UserChange,
  type UserCommand,
} from './user.js';
import { nameProblem, tokenIdProblem } from './user-names.js';

const TOKEN_HASH = new RegExp(`^[0-9a-f]{${2 * TOKEN_HASH_BYTES}}$`);

const tokenProblem = ({ id, hash }: StoredToken): string | undefined =>
  tokenIdProblem(id) ?? (TOKEN_HASH.test(hash) ? undefined : `A token's hash has ${TOKEN_HASH_BYTES} bytes.`);

export const grantCountProblem = (count: number): string | undefined =>
  count > USER_LIMITS.grantsPerUserMax
    ? `The user would have ${count} grants; the limit is ${USER_LIMITS.grantsPerUserMax}. Use shorter prefixes.`
    : undefined;

export const tokenCountProblem = (count: number): string | undefined =>
  count > USER_LIMITS.tokensPerUserMax
    ? `The user would have ${count} tokens; the limit is ${USER_LIMITS.tokensPerUserMax}. Drop unused ones first.`
    : undefined;

const grantsProblem = ({ grants }: Permissions): string | undefined => {
  const long = grants.find(({ prefix }) => prefix.length > LIMITS.keyBytesMax);
  if (long === undefined) return grantCountProblem(grants.length);
  return `A prefix has ${long.prefix.length} bytes; the limit is ${LIMITS.keyBytesMax}.`;
};

const argumentProblem = (change: UserChange): string | undefined => {
  switch (change.kind) {
    case 'add':
      return (
        grantsProblem(change) ??
        tokenCountProblem(change.tokens.length) ??
        change.tokens.map(tokenProblem).find((problem) => problem !== undefined)
      );
    case 'remove':
      return undefined;
    case 'grant':
    case 'revoke':
      return change.isAdmin || change.grants.length > 0 ? grantsProblem(change) : 'The change names no permission.';
    case 'add-token':
      return tokenProblem(change.token);
    case 'drop-token':
      return tokenIdProblem(change.tokenId);
  }
};

export const commandProblem = ({ expectedRevision, changeId, change }: UserCommand): string | undefined => {
  if (!Number.isSafeInteger(expectedRevision)) return 'The expected revision must be below 2^53.';
  if (!Number.isSafeInteger(changeId) || changeId < 1) return 'The change ID must be from 1 to 2^53 - 1.';
  return nameProblem(change.name) ?? argumentProblem(change);
};
