import { LIMITS } from 'norikv-protocol';
import type { Holder } from '../../domain/holders.js';
import type { NodeError } from '../../domain/node-error.js';
import type { Requester } from '../../ports/activity.js';
import type { UserDirectory } from '../../ports/users.js';
import type { ActivitySampler } from '../activity/activity-sampler.js';
import {
  DROPPED_TOKEN,
  type Permission,
  permissionDenied,
  USERS_NEED_TLS,
  USERS_UNCONFIRMED,
} from './access-errors.js';
import type { AuditLog, DeleteExtent } from './audit-log.js';
import type { Origin } from './caller.js';
import type { Principal, Principals } from './principals.js';

/** The `auth` setting. */
export type AccessMode = 'off' | 'permissive' | 'require';

/** What the guards of a node share. */
export interface Policy {
  readonly mode: AccessMode;
  readonly principals: Principals;
  readonly directory: UserDirectory;
  readonly audit: AuditLog;
  readonly sampler: Pick<ActivitySampler, 'running'>;
  /** The SHA-256 of a text, in lower-case hex. */
  readonly sha256: (text: string) => string;
}

/** The token of one request or stream: its current principal, and what happens when that lacks a permission. */
export class Guard {
  /** Whether the mode is `off`, in which grants need no check. */
  readonly isOff: boolean;
  readonly sampler: Policy['sampler'];
  readonly #policy: Policy;
  readonly #origin: Origin;
  readonly #hash: string | undefined;
  readonly #isOfUser: boolean;
  #principal: Principal | undefined;
  #generation = -1;
  /** The last client ID, and what {@link Guard.scopeClientId} made of it. */
  #clientId = '';
  #scopedId = '';
  /** The last scoped ID that the audit log has. */
  #loggedId = '';
  #requester: Requester | undefined;

  /**
   * @param hash of the token; undefined if the request has none
   * @param isOfUser whether the token has the form of a user's
   */
  constructor(policy: Policy, origin: Origin, hash: string | undefined, isOfUser: boolean) {
    this.isOff = policy.mode === 'off';
    this.sampler = policy.sampler;
    this.#policy = policy;
    this.#origin = origin;
    this.#hash = hash;
    this.#isOfUser = isOfUser;
  }

  /** Undefined if the token is missing, unknown or dropped. Costs one comparison unless the users have changed. */
  get principal(): Principal | undefined {
    const { principals } = this.#policy;
    if (this.#generation !== principals.generation) {
      this.#generation = principals.generation;
      this.#principal = principals.find(this.#hash);
      this.#clientId = '';
    }
    return this.#principal;
  }

  get holder(): Holder {
    return this.isOff ? undefined : this.principal?.name;
  }

  get tokenHash(): string | undefined {
    return this.#hash;
  }

