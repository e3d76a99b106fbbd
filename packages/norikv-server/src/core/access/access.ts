import type { Clock, TimerHandle } from 'nori-io';
import { type Meter, noopMeter } from 'nori-observe';
import type { NodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { UserDirectory } from '../../ports/users.js';
import {
  BACKUP_USERS_UNCONFIRMED,
  INVALID_TOKEN,
  NO_TOKEN,
  TLS_REQUIRED,
  TOKEN_JUST_LEARNED,
  UNCLASSIFIED,
  USERS_NEED_TLS,
  USERS_UNCONFIRMED,
} from './access-errors.js';
import { AuditLog, type DenialReason } from './audit-log.js';
import type { Caller, Origin, Services } from './caller.js';
import { type AccessMode, Guard, type Policy } from './guard.js';
import { GuardedCaller } from './guarded-caller.js';
import { Principals, type RootTokens } from './principals.js';

/**
 * What an endpoint requires of its caller.
 *
 * - `probe`: nothing, not even TLS.
 * - `public`: no token.
 * - `user`: the token of any user.
 * - `keys`: a user's token, and a grant for each key or range.
 * - `admin`: an admin's token.
 * - `backup`: an admin's token. A backup contains the users, so a node that has users and requires TLS enforces this in
 *   every mode. Any other node would also send them to an unauthenticated peer.
 * - `user-admin`: an admin's token and TLS, in every mode.
 */
export type Need = 'probe' | 'public' | 'user' | 'keys' | 'admin' | 'backup' | 'user-admin';

/** An RPC method or an HTTP route. */
export interface Endpoint {
  /** For the audit log. It must not contain a key. */
  readonly name: string;
  /** Undefined: nobody has classified the endpoint, so it is denied. */
  readonly need: Need | undefined;
}

/** A request that will not be served. The transport reads none of its body, and responds with the error. */
export class Refusal {
  /** @param error never rejects. It takes a few seconds at most, if the node has to ask the meta group's leader */
  constructor(readonly error: Promise<NodeError>) {}
}

export interface AccessOptions {
  readonly mode: AccessMode;
  /** Whether plaintext requests are refused. */
  readonly requiresTls: boolean;
  readonly services: Services;
  readonly sampler: Policy['sampler'];
  readonly directory: UserDirectory;
  readonly rootTokens: RootTokens;
  readonly sha256: Policy['sha256'];
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** Only root's token can have another form. */
const USER_TOKEN_PREFIX = 'nkv_';
const CONFIRM_RETRY_MS = 100;
const LINE_ENDINGS = ['\n', '\r\n'];

/**
 * The one place that authenticates and authorizes clients.
 *
 * A client can reach a key through gRPC, Connect, REST or a watch. If each transport checked tokens itself, one
 * forgotten check would open the data to everyone. So the client port and the HTTP port hold none of the node's
 * {@link Services}. They get them from here, already wrapped in the checks for one caller.
 *
 * For example, a user may write only below `orders/`. Its stream is admitted once, by its token. A put of `orders/1` on
 * that stream is executed, and a put of `prices/1` is denied. When this node learns that the grant was removed, the
 * next put of `orders/1` on the same stream is denied too.
 *
 * The ports call {@link Access.authenticate} for each request or stream:
 *
 * 1. The transport passes the token and the endpoint before it reads a body. The token is hashed once at most.
 * 2. `Principals` finds the hash among root's tokens and the users of the meta state.
 * 3. A caller that does not meet the endpoint's need gets a {@link Refusal}. Any other gets a `GuardedCaller`.
 * 4. That checks each operation against the principal's current grants, before it is executed or forwarded. Peers
 *    trust each other, so the leader does not check a forwarded request again.
 *
 * Under `permissive`, what would be denied is counted and served. Under `off`, nothing is denied, and the guard only
 * attributes operations to their connection, for the logs and for samples.
 *
 * Invariants:
 *
 * - Admission is synchronous. Only a refusal can wait, so no request is buffered for a caller that is not known yet.
 * - A user's token is `UNAUTHENTICATED` only after the node has confirmed that its users are up to date. Otherwise the
 *   error is `UNAVAILABLE`, which clients retry.
 * - After a restart, the users on disk give no access to keys or admin calls until they are confirmed. Under
 *   `require`, the node is not ready before that.
 */
export class Access {
  readonly #options: AccessOptions;
  readonly #policy: Policy;
  /** Under `off`: the caller that the requests of a connection share. */
  readonly #anonymous = new WeakMap<Origin, Caller>();
  /**
   * The last valid token of each connection and its hash, which would cost a unary call several percent. It is a map
   * because the time that `===` takes could tell another client of a shared proxy how much of the token it has guessed.
   */
  readonly #lastTokens = new WeakMap<Origin, ReadonlyMap<string, string>>();
  #confirmTimer: TimerHandle | undefined;
  #isClosed = false;

  constructor(options: AccessOptions) {
    const { mode, requiresTls, services, directory, sha256, sampler, clock, logger, meter } = options;
    this.#options = options;
    const audit = new AuditLog(clock, logger, mode === 'off' && !requiresTls ? noopMeter : meter);
    this.#policy = {
      mode,
      principals: new Principals(options.rootTokens, directory),
      directory,
      audit,
      sha256,
      sampler,
    };
    if (mode !== 'require') return;
    // Confirm the users as soon as there is a leader to ask, so that the first request need not be retried.
    services.node.onClusterChange(() => void this.#confirmUsers());
  }

  /** Why a load balancer should not send users' requests to this node yet. */
  get unreadyReason(): string | undefined {
    const isWaiting = this.isRequired && !this.#options.directory.isCaughtUp;
    return isWaiting ? 'The node is confirming the users with a majority of the cluster' : undefined;
  }

  /** Stops trying to confirm the users. */
  close(): void {
    this.#isClosed = true;
  }

  /** Whether callers need a token. */
  get isRequired(): boolean {
    return this.#policy.mode === 'require';
  }

  /** Returns undefined if a `probe` or `public` endpoint may serve the request, but only without the services. */
  authenticate(token: string | undefined, origin: Origin, endpoint: Endpoint): Caller | Refusal | undefined {
    const { need } = endpoint;
    const { mode, requiresTls, services, directory } = this.#options;
    if (!origin.isTls) {
      if (requiresTls && need !== 'probe') return this.#refuse(origin, endpoint, 'plaintext', TLS_REQUIRED);
      if (need === 'user-admin') return this.#refuse(origin, endpoint, 'plaintext', USERS_NEED_TLS);
    }
    if (need === undefined) return this.#refuse(origin, endpoint, 'permission_denied', UNCLASSIFIED);
    const exposesUsers = need === 'backup' && requiresTls && directory.table.users.size > 0;
    const isEnforced = mode === 'require' || need === 'user-admin' || exposesUsers;
    const isOfUser = token?.startsWith(USER_TOKEN_PREFIX) === true;
    // A user needs a guard even under `off`, because all nodes must scope its client IDs alike.
    if (mode === 'off' && !isEnforced && !isOfUser) return this.#anonymousCaller(origin);
    const guard = new Guard(
      this.#policy,
      origin,
      token === undefined ? undefined : this.#hashOf(token, origin),
      isOfUser,
    );
    const { principal } = guard;
    if (!isEnforced) {
      // The guard counts the operations of the other endpoints.
      if (principal === undefined && need === 'user') guard.deny('read', endpoint.name);
    } else if (need === 'probe' || need === 'public') {
      if (principal === undefined || !origin.isTls) return undefined;
    } else if (principal === undefined) {
      if (isOfUser) return new Refusal(this.#explain(guard, origin, endpoint));
      return this.#refuse(origin, endpoint, 'unauthenticated', token === undefined ? NO_TOKEN : INVALID_TOKEN);
    } else if (need !== 'user') {
      // The guard confirms an admin before each call that manages users.
      const isStale = need !== 'user-admin' && !principal.isRoot && !directory.isCaughtUp;
      if (isStale) return new Refusal(this.#explain(guard, origin, endpoint));
      const error = need === 'keys' || principal.isAdmin ? undefined : guard.deny('admin', endpoint.name, 'require');
      if (error !== undefined) return new Refusal(Promise.resolve(error));
    }
    return new GuardedCaller(services, guard);
  }

  #anonymousCaller(origin: Origin): Caller {
    let caller = this.#anonymous.get(origin);
    if (caller === undefined) {
      const { services } = this.#options;
      const guarded = new GuardedCaller(services, new Guard(this.#policy, origin, undefined, false));
      const { node, forwarder, users } = guarded;
      const onRevoked: Caller['onRevoked'] = (listener) => guarded.onRevoked(listener);
      const nobody = { holder: undefined, tokenHash: undefined };
      caller = { ...services, ...nobody, node, forwarder, users, ifAdmin: (_, call) => call(), onRevoked };
      this.#anonymous.set(origin, caller);
    }
    return caller;
  }

  /** Retries by itself, because a node that is not ready gets no request that would. */
  async #confirmUsers(): Promise<void> {
    const { directory, clock } = this.#options;
    if (this.#isClosed || directory.isCaughtUp || (await directory.refresh())) return;
    this.#confirmTimer?.cancel();
    this.#confirmTimer = clock.setTimer(CONFIRM_RETRY_MS, () => void this.#confirmUsers(), { unref: true });
  }

  #hashOf(token: string, origin: Origin): string {
    const { principals } = this.#policy;
    const known = this.#lastTokens.get(origin)?.get(token);
    if (principals.find(known) !== undefined) return known!;
    const { sha256, rootTokens } = this.#options;
    const plain = sha256(token);
    // `sha256sum root.token` includes the file's line ending.
    const hash = principals.find(plain)
      ? plain
      : LINE_ENDINGS.map((ending) => sha256(token + ending)).find((each) => rootTokens.has(each));
    if (hash === undefined) return plain;
    this.#lastTokens.set(origin, new Map([[token, hash]]));
    return hash;
  }

  #refuse(origin: Origin, { name }: Endpoint, reason: DenialReason, error: NodeError): Refusal {
    this.#policy.audit.denied(undefined, origin, name, reason);
    return new Refusal(Promise.resolve(error));
  }

  /** The error for a token that the local users cannot settle. The directory limits the requests to the leader. */
  async #explain(guard: Guard, origin: Origin, endpoint: Endpoint): Promise<NodeError> {
    if (!(await this.#policy.directory.refresh())) {
      return endpoint.need === 'backup' ? BACKUP_USERS_UNCONFIRMED : USERS_UNCONFIRMED;
    }
    if (guard.principal !== undefined) return TOKEN_JUST_LEARNED;
    return this.#refuse(origin, endpoint, 'unauthenticated', INVALID_TOKEN).error;
  }
}
