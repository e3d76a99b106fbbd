import { ByteReader } from '../codec/byte-reader.js';
import { keyText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { decodeList } from '../codec/lists.js';
import { type Grant, USER_LIMITS, type User, type UserChange, type UserCommand } from './user.js';
import { readUser, writeUser } from './user-codec.js';
import { grantCountProblem, tokenCountProblem } from './user-validation.js';

/** How many change IDs the table remembers. Replicas must agree on it, so another value needs a new format. */
const RECENT_CHANGES_MAX = 256;

/** Why a command was not applied. */
export interface UserRefusal {
  readonly code: 'INVALID' | 'USER_EXISTS' | 'OTHER_REVISION' | 'REVISION_FORGOTTEN';
  readonly why: string;
}

const invalid = (why: string): UserRefusal => ({ code: 'INVALID', why });

/**
 * All users of the cluster at one revision. Immutable, and part of the meta state.
 *
 * A command names the revision that it follows, and each applied command raises the revision by one. So a command is
 * applied at most once, however late a copy of it arrives, and cannot bring back a dropped token or a removed user.
 * The table remembers which change followed each recent revision. A retry therefore learns whether its first attempt
 * was applied, or lost to another change and may be sent again with a newer revision.
 *
 * Invariants: names, token IDs and token hashes are unique, and the users are within {@link USER_LIMITS}.
 */
export class UserTable {
  static readonly EMPTY = new UserTable(0, [], new Map(), 0);

  /** The number of changes so far. */
  readonly revision: number;
  /** By name, in order of creation. */
  readonly users: ReadonlyMap<string, User>;
  /** The IDs of the last changes, oldest first. */
  readonly #recentChanges: readonly number[];
  /** The encoded size of `users`. */
  readonly #userBytes: number;
  #byTokenHash: Map<string, User> | undefined;
  #encoded: Uint8Array | undefined;

  private constructor(revision: number, recent: readonly number[], users: ReadonlyMap<string, User>, bytes: number) {
    this.revision = revision;
    this.#recentChanges = recent;
    this.users = users;
    this.#userBytes = bytes;
  }

  /** The user that has a token with this SHA-256, given in lower-case hex. */
  userOfToken(hash: string): User | undefined {
    this.#byTokenHash ??= new Map(
      [...this.users.values()].flatMap((user) => user.tokens.map((token) => [token.hash, user] as const)),
    );
    return this.#byTokenHash.get(hash);
  }

  /** The table after the command. It is this table if the command has been applied before. */
  apply({ expectedRevision, changeId, change }: UserCommand): UserTable | UserRefusal {
    if (expectedRevision !== this.revision) return this.#outcomeOf(expectedRevision, changeId);
    const before = this.users.get(change.name);
    const after = changeUser(before, change);
    if (after !== undefined && 'why' in after) return after;
    const users = new Map(this.users);
    if (after === undefined) users.delete(change.name);
    else users.set(change.name, after);
    const bytes = this.#userBytes - sizeOf(before) + sizeOf(after);
    const problem = after === undefined ? undefined : (userProblem(after, users) ?? sizeProblem(users.size, bytes));
    if (problem !== undefined) return invalid(problem);
    const recent = [...this.#recentChanges, changeId].slice(-RECENT_CHANGES_MAX);
    return new UserTable(this.revision + 1, recent, users, bytes);
  }

  /** The result of a command that does not follow the current revision. */
  #outcomeOf(expectedRevision: number, changeId: number): UserTable | UserRefusal {
    const revisions = `The users are at revision ${this.revision}, not ${expectedRevision}.`;
    if (expectedRevision > this.revision) return invalid(`${revisions} List them to get the current revision.`);
    const successor = this.#recentChanges.at(expectedRevision - this.revision);
    if (successor === changeId) return this;
    return successor === undefined
      ? { code: 'REVISION_FORGOTTEN', why: `${revisions} An earlier attempt of this change may have been applied.` }
      : { code: 'OTHER_REVISION', why: `${revisions} Another change came first, and this one was not applied.` };
  }

  /** See docs/formats/meta-group.md. Callers must not change the bytes. */
  encode(): Uint8Array {
    if (this.#encoded !== undefined) return this.#encoded;
    const to = new ByteWriter(this.#userBytes + 4096);
    to.varint(this.revision);
    to.varint(this.#recentChanges.length);
    for (const changeId of this.#recentChanges) to.varint(changeId);
    to.varint(this.users.size);
    for (const user of this.users.values()) writeUser(user, to);
    this.#encoded = to.view();
    return this.#encoded;
  }

  /** @throws RangeError if the bytes are malformed */
  static decode(bytes: Uint8Array): UserTable {
    const from = new ByteReader(bytes);
    const revision = from.varint();
    const recent = decodeList(from, () => from.varint());
    const users = decodeList(from, readUser);
    const userBytes = users.reduce((sum, user) => sum + sizeOf(user), 0);
    return new UserTable(revision, recent, new Map(users.map((user) => [user.name, user])), userBytes);
  }
}

const grantKey = ({ prefix, canWrite }: Grant): string => `${canWrite ? 'w' : 'r'}${keyText(prefix)}`;

const distinct = (grants: readonly Grant[]): Grant[] => [
  ...new Map(grants.map((grant) => [grantKey(grant), grant])).values(),
];

/** The user after the change, or undefined if it is removed. */
const changeUser = (user: User | undefined, change: UserChange): User | UserRefusal | undefined => {
  const { name } = change;
  if (change.kind === 'add') {
    if (user !== undefined) return { code: 'USER_EXISTS', why: `The user ${name} already exists.` };
    return { name, isAdmin: change.isAdmin, grants: distinct(change.grants), tokens: change.tokens };
  }
  if (user === undefined) return invalid(`The user ${name} does not exist.`);
  switch (change.kind) {
    case 'remove':
      return undefined;
    case 'grant':
      return { ...user, isAdmin: user.isAdmin || change.isAdmin, grants: distinct([...user.grants, ...change.grants]) };
    case 'revoke': {
      // Ignoring a mistyped prefix would leave the access in place while reporting success.
      if (change.isAdmin && !user.isAdmin) return invalid(`The user ${name} is not an admin. Nothing was revoked.`);
      const revoked = new Set(change.grants.map(grantKey));
      const grants = user.grants.filter((grant) => !revoked.has(grantKey(grant)));
      if (user.grants.length - grants.length < revoked.size) {
        return invalid(`The user ${name} has no grant with exactly that prefix and access. Nothing was revoked.`);
      }
      return { ...user, isAdmin: user.isAdmin && !change.isAdmin, grants };
    }
    case 'add-token':
      return { ...user, tokens: [...user.tokens, change.token] };
    case 'drop-token': {
      const tokens = user.tokens.filter(({ id }) => id !== change.tokenId);
      if (tokens.length === user.tokens.length) return invalid(`The user ${name} has no token ${change.tokenId}.`);
      return { ...user, tokens };
    }
  }
};

/** @param users includes `user` */
const userProblem = (user: User, users: ReadonlyMap<string, User>): string | undefined => {
  const own = new Set(user.tokens.flatMap(({ id, hash }) => [id, hash]));
  const isTaken = (other: User) => other !== user && other.tokens.some(({ id, hash }) => own.has(id) || own.has(hash));
  if (own.size < 2 * user.tokens.length || users.values().some(isTaken)) {
    return 'A token with the same ID or hash already exists. Generate a new one.';
  }
  return grantCountProblem(user.grants.length) ?? tokenCountProblem(user.tokens.length);
};

const sizeProblem = (count: number, bytes: number): string | undefined => {
  const { usersMax, bytesMax } = USER_LIMITS;
  if (count > usersMax) return `The cluster already has ${usersMax} users, which is the limit. Remove some first.`;
  if (bytes <= bytesMax) return undefined;
  return `All users would take ${bytes} bytes; the limit is ${bytesMax}. Remove users, grants or tokens first.`;
};

const sizeOf = (user: User | undefined): number => {
  if (user === undefined) return 0;
  const to = new ByteWriter(256);
  writeUser(user, to);
  return to.length;
};
