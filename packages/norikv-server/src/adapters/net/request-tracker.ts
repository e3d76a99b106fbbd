import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { TurnLimiter } from './turn-limiter.js';

/** Pipelined requests that may be queued on one connection. Beyond it the connection is closed. */
const WAITING_MAX = 1000;

/**
 * Serves the requests of each HTTP/1.1 connection one at a time, and knows which connections are idle.
 *
 * Responses to pipelined requests must be sent in order, so serving them concurrently would buffer the early ones:
 * 3,000 small requests for 1 MiB values took 900 MiB.
 *
 * A drain closes idle connections at once and busy ones after their response. Node.js's `closeIdleConnections` is not
 * enough, because it skips connections that have sent nothing yet.
 */
export class RequestTracker {
  /** Connections with a request in flight, and their queued requests. */
  readonly #busy = new Map<Socket, (() => void)[]>();
  readonly #turns: TurnLimiter;
  #draining = false;

  constructor(turns: TurnLimiter) {
    this.#turns = turns;
  }

  /** Calls `serve` once the earlier requests on the connection are complete, which is usually at once. */
  take(request: IncomingMessage, response: ServerResponse, serve: () => void): void {
    const { socket } = request;
    // The connection's final response has been sent.
    if (socket.writableEnded) return;
    const start = () =>
      this.#turns.run(() => {
        // The response of a closed connection would emit no `close` event.
        if (socket.destroyed) return;
        if (this.#draining) response.shouldKeepAlive = false;
        response.once('close', () => this.#next(socket));
        serve();
      });
    const waiting = this.#busy.get(socket);
    if (waiting === undefined) {
      this.#busy.set(socket, []);
      start();
    } else if (waiting.length < WAITING_MAX) waiting.push(start);
    else socket.destroy();
  }

  /** Call when a connection closes. A response that is still queued emits no `close` event. */
  forget(socket: Socket): void {
    this.#busy.delete(socket);
  }

  /** Calls `run`, which takes the connection over, once the earlier requests are complete. */
  handOver(socket: Socket, run: () => void): void {
    const waiting = this.#busy.get(socket);
    if (waiting === undefined) run();
    else {
      waiting.push(() => {
        this.#busy.delete(socket);
        run();
      });
    }
  }

  #next(socket: Socket): void {
    const start = socket.destroyed || socket.writableEnded ? undefined : this.#busy.get(socket)!.shift();
    if (start !== undefined) {
      start();
      return;
    }
    this.#busy.delete(socket);
    if (this.#draining) socket.destroySoon();
  }

  /** Destroys the idle `sockets`. The others are closed after their response. */
  drain(sockets: Iterable<Socket>): void {
    this.#draining = true;
    for (const socket of sockets) if (!this.#busy.has(socket)) socket.destroy();
  }
}