  get requester(): Requester {
    const user = this.principal?.name ?? '';
    if (this.#requester?.user !== user) this.#requester = { user, address: this.#origin.address };
    return this.#requester;
  }

  /** Logs who writes under a scoped client ID, unless the log has that already. */
  logClient(clientId: string): void {
    const isLogged = clientId === this.#loggedId || this.#policy.audit.client(this.principal, this.#origin, clientId);
    // Even if it is equal, so that the other rows of the frame compare by reference.
    if (isLogged) this.#loggedId = clientId;
  }

  logPrefixDelete(extent: DeleteExtent): void {
    this.#policy.audit.prefixDelete(this.principal, this.#origin, extent);
  }

  /** Records that the principal lacks a permission. Returns the error, unless the mode lets the call proceed. */
  deny(permission: Permission, operation: string, mode = this.#policy.mode, position?: string): NodeError | undefined {
    if (mode === 'off') return undefined;
    const { principal } = this;
    const reason = principal === undefined ? 'unauthenticated' : 'permission_denied';
    this.#policy.audit.denied(principal, this.#origin, operation, reason, mode === 'require');
    if (mode === 'permissive') return undefined;
    if (principal === undefined) return DROPPED_TOKEN;
    return permissionDenied(principal.name, permission, operation, position);
  }

  /** {@link Guard.deny} for one of several keys. @param position such as `write 2` */
  denyAt(permission: Permission, operation: string, position: string): NodeError | undefined {
    return this.deny(permission, operation, this.#policy.mode, position);
  }

  /**
   * Maps a client ID into the user's own space of IDs. A user who presents another's ID thus can neither read its
   * outcomes nor suppress its writes. The result depends only on the user's name, so a retry is still deduplicated
   * with another token of that user, and on a node with another mode. Root keeps its IDs, as older nodes would.
   *
   * @returns undefined if other nodes may know a user that this one does not. They would map the ID differently, and a
   * retry would be applied a second time.
   */
  scopeClientId(clientId: string): string | undefined {
    const { principal } = this;
    if (principal === undefined) {
      const { mode, principals } = this.#policy;
      const isInDoubt = mode === 'permissive' && this.#isOfUser && !principals.isConfirmedWrong(this.#hash!);
      return isInDoubt ? undefined : clientId;
    }
    if (principal.isRoot) return clientId;
    if (clientId !== this.#clientId) {
      this.#scopedId = this.#policy.sha256(`${principal.name} ${clientId}`).slice(0, 2 * LIMITS.clientIdBytes);
    }
    // Even if it is equal, so that the other rows of the frame compare by reference.
    this.#clientId = clientId;
    return this.#scopedId;
  }

  /** Runs and logs an admin call. @throws NodeError */
  asAdmin<T>(fields: AuditFields, call: () => Promise<T>, mode = this.#policy.mode): Promise<T> {
    const logged = () => this.#policy.audit.adminCall(this.principal, this.#origin, fields, call);
    return this.asUnloggedAdmin(fields.operation, logged, mode);
  }

  /**
   * {@link Guard.asAdmin} for an optional part of a request, which is skipped for others. That is no denial, so
   * `permissive` makes no exception. The users on disk may predate a revocation, and count only once confirmed.
   */
  async ifAdmin<T>(fields: AuditFields, call: () => Promise<T>): Promise<T | undefined> {
    const { principal } = this;
    const { mode, directory } = this.#policy;
    const isAdmin = principal?.isAdmin === true && (principal.isRoot || directory.isCaughtUp);
    return isAdmin || mode === 'off' ? this.asAdmin(fields, call) : undefined;
  }

  /** Runs an admin call that is too frequent for the audit log. A denial is still logged. @throws NodeError */
  async asUnloggedAdmin<T>(operation: string, call: () => Promise<T>, mode = this.#policy.mode): Promise<T> {
    const error = this.principal?.isAdmin ? undefined : this.deny('admin', operation, mode);
    if (error !== undefined) throw error;
    return call();
  }

  /**
   * {@link Guard.asAdmin} for calls whose effect would outlast a revocation. The node first fetches the latest users,
   * so that a token dropped a moment ago cannot create another admin on a follower.
   */
  async asConfirmedAdmin<T>(fields: AuditFields, call: () => Promise<T>, mode = this.#policy.mode): Promise<T> {
    const { principal } = this;
    const needsRefresh = mode === 'require' && principal?.isAdmin === true && !principal.isRoot;
    if (needsRefresh && !(await this.#policy.directory.refresh())) {
      return this.asAdmin(fields, () => Promise.reject(USERS_UNCONFIRMED), mode);
    }
    return this.asAdmin(fields, call, mode);
  }

  /** Managing users needs an admin's token and TLS in every mode. @throws NodeError */
  async asUserAdmin<T>(fields: AuditFields, call: () => Promise<T>): Promise<T> {
    if (!this.#origin.isTls) throw USERS_NEED_TLS;
    return this.asConfirmedAdmin(fields, call, 'require');
  }

  /** Whether a missing permission fails a call. */
  get isEnforced(): boolean {
    return this.#policy.mode === 'require';
  }

  /** Calls `listener` after any token or grant may have changed. Returns the function that unsubscribes. */
  onPrincipalsChange(listener: () => void): () => void {
    return this.#policy.principals.onChange(listener);
  }

  onRevoked(listener: (error: NodeError) => void): () => void {
    if (this.#policy.mode !== 'require' || this.#hash === undefined) return ignore;
    return this.#policy.principals.watch(this.#hash, () => listener(DROPPED_TOKEN));
  }
}

type AuditFields = Parameters<AuditLog['adminCall']>[2];

const ignore = (): void => {};
