import { RaftError } from '../errors.js';
import type { Lane, NodeId } from '../multi/ports.js';
import type { Renewable } from './connection-renewer.js';
import { FrameStreamReader, framesToWrite, KEEPALIVE_FRAME, LENGTH_BYTES } from './frame-stream.js';
import {
  decodeHello,
  decodeReply,
  decodeRevision,
  decodeTimeout,
  type HandshakeMessage,
  HandshakeReader,
  type Hello,
  hasWord,
  PROTOCOL_VERSION,
  type Verdict,
  WORD,
} from './handshake-codec.js';
import { Keepalive } from './keepalive.js';
import type { DisconnectReason, RefusalDetails, RefusalReason, TlsProblem } from './peer-events.js';
import type { PeerTls } from './peer-tls.js';
import { addressOf, describeError, plainBytes, type Socket } from './sockets.js';
import { codedDetail, describeRefusal, encodeTlsRefusal, TLS_FIRST_BYTE } from './tls-problem.js';
import type { TransportContext } from './transport-context.js';

type Problem = [verdict: Exclude<Verdict, 'accepted'>, detail: string, tlsProblem?: TlsProblem];

export interface IncomingHost {
  isPeer(nodeId: NodeId): boolean;
  isReadingPaused(lane: Lane): boolean;
  /** The handshake is complete, and this is now the connection for (peer, lane). */
  opened(connection: IncomingConnection): void;
  ended(connection: IncomingConnection): void;
}

/**
 * A connection that a peer has dialled, on which this node receives, and sends only responses.
 *
 *     hello ──reply──▶ confirmation ──▶ open ──▶ ended
 *       └──────refused──────┴──────────────────▶ ended
 */
export class IncomingConnection implements Renewable {
  readonly direction = 'in';
  readonly #context: TransportContext;
  readonly #host: IncomingHost;
  readonly #socket: Socket;
  readonly #tls: PeerTls | undefined;
  readonly #address: string;
  readonly #frames: FrameStreamReader;
  #state: 'hello' | 'confirmation' | 'open' | 'ended' = 'hello';
  #handshake = new HandshakeReader();
  #hello: Hello | undefined;
  #timer: { cancel(): void } | undefined;
  #keepalive: Keepalive | undefined;
  #lastError = '';
  /** A dialler that states no frame revision closes the connection when a frame arrives on it. */
  acceptsResponses = false;

  /** @param tls the certificates that verified `socket`; undefined for plaintext */
  constructor(context: TransportContext, host: IncomingHost, socket: Socket, tls: PeerTls | undefined) {
    this.#context = context;
    this.#host = host;
    this.#socket = socket;
    this.#tls = tls;
    this.#address = addressOf(socket);
    const { clock, connectTimeoutMs, frameBytesMax } = context.options;
    this.#frames = new FrameStreamReader(frameBytesMax, (frame) => context.deliver(this.peer, this.lane, frame, false));
    this.#timer = clock.setTimer(connectTimeoutMs, () => {
      this.#refused('us', 'timeout', { detail: `handshake timed out after ${connectTimeoutMs} ms` });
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

  get incarnation(): string {
    return this.#hello!.incarnation;
  }

  get lane(): Lane {
    return this.#hello!.lane;
  }

  get verifiedBy(): string | undefined {
    return this.#state === 'open' ? this.#tls?.trust : undefined;
  }

  get bytesRead(): number {
    return this.#socket.bytesRead;
  }

  /** Sends a frame of at most `RESPONSE_BYTES_MAX`, or drops it if the peer does not read. */
  respond(frame: Uint8Array): boolean {
    const { peer, lane } = this;
    if (this.#socket.writableNeedDrain) {
      this.#context.emit({ type: 'dropped', peer, lane, bytes: frame.length, reason: 'queue-full' });
      return false;
    }
    this.#socket.write(framesToWrite([frame])[0]!);
    this.#context.counters.framesSent++;
    this.#context.counters.bytesSent += frame.length + LENGTH_BYTES;
    return true;
  }

  renew(): void {
    this.end('renewed', 'the trusted CAs have changed');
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
    if (message === 'bad' && bytes[0] === TLS_FIRST_BYTE && this.#context.tls === undefined) {
      // The dialler cannot read this, but can tell it from a dropped connection.
      const failure = { tlsProblem: 'no-tls', detail: 'TLS is not enabled' } as const;
      this.#sendRefusal(encodeTlsRefusal(failure));
      this.#refused('us', 'tls', failure);
      return;
    }
    if (message === 'bad') {
      this.#refused('us', 'malformed', { detail: 'the data is not a handshake' });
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
      this.#notGreeted(body);
      return;
    }
    this.#hello = hello;
    const problem = this.#problemOf(hello);
    if (problem !== undefined) {
      this.#refuse(...problem);
      return;
    }
    this.#state = 'confirmation';
    this.#socket.write(this.#context.acceptance(hello.from, hello.incarnation, ''));
  }

  /** A dialler that does not accept this node's certificate sends a refusal instead of the hello. */
  #notGreeted(body: Uint8Array): void {
    const reply = this.#tls === undefined ? undefined : decodeReply(body);
    if (reply?.verdict !== 'certificate') {
      this.#refuse('malformed', 'the hello is malformed');
      return;
    }
    this.#refused('peer', 'certificate', describeRefusal(reply), reply.nodeId);
    this.#socket.destroy();
  }

