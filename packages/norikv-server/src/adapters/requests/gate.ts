import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import type { Clock, TimerHandle } from 'nori-io';
import { type Access, type Endpoint, Refusal } from '../../core/access/access.js';
import type { Caller, Origin } from '../../core/access/caller.js';
import type { Admission } from '../../core/admission/admission.js';
import type { Holder, Holdings } from '../../domain/holders.js';
import { NodeError } from '../../domain/node-error.js';
import { type Connection, isTls } from '../net/is-tls.js';
import type { Listener } from '../net/listener.js';

/** Bounds on the connections that have not presented a valid token. */
interface AnonymousLimits {
  /** How long such a connection may stay open. Default 30 s. */
  readonly lifetimeMs: number;
  /** The requests in flight on all of them together. Default 2,048. */
  readonly requestsMax: number;
}

const LIMITS_DEFAULT: AnonymousLimits = Object.freeze({ lifetimeMs: 30_000, requestsMax: 2_048 });
/** The time between asking a client to leave and destroying its connection. */
const GRACE_MS = 1_000;
/** How long a connection stays open after its last token was dropped, so that the requests in flight can complete. */
const REVOKED_MS = 5_000;
/** How long a connection beyond the limit stays open, so that its client learns why. */
const REFUSED_MS = 100;
/** The users' part of a port's reserve. The rest is for admins, and for connections that have yet to send a token. */
const USERS_SHARE = 3 / 4;

/** Like the reset at a port without a reserve, it sends clients to another node. */
const NO_ROOM = new NodeError(
  'UNAVAILABLE',
  'This node is at its limit of connections, and this user holds too many of them. The request was not applied. ' +
    'Reuse connections, or use another node.',
  { retryAfterMs: 500 },
);

export interface GateOptions {
  readonly access: Access;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly anonymousLimits?: Partial<AnonymousLimits>;
}

/** What differs between the HTTP versions. */
interface ConnectionHooks {
  readonly socket: Socket;
  /** Closes the connection gracefully. */
  readonly close: () => void;
  /** Called when the connection presents its first valid token, if tokens are required. */
  readonly onAdmitted?: () => void;
}

interface Anonymous {
  readonly hooks: ConnectionHooks;
  timer: TimerHandle | undefined;
  requests: number;
  isRefused: boolean;
}

interface Admitted {
  readonly hooks: ConnectionHooks;
  /** The valid ones that it has presented, of which a proxy has several. It counts against the user of the first. */
  readonly tokens: Map<Caller['tokenHash'], { readonly holder: Holder; readonly unwatch: () => void }>;
}

const UNKNOWN_ORIGIN: Origin = { address: '', isTls: false };

/**
 * One port's way to `Access`. It knows the origin of each connection.
 *
 * If tokens are required, it also bounds the connections that have not presented a valid one. Each is closed after a
 * fixed time, however busy it is. If they have too many requests in flight together, the one with the most is
 * destroyed, so that probes survive.
 *
 * A connection with a valid token counts against its user. Beyond the port's limit, only a light user keeps one
 * (docs/rules.md, 28). A connection whose tokens have all been dropped is anonymous again, and is soon closed.
 */
export class Gate {
  readonly #access: Access;
  readonly #clock: Clock;
  readonly #listener: Listener;
  readonly #limits: AnonymousLimits;
  readonly #origins = new WeakMap<Connection, Origin>();
  readonly #anonymous = new Map<Connection, Anonymous>();
  readonly #admitted = new Map<Connection, Admitted>();
  readonly #holdings: Holdings;
  #requests = 0;

