// Users, their grants and tokens, and the changes that an admin can make to them.

/** Access to all keys that start with `prefix`. The empty prefix covers every key. */
export interface Grant {
  readonly prefix: Uint8Array;
  /** Writing implies reading, because conditions reveal versions. */
  readonly canWrite: boolean;
}

/** What the cluster stores of a token. */
export interface StoredToken {
  /** 12 lower-case hex digits. Not secret. */
  readonly id: string;
  /** The SHA-256 of the token's text, in lower-case hex. It must never reach a client or a log. */
  readonly hash: string;
  /** Unix time. */
  readonly createdMs: number;
}

export interface Permissions {
  /** May read and write every key, administer the cluster and manage users. */
  readonly isAdmin: boolean;
  readonly grants: readonly Grant[];
}

/** Immutable: a change replaces the object of the user that it names, and no other. */
export interface User extends Permissions {
  readonly name: string;
  readonly tokens: readonly StoredToken[];
}

/** A change of the user `name`. */
export type UserChange = { readonly name: string } & (
  | ({ readonly kind: 'add'; readonly tokens: readonly StoredToken[] } & Permissions)
  | { readonly kind: 'remove' }
  | ({ readonly kind: 'grant' | 'revoke' } & Permissions)
  | { readonly kind: 'add-token'; readonly token: StoredToken }
  | { readonly kind: 'drop-token'; readonly tokenId: string }
);

/** A change, with what makes it safe to retry (see `UserTable`). */
export interface UserCommand {
  readonly expectedRevision: number;
  /** Random and positive. The same in all retries. */
  readonly changeId: number;
  readonly change: UserChange;
}

/** The name of the admin whose token hashes are in each node's certificate directory. No stored user has it. */
export const ROOT_USER = 'root';

export const TOKEN_ID_BYTES = 6;
export const TOKEN_HASH_BYTES = 32;

export const USER_LIMITS = {
  nameLengthMax: 64,
  usersMax: 10_000,
  grantsPerUserMax: 1_000,
  tokensPerUserMax: 100,
  /** All users together, encoded. Every node rewrites them with each entry of the meta group. */
  bytesMax: 1024 * 1024,
} as const;
