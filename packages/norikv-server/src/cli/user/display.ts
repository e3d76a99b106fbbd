// How users are shown, and the notes on grants that may not do what was meant.
import type { Grant, User } from 'norikv-protocol';
import { bytesField } from '../../adapters/http/bytes-field.js';
import { formatTable } from '../output.js';

type GrantFields = Pick<Grant, 'prefix' | 'write'>;

const [OPEN_BRACE, ASTERISK] = Buffer.from('{*');

const accessOf = ({ write }: GrantFields): string => (write ? 'write' : 'read');

/** Quoted and never truncated, so that it can be told from similar prefixes. Invisible characters are escaped. */
const prefixText = (prefix: Uint8Array): string => {
  const { text, textBase64 } = bytesField('text', prefix);
  if (text === undefined) return `base64:${textBase64}`;
  return JSON.stringify(text).replace(
    /(?! )[\p{Cc}\p{Cf}\p{Z}]/gu,
    (invisible) => `\\u${invisible.codePointAt(0)!.toString(16).padStart(4, '0')}`,
  );
};

const grantText = (grant: GrantFields): string => `${accessOf(grant)} ${prefixText(grant.prefix)}`;

export const userJson = ({ name, admin, grants, tokens }: User): unknown => ({
  name,
  admin,
  grants: grants.map((grant) => ({ ...bytesField('prefix', grant.prefix), access: accessOf(grant) })),
  tokens: tokens.map(({ id, createdMs }) => ({ id, createdMs: Number(createdMs) })),
});

export const usersTable = (users: readonly User[]): string =>
  formatTable([
    ['NAME', 'ADMIN', 'TOKENS', 'GRANTS'],
    ...users.map(({ name, admin, tokens, grants }) => [
      name,
      admin ? 'yes' : 'no',
      String(tokens.length),
      grants.map(grantText).join(', '),
    ]),
  ]);

export const userDetails = ({ name, admin, grants, tokens }: User): string =>
  formatTable([
    ['name', name],
    ['admin', admin ? 'yes' : 'no'],
    ...grants.map((grant) => [accessOf(grant), prefixText(grant.prefix)]),
    ...tokens.map(({ id, createdMs }) => ['token', `${id}, created ${new Date(Number(createdMs)).toISOString()}`]),
  ]);

/** Notes on new grants. @param existing the grants that the user had before */
export const grantNotes = (added: readonly GrantFields[], existing: readonly GrantFields[]): string[] => {
  const notes = added.flatMap((grant) => {
    const { prefix } = grant;
    if (prefix.at(-1) === ASTERISK) return `${prefixText(prefix)} is not a pattern: it covers keys with a literal *.`;
    const hasInvisibleEnd = /^[\s\p{Cc}\p{Cf}]|[\s\p{Cc}\p{Cf}]$/u.test(Buffer.from(prefix).toString());
    return hasInvisibleEnd ? `${prefixText(prefix)} includes an invisible character, which keys must have too.` : [];
  });
  const coversTags = [...added, ...existing].some(({ prefix }) => prefix.length === 0 || prefix[0] === OPEN_BRACE);
  if (added.length > 0 && existing.length === 0 && !coversTags) {
    notes.push('Keys that start with a hash tag need a grant of their own: "shop:" does not cover "{shop}:1".');
  }
  return notes;
};

/** Notes on revoked grants whose access the user keeps through another permission. */
export const revokeNotes = (before: User, revoked: readonly GrantFields[], isAdminRevoked: boolean): string[] => {
  if (before.admin && !isAdminRevoked) return [`${before.name} is an admin, and so keeps access to every key.`];
  const startsWith = (bytes: Uint8Array, start: Uint8Array) =>
    Buffer.compare(bytes.subarray(0, start.length), start) === 0;
  const overlap = (a: GrantFields, b: GrantFields) => startsWith(a.prefix, b.prefix) || startsWith(b.prefix, a.prefix);
  const revokedTexts = new Set(revoked.map(grantText));
  return before.grants
    .filter((kept) => !revokedTexts.has(grantText(kept)) && revoked.some((grant) => overlap(grant, kept)))
    .map((kept) => `${before.name} keeps the overlapping grant ${grantText(kept)}.`);
};