  constructor(
    { access, admission, clock, anonymousLimits }: GateOptions,
    listener: Listener,
    limit: 'rpcConnections' | 'httpConnections',
  ) {
    this.#holdings = admission.holdingsOf(limit, {
      used: () => (access.isRequired ? this.#admitted.size : listener.sockets.size),
      max: () => listener.limit,
      reserve: () => Math.floor(USERS_SHARE * listener.reserve),
    });
    this.#access = access;
    this.#clock = clock;
    this.#listener = listener;
    this.#limits = { ...LIMITS_DEFAULT, ...anonymousLimits };
  }

  /** Registers an HTTP/1.1 connection. Idempotent. */
  openSocket(socket: Socket): void {
    this.open(socket, socket.remoteAddress, { socket, close: () => socket.end() });
  }

  /** Registers a connection. Idempotent. */
  open(connection: Connection, address: string | undefined, hooks: ConnectionHooks): void {
    if (this.#origins.has(connection)) return;
    this.#origins.set(connection, { address: address ?? '', isTls: isTls(connection) });
    if (!this.#access.isRequired) return;
    this.#addAnonymous(connection, hooks, this.#limits.lifetimeMs);
    connection.once('close', () => {
      this.#forget(connection);
      for (const tokenHash of this.#admitted.get(connection)?.tokens.keys() ?? [])
        this.#dropToken(connection, tokenHash);
    });
  }

  #addAnonymous(connection: Connection, hooks: ConnectionHooks, lifetimeMs: number): void {
    const anonymous: Anonymous = { hooks, timer: undefined, requests: 0, isRefused: false };
    this.#anonymous.set(connection, anonymous);
    this.#listener.setAnonymous(hooks.socket, true);
    this.#closeAfter(connection, anonymous, lifetimeMs);
  }

  #closeAfter(connection: Connection, anonymous: Anonymous, delayMs: number): void {
    const expire = () => {
      anonymous.timer = this.#clock.setTimer(GRACE_MS, () => connection.destroy(), { unref: true });
      anonymous.hooks.close();
    };
    anonymous.timer?.cancel();
    anonymous.timer = this.#clock.setTimer(delayMs, expire, { unref: true });
  }

  /** Counts a request from its arrival until `response` closes, if its connection is still anonymous. */
  count(connection: Connection, response: EventEmitter): void {
    const anonymous = this.#anonymous.get(connection);
    if (anonymous === undefined) return;
    anonymous.requests++;
    response.once('close', () => {
      if (this.#anonymous.get(connection) !== anonymous) return;
      anonymous.requests--;
      this.#requests--;
    });
    if (++this.#requests > this.#limits.requestsMax) this.#destroyBusiest();
  }

  /** See {@link Access.authenticate}. It also refuses a user's request on a connection that the port has no room for. */
  authenticate(connection: Connection, token: string | undefined, endpoint: Endpoint): Caller | Refusal | undefined {
    const { need } = endpoint;
    if (need !== 'probe') this.#listener.countPlaintext(connection);
    const result = this.#access.authenticate(token, this.#origins.get(connection) ?? UNKNOWN_ORIGIN, endpoint);
    if (result === undefined || (!(result instanceof Refusal) && this.#admit(connection, result))) return result;
    const anonymous = this.#anonymous.get(connection);
    if (anonymous !== undefined) this.#listener.setUnwanted(anonymous.hooks.socket);
    if (result instanceof Refusal) return result;
    return need === 'probe' || need === 'public' ? result : new Refusal(Promise.resolve(NO_ROOM));
  }

  /** @returns false if the connection is one too many, and will be closed */
  #admit(connection: Connection, caller: Caller): boolean {
    const admitted = this.#admitted.get(connection);
    if (admitted !== undefined) {
      if (!admitted.tokens.has(caller.tokenHash)) this.#addToken(connection, admitted, caller);
      return true;
    }
    const anonymous = this.#anonymous.get(connection);
    if (anonymous === undefined) return true;
    const { hooks } = anonymous;
    if (this.#admitted.size >= this.#listener.limit && !this.#holdings.fitsReserve(caller.holder, 1)) {
      if (anonymous.isRefused) return false;
      anonymous.isRefused = true;
      this.#listener.countRefused();
      this.#closeAfter(connection, anonymous, REFUSED_MS);
      return false;
    }
    this.#forget(connection);
    this.#listener.setAnonymous(hooks.socket, false);
    const added: Admitted = { hooks, tokens: new Map() };
    this.#admitted.set(connection, added);
    this.#holdings.add(caller.holder, 1);
    this.#addToken(connection, added, caller);
    hooks.onAdmitted?.();
    return true;
  }

  #addToken(connection: Connection, { hooks, tokens }: Admitted, caller: Caller): void {
    const { holder, tokenHash } = caller;
    const unwatch = caller.onRevoked(() => {
      this.#dropToken(connection, tokenHash);
      if (tokens.size === 0) this.#addAnonymous(connection, hooks, Math.min(REVOKED_MS, this.#limits.lifetimeMs));
    });
    tokens.set(tokenHash, { holder, unwatch });
  }

  #dropToken(connection: Connection, tokenHash: Caller['tokenHash']): void {
    const { tokens } = this.#admitted.get(connection)!;
    const firstHolder = (): Holder => tokens.values().next().value?.holder;
    this.#holdings.add(firstHolder(), -1);
    tokens.get(tokenHash)!.unwatch();
    tokens.delete(tokenHash);
    if (tokens.size === 0) this.#admitted.delete(connection);
    else this.#holdings.add(firstHolder(), 1);
  }

  #forget(connection: Connection): void {
    const anonymous = this.#anonymous.get(connection);
    if (anonymous === undefined) return;
    this.#anonymous.delete(connection);
    this.#requests -= anonymous.requests;
    anonymous.timer?.cancel();
  }

  #destroyBusiest(): void {
    let busiest: Connection | undefined;
    let most = 0;
    for (const [connection, { requests }] of this.#anonymous) {
      if (requests > most) {
        busiest = connection;
        most = requests;
      }
    }
    this.#forget(busiest!);
    // Deferred, because this may run inside the connection's own parser.
    this.#clock.nextTurn(() => busiest!.destroy());
  }
}
