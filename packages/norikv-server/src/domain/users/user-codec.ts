// The encoding of users and their commands (docs/formats/meta-group.md). The readers throw a RangeError for malformed
// bytes, and return no views of their input.

import type { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { hexToBytes, toHex } from '../codec/hex.js';
import { decodeList } from '../codec/lists.js';
import {
  type Permissions,
  type StoredToken,
  TOKEN_HASH_BYTES,
  TOKEN_ID_BYTES,
  type User,
  type UserChange,
  type UserCommand,
} from './user.js';

/** The positions are stored in the log, so only append. */
const KINDS: readonly UserChange['kind'][] = ['add', 'remove', 'grant', 'revoke', 'add-token', 'drop-token'];

const readFlag = (from: ByteReader): boolean => {
  const flag = from.u8();
  if (flag > 1) throw new RangeError(`a flag has the value ${flag}`);
  return flag === 1;
};

const writePermissions = ({ isAdmin, grants }: Permissions, to: ByteWriter): void => {
  to.u8(isAdmin ? 1 : 0);
  to.varint(grants.length);
  for (const { prefix, canWrite } of grants) {
    to.blob(prefix);
    to.u8(canWrite ? 1 : 0);
  }
};

const readPermissions = (from: ByteReader): Permissions => ({
  isAdmin: readFlag(from),
  grants: decodeList(from, () => ({ prefix: new Uint8Array(from.blob()), canWrite: readFlag(from) })),
});

const writeToken = ({ id, hash, createdMs }: StoredToken, to: ByteWriter): void => {
  to.bytes(hexToBytes(id));
  to.bytes(hexToBytes(hash));
  to.varint(createdMs);
};

const readToken = (from: ByteReader): StoredToken => ({
  id: toHex(from.bytes(TOKEN_ID_BYTES)),
  hash: toHex(from.bytes(TOKEN_HASH_BYTES)),
  createdMs: from.varint(),
});

export const writeUser = (user: User, to: ByteWriter): void => {
  writeText(user.name, to);
  writePermissions(user, to);
  to.varint(user.tokens.length);
  for (const token of user.tokens) writeToken(token, to);
};

export const readUser = (from: ByteReader): User => ({
  name: readText(from),
  ...readPermissions(from),
  tokens: decodeList(from, readToken),
});

/** The command must have passed `commandProblem`. */
export const writeUserCommand = ({ expectedRevision, changeId, change }: UserCommand, to: ByteWriter): void => {
  to.varint(expectedRevision);
  to.varint(changeId);
  to.u8(KINDS.indexOf(change.kind));
  if (change.kind === 'add') writeUser(change, to);
  else writeText(change.name, to);
  if (change.kind === 'grant' || change.kind === 'revoke') writePermissions(change, to);
  else if (change.kind === 'add-token') writeToken(change.token, to);
  else if (change.kind === 'drop-token') to.bytes(hexToBytes(change.tokenId));
};

const readChange = (from: ByteReader): UserChange => {
  const number = from.u8();
  const kind = KINDS[number];
  switch (kind) {
    case 'add':
      return { kind, ...readUser(from) };
    case 'remove':
      return { kind, name: readText(from) };
    case 'grant':
    case 'revoke':
      return { kind, name: readText(from), ...readPermissions(from) };
    case 'add-token':
      return { kind, name: readText(from), token: readToken(from) };
    case 'drop-token':
      return { kind, name: readText(from), tokenId: toHex(from.bytes(TOKEN_ID_BYTES)) };
    default:
      throw new RangeError(`unknown user change ${number}`);
  }
};

export const readUserCommand = (from: ByteReader): UserCommand => ({
  expectedRevision: from.varint(),
  changeId: from.varint(),
  change: readChange(from),
});
