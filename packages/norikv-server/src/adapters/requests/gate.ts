import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import type { Clock, TimerHandle } from 'nori-io';
import { type Access, type Endpoint, Refusal } from '../../core/access/access.js';
import type { Caller, Origin } from '../../core/access/caller.js';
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

export interface GateOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly anonymousLimits?: Partial<AnonymousLimits>;
}

/** What differs between the HTTP versions. */
interface ConnectionHooks {
  /** Closes the connection gracefully. */
  readonly close: () => void;
  /** Called when the connection presents its first valid token, if tokens are required. */
  readonly onAdmitted?: () => void;
}

interface Anonymous {
  readonly hooks: ConnectionHooks;
  timer: TimerHandle;
  requests: number;
}

const UNKNOWN_ORIGIN: Origin = { address: '', isTls: false };

/**
 * One port's way to `Access`. It knows the origin of each connection.
 *
 * If tokens are required, it also bounds the connections that have not presented a valid one. Each is closed after a
 * fixed time, however busy it is. If they have too many requests in flight together, the one with the most is
 * destroyed, so that probes survive.
 */
export class Gate {
  readonly #access: Access;
  readonly #clock: Clock;
  readonly #listener: Listener;
  readonly #limits: AnonymousLimits;
  readonly #origins = new WeakMap<Connection, Origin>();
  readonly #anonymous = new Map<Connection, Anonymous>();
  #requests = 0;

  constructor({ access, clock, anonymousLimits }: GateOptions, listener: Listener) {
    this.#access = access;
    this.#clock = clock;
    this.#listener = listener;
    this.#limits = { ...LIMITS_DEFAULT, ...anonymousLimits };
  }

  /** Registers an HTTP/1.1 connection. Idempotent. */
  openSocket(socket: Socket): void {
    this.open(socket, socket.remoteAddress, { close: () => socket.end() });
  }

  /** Registers a connection. Idempotent. */
  open(connection: Connection, address: string | undefined, hooks: ConnectionHooks): void {
    if (this.#origins.has(connection)) return;
    this.#origins.set(connection, { address: address ?? '', isTls: isTls(connection) });
    if (!this.#access.isRequired) return;
    const expire = () => {
      anonymous.timer = this.#clock.setTimer(GRACE_MS, () => connection.destroy(), { unref: true });
      hooks.close();
    };
    const timer = this.#clock.setTimer(this.#limits.lifetimeMs, expire, { unref: true });
    const anonymous: Anonymous = { hooks, timer, requests: 0 };
    this.#anonymous.set(connection, anonymous);
    connection.once('close', () => this.#forget(connection));
  }

  /** Counts a request from its arrival until `response` closes, if its connection is still anonymous. */
  count(connection: Connection, response: EventEmitter): void {
    const anonymous = this.#anonymous.get(connection);
    if (anonymous === undefined) return;
    anonymous.requests++;
    response.once('close', () => {
      if (!this.#anonymous.has(connection)) return;
      anonymous.requests--;
      this.#requests--;
    });
    if (++this.#requests > this.#limits.requestsMax) this.#destroyBusiest();
  }

  /** See {@link Access.authenticate}. */
  authenticate(connection: Connection, token: string | undefined, endpoint: Endpoint): Caller | Refusal | undefined {
    if (endpoint.need !== 'probe') this.#listener.countPlaintext(connection);
    const result = this.#access.authenticate(token, this.#origins.get(connection) ?? UNKNOWN_ORIGIN, endpoint);
    if (result !== undefined && !(result instanceof Refusal)) this.#forget(connection)?.hooks.onAdmitted?.();
    return result;
  }

  #forget(connection: Connection): Anonymous | undefined {
    const anonymous = this.#anonymous.get(connection);
    if (anonymous === undefined) return undefined;
    this.#anonymous.delete(connection);
    this.#requests -= anonymous.requests;
    anonymous.timer.cancel();
    return anonymous;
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
