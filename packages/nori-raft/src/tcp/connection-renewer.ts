import type { Lane, NodeId } from '../multi/ports.js';
import type { ConnectionDirection, PeerEvent } from './peer-events.js';
import type { TransportContext } from './transport-context.js';

/** An outgoing link or an incoming connection. */
export interface Renewable {
  readonly peer: NodeId;
  readonly lane: Lane;
  readonly direction: ConnectionDirection;
  /** The `PeerTls.trust` of its handshake. Undefined unless the connection is open and uses TLS. */
  readonly verifiedBy: string | undefined;
  /** Closes the connection. Its dialler opens another. */
  renew(): void;
}

/**
 * Replaces the connections that were verified with other CAs than the current ones, so that a peer whose CA was removed
 * loses them, and a certificate of this node that its peers reject shows before its next start.
 *
 * It closes one connection, and the next when that one is back or `retryDelayMaxMs` has passed. The others keep
 * carrying heartbeats, so no group loses its leader. A peer that fails the new check loses all of them at once.
 * Forwarded requests and snapshots in flight on a closed connection are retried.
 */
export class ConnectionRenewer {
  readonly #context: TransportContext;
  readonly #connections: () => Iterable<Renewable>;
  #awaited: Renewable | undefined;
  #timer: { cancel(): void } | undefined;

  constructor(context: TransportContext, connections: () => Iterable<Renewable>) {
    this.#context = context;
    this.#connections = connections;
  }

  /** Call when the CAs may have changed. */
  wake(): void {
    if (this.#timer === undefined && this.#outdated().length > 0) this.#schedule(0);
  }

  onEvent(event: PeerEvent): void {
    const awaited = this.#awaited;
    if (event.type === 'dial-failed' && event.tlsProblem !== undefined && event.tlsProblem !== 'closed') {
      for (const each of this.#outdated()) if (each.peer === event.peer) each.renew();
      if (awaited?.peer === event.peer) this.#schedule(0);
    }
    if (event.type !== 'connected') return;
    const { peer, lane, direction } = event;
    if (awaited?.peer === peer && awaited.lane === lane && awaited.direction === direction) this.#schedule(0);
    // The handshake may have begun before the change.
    else this.wake();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #outdated(): Renewable[] {
    const { tls, closing } = this.#context;
    if (tls === undefined || closing) return [];
    return [...this.#connections()].filter(({ verifiedBy }) => verifiedBy !== undefined && verifiedBy !== tls.trust);
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#context.options.clock.setTimer(delayMs, () => this.#renewNext());
  }

  #renewNext(): void {
    this.#timer = undefined;
    [this.#awaited] = this.#outdated();
    if (this.#awaited === undefined) return;
    this.#schedule(this.#context.options.retryDelayMaxMs);
    this.#awaited.renew();
  }
}