  #problemOf({ clusterId, from, to, incarnation }: Hello): Problem | undefined {
    const { options } = this.#context;
    const { nodeId } = options;
    if (clusterId !== options.clusterId) {
      return ['cluster', `"${nodeId}" is of cluster "${options.clusterId}", "${from}" of "${clusterId}"`];
    }
    if (from === nodeId) return ['self', `"${nodeId}" has reached itself, or another node with its id`];
    if (to !== nodeId) return ['wrong-node', `this is "${nodeId}", not "${to}"`];
    if (!this.#host.isPeer(from)) return ['unknown-node', `"${nodeId}" does not know "${from}"`];
    const failure = this.#tls?.verifyName(this.#socket, from);
    if (failure !== undefined) return ['certificate', failure.detail, failure.tlsProblem];
    return this.#context.incarnationProblem(from, incarnation);
  }

  #confirm({ version, body }: HandshakeMessage): void {
    const reply = version === PROTOCOL_VERSION ? decodeReply(body) : undefined;
    if (reply === undefined) {
      this.#refused('us', 'malformed', { detail: 'the confirmation is malformed' });
      this.#socket.destroy();
      return;
    }
    if (reply.verdict !== 'accepted') {
      this.#refused('peer', reply.verdict, describeRefusal(reply));
      this.#socket.destroy();
      return;
    }
    // The list of peers may have changed since the hello.
    if (!this.#host.isPeer(this.peer)) {
      this.#refused('us', 'unknown-node', { detail: `"${this.peer}" is not a peer any more` });
      this.#socket.destroy();
      return;
    }
    if (!this.#context.closing) this.#context.receiver?.onPeerTimeout?.(this.peer, decodeTimeout(reply.detail));
    this.#context.guard?.onIncoming(this.peer, this.incarnation, hasWord(reply.detail, WORD.introductions));
    this.acceptsResponses = decodeRevision(reply.detail) > 0;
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
    const { incarnation } = this.#hello!;
    this.#context.remember(peer, incarnation);
    if (this.#host.isReadingPaused(lane)) this.#socket.pause();
    this.#host.opened(this);
    this.#context.emit({
      type: 'connected',
      peer,
      lane,
      direction: 'in',
      incarnation,
      ...(this.#tls && { encrypted: true }),
    });
  }

  #readFrames(bytes: Uint8Array): void {
    try {
      this.#frames.push(bytes, () => this.#state === 'open');
    } catch (error) {
      if (!(error instanceof RaftError && error.code === 'RAFT_BAD_FRAME')) throw error;
      this.end('bad-bytes', error.message);
    }
  }

  /** Sends the reason, then closes. */
  #refuse(...[reason, detail, tlsProblem]: Problem): void {
    const failure = tlsProblem && { tlsProblem, detail };
    this.#sendRefusal(this.#context.reply(reason, failure ? codedDetail(failure) : detail));
    this.#refused('us', reason, failure ?? { detail });
  }

  #sendRefusal(refusal: Uint8Array): void {
    this.#socket.end(refusal);
    this.#context.destroyLater(this.#socket);
  }

  #refused(by: 'us' | 'peer', reason: RefusalReason, why: RefusalDetails, peer = this.#hello?.from): void {
    this.#stop();
    this.#context.emit({ type: 'refused', by, direction: 'in', peer, reason, address: this.#address, ...why });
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
