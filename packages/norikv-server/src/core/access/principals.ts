import { ROOT_USER, type User } from '../../domain/users/user.js';
import type { UserDirectory } from '../../ports/users.js';
import { Grants } from './grants.js';

/** The tokens of root, which a file defines. */
export interface RootTokens {
  /** @param hash the SHA-256 of a token, in lower-case hex */
  has(hash: string): boolean;
  /** Calls `listener` after the tokens may have changed. */
  onChange(listener: () => void): unknown;
}

/** The owner of a token, with its permissions at one moment. */
export interface Principal {
  readonly name: string;
  /** Undefined for root. */
  readonly tokenId: string | undefined;
  readonly isRoot: boolean;
  readonly isAdmin: boolean;
  readonly grants: Grants;
}

const ROOT: Principal = {
  name: ROOT_USER,
  tokenId: undefined,
  isRoot: true,
  isAdmin: true,
  grants: new Grants({ isAdmin: true, grants: [] }),
};

const UNKNOWN_TOKENS_MAX = 1_024;

/** Finds the principal of a token by its hash, among root and the cluster's users, and reports dropped tokens. */
export class Principals {
  /** Grows whenever a result of {@link Principals.find} may have changed. */
  generation = 0;
  readonly #root: RootTokens;
  readonly #directory: UserDirectory;
  /** Holds only valid tokens, so wrong ones cannot fill it. */
  readonly #found = new Map<string, Principal>();
  readonly #grants = new WeakMap<User, Grants>();
  readonly #listeners = new Set<() => void>();
  /** By hash: true if a refresh did not find the token, and false while one runs. */
  readonly #unknown = new Map<string, boolean>();

  constructor(root: RootTokens, directory: UserDirectory) {
    this.#root = root;
    this.#directory = directory;
    root.onChange(() => this.#changed());
    directory.onChange(() => this.#changed());
  }

  find(hash: string | undefined): Principal | undefined {
    if (hash === undefined) return undefined;
    return this.#found.get(hash) ?? (this.#root.has(hash) ? ROOT : this.#findUser(hash));
  }

  /** Whether a token without a principal is wrong, and not just newer than this node's users. If unsure, finds out. */
  isConfirmedWrong(hash: string): boolean {
    const isConfirmed = this.#unknown.get(hash);
    if (isConfirmed !== undefined) return isConfirmed;
    if (this.#unknown.size >= UNKNOWN_TOKENS_MAX) this.#unknown.clear();
    this.#unknown.set(hash, false);
    void this.#directory.refresh().then((isCurrent) => {
      if (isCurrent && this.find(hash) === undefined) this.#unknown.set(hash, true);
      else this.#unknown.delete(hash);
    });
    return false;
  }

  /** Calls `onDropped` once, when the token is no longer valid. Returns the function that unsubscribes. */
  watch(hash: string, onDropped: () => void): () => void {
    const unsubscribe = this.onChange(() => {
      if (this.find(hash) !== undefined) return;
      unsubscribe();
      onDropped();
    });
    return unsubscribe;
  }

  /** Calls `listener` after each change of {@link Principals.generation}. Returns the function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #findUser(hash: string): Principal | undefined {
    const user = this.#directory.table.userOfToken(hash);
    if (user === undefined) return undefined;
    const grants = this.#grants.get(user) ?? new Grants(user);
    this.#grants.set(user, grants);
    const tokenId = user.tokens.find((token) => token.hash === hash)?.id;
    const principal = { name: user.name, tokenId, isRoot: false, isAdmin: user.isAdmin, grants };
    this.#found.set(hash, principal);
    return principal;
  }

  #changed(): void {
    this.generation++;
    this.#found.clear();
    for (const listener of this.#listeners) listener();
  }
}
