import { NodeError } from '../../domain/node-error.js';
import { peerCallOf } from '../../domain/peer-calls/call-table.js';
import type { CallHandler, PeerMethod } from '../../ports/peer-calls.js';

/**
 * A node's handlers for the calls of `PEER_CALLS`. Each subsystem installs its own when it starts, and peers may call
 * before that. They retry after `UNAVAILABLE`, whereas `UNIMPLEMENTED` tells them that this node is an older release.
 */
export class PeerCallHandlers {
  readonly #handlers = new Map<number, CallHandler>();

  /** @throws Error if the method has a handler already */
  install(method: PeerMethod, handler: CallHandler): void {
    if (this.#handlers.has(method)) throw new Error(`Peer call method ${method} has a handler already.`);
    this.#handlers.set(method, handler);
  }

  /** @throws NodeError `UNIMPLEMENTED` for an unknown method, `UNAVAILABLE` until its handler is installed */
  handle(method: number, body: Uint8Array, from: string): Promise<Uint8Array> {
    const handler = this.#handlers.get(method);
    if (handler !== undefined) return handler(body, from);
    return Promise.reject(
      peerCallOf(method) === undefined
        ? new NodeError('UNIMPLEMENTED', `Unknown peer call method ${method}.`)
        : new NodeError('UNAVAILABLE', 'The node is starting.'),
    );
  }
}
