import { RaftError } from '../errors.js';
import type { Lane, NodeId } from '../multi/ports.js';
import { FrameStreamReader, KEEPALIVE_FRAME, LENGTH_BYTES } from './frame-stream.js';
import {
  decodeHello,
  decodeReply,
  type HandshakeMessage,
  HandshakeReader,
  type Hello,
  PROTOCOL_VERSION,
  type Verdict,
} from './handshake-codec.js';
import { Keepalive } from './keepalive.js';
import type { DisconnectReason, RefusalReason } from './peer-events.js';
import { addressOf, certificateProblem, describeError, plainBytes, type Socket } from './sockets.js';
import type { TransportContext } from './transport-context.js';

export interface IncomingHost {
  isPeer(nodeId: NodeId): boolean;
  isReadingPaused(lane: Lane): boolean;
  /** The handshake is complete, and this is now the connection for (peer, lane). */
  opened(connection: IncomingConnection): void;
  ended(connection: IncomingConnection): void;
}

/**
 * A connection that a peer has dialled, on which this node receives.
 *
 *     hello ──reply──▶ confirmation ──▶ open ──▶ ended
 *       └──────refused──────┴──────────────────▶ ended
 */
export class IncomingConnection {
  readonly #context: TransportContext;
  readonly #host: IncomingHost;
  readonly #socket: Socket;
  readonly #address: string;
  readonly #frames: FrameStreamReader;
  #state: 'hello' | 'confirmation' | 'open' | 'ended' = 'hello';
  #handshake = new HandshakeReader();
  #hello: Hello | undefined;
  #timer: { cancel(): void } | undefined;
  #keepalive: Keepalive | undefined;
  #lastError = '';

