import type { Clock } from 'nori-io';
import type { ErrorCodeName } from 'norikv-protocol';
import type { MetaRefusal } from '../../domain/cluster/meta-state.js';
import { NodeError } from '../../domain/node-error.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { StoredToken, UserChange, UserCommand } from '../../domain/users/user.js';
import { UserTable } from '../../domain/users/user-table.js';
import { commandProblem } from '../../domain/users/user-validation.js';
import type { NodeUsers, UserAdmin, UserDirectory, UserListing } from '../../ports/users.js';
import type { MetaClient } from '../meta/meta-client.js';
import { UserReplica, type UserReplicaDependencies } from './user-replica.js';

const RETRY_AFTER_MS = 500;

const ERROR_CODES: Partial<Record<MetaRefusal, ErrorCodeName>> = {
  NOT_FORMED: 'UNAVAILABLE',
  USER_EXISTS: 'ALREADY_EXISTS',
  OTHER_REVISION: 'VERSION_MISMATCH',
  REVISION_FORGOTTEN: 'OUTCOME_UNKNOWN',
};

/** What exists only once the node has loaded its meta state. */
export interface UserBackend extends UserReplicaDependencies {
  readonly client: Pick<MetaClient, 'propose'>;
}

/**
 * Reads and changes the cluster's users through this node. A change takes these steps:
 *
 * 1. Validate it, and refresh the local replica ({@link UserReplica}) if it lacks the expected revision.
 * 2. Try it on the local table. That answers a retry, and keeps refused changes out of the log.
 * 3. Propose it to the meta group, where every replica applies it to its {@link UserTable}.
 *
 * The listeners start before the node has a cluster. Until {@link UserService.open} there are no users, every refresh
 * fails, and so does every operation, with `UNAVAILABLE`.
 */
export class UserService implements NodeUsers, UserDirectory, UserAdmin {
  readonly directory: UserDirectory = this;
  readonly admin: UserAdmin = this;
  readonly #clock: Clock;
  readonly #nowMs: () => number;
  readonly #listeners = new Set<() => void>();
  #table = UserTable.EMPTY;
  #opened: (UserBackend & { readonly replica: UserReplica }) | undefined;

  /** @param nowMs the cluster's time, for the creation time of tokens */
  constructor(clock: Clock, nowMs: () => number) {
    this.#clock = clock;
    this.#nowMs = nowMs;
  }

  /** Returns the replica, which serves the calls of other nodes. */
  open(backend: UserBackend): UserReplica {
    const replica = new UserReplica(this.#clock, backend);
    this.#opened = { ...backend, replica };
    const update = (): void => {
      if (backend.meta.users === this.#table) return;
      this.#table = backend.meta.users;
      for (const listener of [...this.#listeners]) listener();
    };
    backend.meta.onUsersChange(update);
    update();
    return replica;
  }

  get table(): UserTable {
    return this.#table;
  }

  get isCaughtUp(): boolean {
    return this.#opened?.replica.isCaughtUp ?? false;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  refresh(): Promise<boolean> {
    return this.#opened?.replica.refresh() ?? Promise.resolve(false);
  }

  async list(): Promise<UserListing> {
    const { revision, users } = await this.#currentTable();
    const summaries = Array.from(users.values(), ({ name, isAdmin, grants, tokens }) => ({
      name,
      isAdmin,
      grants,
      tokens: tokens.map(({ id, createdMs }) => ({ id, createdMs })),
    }));
    return { revision, users: summaries.sort((a, b) => (a.name < b.name ? -1 : 1)) };
  }

  async change(requested: UserCommand): Promise<number> {
    const problem = commandProblem(requested);
    if (problem !== undefined) throw new NodeError('INVALID_ARGUMENT', problem);
    const isBehind = this.#opened === undefined || this.#table.revision < requested.expectedRevision;
    const before = isBehind ? await this.#currentTable() : this.#table;
    const command = { ...requested, change: withCreationTime(requested.change, this.#nowMs()) };
    const after = before.apply(command);
    if (!(after instanceof UserTable)) throw refusalError(after);
    if (after !== before) {
      const { result } = await this.#opened!.client.propose({ type: 'change-user', ...command }, SLOW_FAILOVER_MS);
      if (!result.ok) throw refusalError(result);
    }
    return command.expectedRevision + 1;
  }

  async awaitRevision(revision: number): Promise<readonly string[]> {
    if (!Number.isSafeInteger(revision)) throw new NodeError('INVALID_ARGUMENT', 'The revision must be below 2^53.');
    // A node that is behind may not know all members.
    await this.#currentTable();
    const { meta, replica } = this.#opened!;
    const members = [...meta.state.nodes.keys()].sort();
    const isStored = await Promise.all(members.map((nodeId) => replica.isStoredOn(nodeId, revision)));
    return members.filter((_, i) => !isStored[i]);
  }

  async #currentTable(): Promise<UserTable> {
    if (await this.refresh()) return this.#table;
    throw new NodeError(
      'UNAVAILABLE',
      'This node cannot read the current users: it is starting, or cannot reach a majority of the cluster. ' +
        'Retry later or on another node.',
      { retryAfterMs: RETRY_AFTER_MS },
    );
  }
}

const refusalError = ({ code, why }: { readonly code: MetaRefusal; readonly why: string }): NodeError =>
  new NodeError(ERROR_CODES[code] ?? 'INVALID_ARGUMENT', why);

const withCreationTime = (change: UserChange, nowMs: number): UserChange => {
  const stamp = (token: StoredToken): StoredToken => ({
    ...token,
    createdMs: token.createdMs || Math.max(0, Math.floor(nowMs)),
  });
  if (change.kind === 'add') return { ...change, tokens: change.tokens.map(stamp) };
  return change.kind === 'add-token' ? { ...change, token: stamp(change.token) } : change;
};
