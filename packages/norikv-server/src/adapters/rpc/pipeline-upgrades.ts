import { randomInt } from 'node:crypto';
import { type IncomingHttpHeaders, type IncomingMessage, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { ERROR_TABLE, formatHeaderLines, UPGRADE_OFFER_HEADER, UPGRADE_PROTOCOL } from 'norikv-protocol';
import type { PipelineUpgrade } from '../../config/node-config.js';
import { Refusal } from '../../core/access/access.js';
import type { Caller } from '../../core/access/caller.js';
import { NodeError } from '../../domain/node-error.js';
import { destroyAfterLinger } from '../net/linger.js';
import type { Listener } from '../net/listener.js';
import { bearerToken } from '../requests/bearer-token.js';
import type { Gate } from '../requests/gate.js';
import { grpcTrailers } from './grpc-status.js';
import { methodEndpoint } from './method-needs.js';
import type { PipelineStream } from './pipeline-stream.js';
import { PIPELINE_PATH, type Pipelines, type UpgradeOffers } from './pipelines.js';
import { SocketCarrier, type SocketCarrierDependencies } from './socket-carrier.js';

/** A client that sends less, such as a script or the CLI, would not earn back a second handshake. */
const BUSY_FRAMES = 16;
/** The parts of the port's limit of connections up to which it upgrades, and from which it ends upgraded pipelines. */
const ACCEPTING_PART = 1 / 2;
const YIELDING_PART = 3 / 4;

const NO_ROOM = new NodeError('UNAVAILABLE', 'This node has too many connections for upgraded pipelines; use gRPC');
const TURNED_OFF = new NodeError('UNIMPLEMENTED', 'This node has pipeline-upgrade=off; use gRPC');
const SHUTTING_DOWN = new NodeError('UNAVAILABLE', 'The node is shutting down; connect to another node');
const OTHER_NODE = new NodeError('UNAVAILABLE', 'Another node or worker has made this offer; use gRPC');
const MALFORMED = new NodeError('INVALID_ARGUMENT', `Upgrade with GET ${PIPELINE_PATH}, without a body or an origin`);

export interface PipelineUpgradesDependencies extends SocketCarrierDependencies {
  readonly mode: PipelineUpgrade;
  readonly listener: Listener;
  readonly gate: Gate;
  readonly pipelines: Pipelines;
  readonly headerError: (headers: IncomingHttpHeaders, caller: Caller) => NodeError | undefined;
}

export const asksForFrames = ({ headers }: IncomingMessage): boolean =>
  headers.upgrade?.toLowerCase() === UPGRADE_PROTOCOL;

/**
 * Moves busy pipelines from HTTP/2 to connections of their own (docs/rules.md, 29). That makes lone requests
 * faster, but the client keeps its first connection too, and its second may reach another node. So:
 *
 * 1. The node makes an offer on a gRPC pipeline that has been busy, unless the port is half full or handshakes wait.
 * 2. The offer names this process, which alone accepts it.
 * 3. As the port fills, upgraded pipelines are ended, oldest first. Their clients reconnect and stay on gRPC.
 */
export class PipelineUpgrades implements UpgradeOffers {
  readonly afterFrames: number;
  readonly #deps: PipelineUpgradesDependencies;
  /** All values have the same encoded size, which keeps simulations repeatable. */
  readonly #id = randomInt(2 ** 31, 2 ** 32);
  readonly #open = new Map<PipelineStream, SocketCarrier>();
  /** The streams that have been told to end, and may not have closed yet. */
  readonly #yielding = new Set<PipelineStream>();
  #draining = false;

  constructor(deps: PipelineUpgradesDependencies) {
    this.#deps = deps;
    this.afterFrames = deps.mode === 'always' ? 0 : BUSY_FRAMES;
  }

  offer(): number | undefined {
    return this.#refusal() === undefined && !this.#deps.listener.hasWaitingHandshakes ? this.#id : undefined;
  }

  /**
   * Serves a request that {@link asksForFrames}.
   * @param following the bytes that have arrived after its head
   * @returns whether the connection now carries a pipeline
   */
  accept(request: IncomingMessage, socket: Socket, following: Uint8Array): boolean {
    const { gate, pipelines, headerError } = this.#deps;
    const { headers } = request;
    const refusal = this.#requestError(request) ?? this.#refusal();
    if (refusal !== undefined) return this.#refuse(socket, refusal);
    const caller = gate.authenticate(socket, bearerToken(headers), methodEndpoint(PIPELINE_PATH))!;
    if (caller instanceof Refusal) return this.#refuse(socket, caller.error);
    const wrong = headerError(headers, caller);
    if (wrong !== undefined) return this.#refuse(socket, wrong);
    if (following.length > 0) socket.unshift(following);
    const carrier = new SocketCarrier(socket, this.#deps);
    const onEnded = (ended: PipelineStream): void => {
      this.#open.delete(ended);
      this.#yielding.delete(ended);
    };
    const call = { carrier, link: carrier, headers: { ...headers, ':path': PIPELINE_PATH }, caller, onEnded };
    this.#open.set(pipelines.open(call), carrier);
    socket.resume();
    return true;
  }

  /** Call before the port counts a new connection. */
  makeRoom(): void {
    if (this.#open.size === 0) return;
    const { listener } = this.#deps;
    const { sockets, limit } = listener;
    for (const [pipeline, { stream }] of this.#open) {
      if (sockets.size >= limit) listener.destroy(stream);
      else if (sockets.size - this.#yielding.size < YIELDING_PART * limit) return;
      this.#yielding.add(pipeline);
      pipeline.fail(NO_ROOM);
    }
  }

  /** Closes silent connections, and ends the pipelines whose message has been incomplete for `requestTimeoutMs`. */
  sweep(requestTimeoutMs: number): void {
    // Connections on the HTTP port can lower this port's limit.
    this.makeRoom();
    for (const [pipeline, carrier] of this.#open) {
      carrier.sweep();
      pipeline.endIfStalled(this.#deps.clock.monotonic(), requestTimeoutMs);
    }
  }

  drain(): void {
    this.#draining = true;
    for (const pipeline of this.#open.keys()) pipeline.drain();
  }

  #refusal(): NodeError | undefined {
    const { mode, listener } = this.#deps;
    if (mode === 'off') return TURNED_OFF;
    if (this.#draining) return SHUTTING_DOWN;
    return listener.sockets.size > ACCEPTING_PART * listener.limit ? NO_ROOM : undefined;
  }

  #requestError({ method, url, headers, httpVersion }: IncomingMessage): NodeError | undefined {
    if (httpVersion !== '1.1' || headers.host === undefined) return MALFORMED;
    const hasBody = (headers['content-length'] ?? '0') !== '0' || headers['transfer-encoding'] !== undefined;
    if (method !== 'GET' || url !== PIPELINE_PATH || hasBody || headers.origin !== undefined) return MALFORMED;
    const offer = headers[UPGRADE_OFFER_HEADER];
    return offer === undefined || offer === String(this.#id) ? undefined : OTHER_NODE;
  }

  #refuse(socket: Socket, reason: NodeError | Promise<NodeError>): false {
    socket.resume();
    void Promise.resolve(reason).then((error) => {
      const status = ERROR_TABLE[error.code].httpStatus;
      const lines = formatHeaderLines({
        connection: 'close',
        'content-length': '0',
        ...(status === 401 && { 'www-authenticate': 'Bearer' }),
        ...grpcTrailers(error),
      });
      if (socket.writable) socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines}\r\n`);
      destroyAfterLinger(socket, this.#deps.clock);
    });
    return false;
  }
}