  constructor(context: TransportContext, host: IncomingHost, socket: Socket) {
    this.#context = context;
    this.#host = host;
    this.#socket = socket;
    this.#address = addressOf(socket);
    const { clock, connectTimeoutMs, frameBytesMax } = context.options;
    this.#frames = new FrameStreamReader(frameBytesMax, (frame) => this.#receive(frame));
    this.#timer = clock.setTimer(connectTimeoutMs, () => {
      this.#refused('us', 'timeout', `handshake timed out after ${connectTimeoutMs} ms`);
      socket.destroy();
    });
    socket.on('error', (error) => {
      this.#lastError = describeError(error);
    });
    socket.on('close', () => this.#closed());
    socket.on('data', (chunk: Uint8Array) => this.#read(plainBytes(chunk)));
  }

  /** Valid once the connection is open. */
  get peer(): NodeId {
    return this.#hello!.from;
  }

  get lane(): Lane {
    return this.#hello!.lane;
  }

  pauseReading(): void {
    this.#socket.pause();
  }

  resumeReading(): void {
    // Buffered bytes will be read before the next keepalive interval ends.
    if (this.#keepalive !== undefined) this.#keepalive.heard = true;
    this.#socket.resume();
  }

  /** Closes the connection without sending the reason to the peer. */
  end(reason: DisconnectReason, detail: string): void {
    if (this.#state !== 'open') return;
    this.#stop();
    this.#socket.destroy();
    const { peer, lane } = this;
    this.#context.emit({ type: 'disconnected', peer, lane, direction: 'in', reason, detail });
  }

  #read(bytes: Uint8Array): void {
    if (this.#keepalive !== undefined) this.#keepalive.heard = true;
    if (this.#state === 'open') this.#readFrames(bytes);
    else if (this.#state !== 'ended') this.#readHandshake(bytes);
  }

  #readHandshake(bytes: Uint8Array): void {
    const message = this.#handshake.push(bytes);
    if (message === undefined) return;
    if (message === 'bad') {
      this.#refused('us', 'malformed', 'the data is not a handshake');
      this.#socket.destroy();
      return;
    }
    this.#handshake = new HandshakeReader();
    if (this.#state === 'hello') this.#greet(message);
    else this.#confirm(message);
    // The remaining bytes belong to the next state.
    if (message.rest.length > 0) this.#read(message.rest);
  }

  #greet({ version, body }: HandshakeMessage): void {
    if (version !== PROTOCOL_VERSION) {
      this.#refuse('version', `its protocol is ${version}, ours ${PROTOCOL_VERSION}`);
      return;
    }
    const hello = decodeHello(body);
    if (hello === undefined) {
      this.#refuse('malformed', 'the hello is malformed');
      return;
    }
    this.#hello = hello;
    const problem = this.#problemOf(hello);
    if (problem !== undefined) {
      this.#refuse(...problem);
      return;
    }
    this.#state = 'confirmation';
    this.#socket.write(this.#context.reply('accepted', ''));
  }

  #problemOf({ clusterId, from, to, incarnation }: Hello): [Exclude<Verdict, 'accepted'>, string] | undefined {
    const { options } = this.#context;
    const { nodeId } = options;
    if (clusterId !== options.clusterId) {
      return ['cluster', `"${nodeId}" is of cluster "${options.clusterId}", "${from}" of "${clusterId}"`];
    }
    if (from === nodeId) return ['self', `"${nodeId}" has reached itself, or another node with its id`];
    if (to !== nodeId) return ['wrong-node', `this is "${nodeId}", not "${to}"`];
    if (!this.#host.isPeer(from)) return ['unknown-node', `"${nodeId}" does not know "${from}"`];
    const problem = certificateProblem(options, this.#socket, from);
    if (problem !== undefined) return ['certificate', problem];
    return this.#context.incarnationProblem(from, incarnation);
  }

  #confirm({ version, body }: HandshakeMessage): void {
    const reply = version === PROTOCOL_VERSION ? decodeReply(body) : undefined;
    if (reply === undefined) {
      this.#refused('us', 'malformed', 'the confirmation is malformed');
      this.#socket.destroy();
      return;
    }
    if (reply.verdict !== 'accepted') {
      this.#refused('peer', reply.verdict, reply.detail);
      this.#socket.destroy();
      return;
    }
    // The list of peers may have changed since the hello.
    if (!this.#host.isPeer(this.peer)) {
      this.#refused('us', 'unknown-node', `"${this.peer}" is not a peer any more`);
      this.#socket.destroy();
      return;
    }
    this.#open();
  }

  #open(): void {
    const { clock, lifeIntervalMs } = this.#context.options;
    const { peer, lane } = this;
    this.#timer?.cancel();
    this.#state = 'open';
    this.#keepalive = new Keepalive(
      clock,
      lifeIntervalMs,
      () => {
        // Silence means nothing while reading is paused.
        if (this.#socket.isPaused()) this.#keepalive!.heard = true;
        if (this.#socket.writableLength === 0) this.#socket.write(KEEPALIVE_FRAME);
      },
      () => this.end('silent', 'keepalive timed out'),
    );
    this.#context.remember(peer, this.#hello!.incarnation);
    if (this.#host.isReadingPaused(lane)) this.#socket.pause();
    this.#host.opened(this);
    this.#context.emit({ type: 'connected', peer, lane, direction: 'in' });
  }

  #readFrames(bytes: Uint8Array): void {
    try {
      this.#frames.push(bytes, () => this.#state === 'open');
    } catch (error) {
      if (!(error instanceof RaftError && error.code === 'RAFT_BAD_FRAME')) throw error;
      this.end('bad-bytes', error.message);
    }
  }

  #receive(frame: Uint8Array): void {
    const { counters, receiver, closing } = this.#context;
    if (closing) return;
    counters.framesReceived++;
    counters.bytesReceived += frame.length + LENGTH_BYTES;
    receiver?.onFrame(this.peer, this.lane, frame);
  }

  /** Sends the reason, then closes. */
  #refuse(reason: Exclude<Verdict, 'accepted'>, detail: string): void {
    this.#socket.end(this.#context.reply(reason, detail));
    this.#context.destroyLater(this.#socket);
    this.#refused('us', reason, detail);
  }

  #refused(by: 'us' | 'peer', reason: RefusalReason, detail: string): void {
    this.#stop();
    const peer = this.#hello?.from;
    this.#context.emit({ type: 'refused', by, direction: 'in', peer, reason, detail, address: this.#address });
  }

  #closed(): void {
    if (this.#state === 'open') this.end(this.#lastError === '' ? 'closed' : 'error', this.#lastError);
    // Closed during the handshake, which needs no event.
    else if (this.#state !== 'ended') this.#stop();
  }

  #stop(): void {
    this.#state = 'ended';
    this.#timer?.cancel();
    this.#keepalive?.stop();
    this.#host.ended(this);
  }
}
