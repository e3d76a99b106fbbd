import { RaftError } from '../errors.js';
import type { Lane, NodeId } from '../multi/ports.js';
import type { Renewable } from './connection-renewer.js';
import { FrameStreamReader, framesToWrite, KEEPALIVE_FRAME, LENGTH_BYTES, RESPONSE_BYTES_MAX } from './frame-stream.js';
import {
  decodeReply,
  decodeRevision,
  encodeHello,
  encodeTimeout,
  HandshakeReader,
  hasWord,
  PROTOCOL_VERSION,
  type Reply,
  type Verdict,
  WORD,
} from './handshake-codec.js';
import { Keepalive } from './keepalive.js';
import type { PeerAddress } from './peer-address.js';
import type { DisconnectReason, RefusalDetails, RefusalReason, TlsProblem } from './peer-events.js';
import type { PeerTls } from './peer-tls.js';
import { addressOf, describeError, dial, plainBytes, type Socket } from './sockets.js';
import { describeRefusal, dialProblem, encodeTlsRefusal } from './tls-problem.js';
import type { TransportContext } from './transport-context.js';

/** Limit of one socket write, which has at least one frame. */
const WRITE_BYTES_MAX = 1024 * 1024;

/**
 * The sending side for one peer and lane: a bounded queue, and a connection that is redialled when it fails.
 *
 *     waiting ──dial──▶ connecting ──accepted──▶ open
 *        ▲                  │                     │
 *        └──────────────────┴────── failed ◀──────┘          any state ──close──▶ closed
 *
 * Frames are accepted while connecting and while open. The queue is lost with the connection, and Raft resends. Stale
 * frames would only delay new ones.
 */
export class OutgoingLink implements Renewable {
  readonly direction = 'out';
  readonly peer: NodeId;
  readonly lane: Lane;
  readonly #context: TransportContext;
  readonly #address: PeerAddress;
  readonly #queueBytesMax: number;
  #state: 'waiting' | 'connecting' | 'open' | 'closed' = 'waiting';
  #socket: Socket | undefined;
  /** The certificates of `#socket`. Undefined: plaintext. */
  #tls: PeerTls | undefined;
  /** The reconnect timer or the handshake timeout. */
  #timer: { cancel(): void } | undefined;
  #keepalive: Keepalive | undefined;
  #isAccepted = false;
  #failures = 0;
  #openedMs = 0;
  #lastError = '';
  #tlsProblem: TlsProblem | undefined;
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #writing = false;
  #isCorked = false;
  #wroteInInterval = false;
  #resolveDrained: (() => void) | undefined;

  constructor(context: TransportContext, peer: NodeId, lane: Lane, address: PeerAddress) {
    this.#context = context;
    this.peer = peer;
    this.lane = lane;
    this.#address = address;
    const { controlQueueBytesMax, bulkQueueBytesMax } = context.options;
    this.#queueBytesMax = lane === 'control' ? controlQueueBytesMax : bulkQueueBytesMax;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Whether the peer's host has accepted the current connection. The handshake may be incomplete. */
  get isAccepted(): boolean {
    return this.#isAccepted || this.isOpen;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  get verifiedBy(): string | undefined {
    return this.#state === 'open' ? this.#tls?.trust : undefined;
  }

  send(frame: Uint8Array): boolean {
    const { length } = frame;
    if (this.#state !== 'open' && this.#state !== 'connecting') return this.#drop(length, 'unreachable');
    if (this.#queuedBytes + length > this.#queueBytesMax) return this.#drop(length, 'queue-full');
    this.#queue.push(frame);
    this.#queuedBytes += length;
    // Write at once, because the caller may keep the event loop busy. Frames sent during a write are batched.
    if (this.#state === 'open' && !this.#writing && !this.#isCorked) this.#flush();
    return true;
  }

  /** See `TcpTransport.cork`. */
  cork(): () => void {
    this.#isCorked = true;
    return this.#uncork;
  }

  readonly #uncork = (): void => {
    this.#isCorked = false;
    this.#flush();
  };

  /** Connects now, skipping any remaining backoff. */
  dial(): void {
    if (this.#state !== 'waiting') return;
    this.#timer?.cancel();
    this.#state = 'connecting';
    this.#lastError = '';
    this.#tlsProblem = undefined;
    const { options, tls } = this.#context;
    this.#tls = tls?.options.mode === 'allow' ? undefined : tls;
    let isConnected = false;
    const socket = dial(this.#tls ?? options.net, this.#address, () => {
      isConnected = true;
      if (this.#socket === socket) this.#greet(socket);
    });
    this.#socket = socket;
    this.#context.track(socket);
    this.#timer = options.clock.setTimer(options.connectTimeoutMs, () => {
      this.#lastError = `handshake timed out after ${options.connectTimeoutMs} ms`;
      socket.destroy();
    });
    const handshake = new HandshakeReader();
    let responses: FrameStreamReader | undefined;
    socket.once('connect', () => {
      if (this.#socket !== socket) return;
      this.#isAccepted = true;
      this.#context.onAccepted?.(this.peer);
    });
    socket.on('error', (error) => {
      if (this.#socket !== socket || this.#lastError !== '') return;
      this.#lastError = describeError(error);
      if (this.#tls !== undefined && !isConnected) this.#tlsProblem = dialProblem(error);
    });
    socket.on('close', () => {
      if (this.#socket === socket) this.#disconnected(this.#lastError === '' ? 'closed' : 'error', this.#lastError);
    });
    socket.on('data', (chunk: Uint8Array) => {
      if (this.#socket !== socket) return;
      if (this.#keepalive !== undefined) this.#keepalive.heard = true;
      if (responses !== undefined) {
        this.#readResponses(responses, plainBytes(chunk));
        return;
      }
      const message = handshake.push(plainBytes(chunk));
      if (message === undefined) return;
      if (message === 'bad') {
        this.#refuse('malformed', 'the reply is not a handshake');
        return;
      }
      if (message.version !== PROTOCOL_VERSION) {
        this.#refuse('version', `its protocol is ${message.version}, ours ${PROTOCOL_VERSION}`);
        return;
      }
      const reply = decodeReply(message.body);
      if (reply === undefined) {
        this.#refuse('malformed', 'the reply is malformed');
        return;
      }
      if (!this.#checkReply(reply)) return;
      responses = new FrameStreamReader(decodeRevision(reply.detail) > 0 ? RESPONSE_BYTES_MAX : 0, (frame) =>
        this.#context.onResponse?.(this.peer, this.lane, reply.incarnation, frame),
      );
      this.#readResponses(responses, message.rest);
    });
  }

  /** Flushes the queue. Resolves when the peer has read it or the connection has ended. */
  async close(): Promise<void> {
    if (this.#state !== 'open') {
      this.destroy();
      return;
    }
    const drained = new Promise<void>((resolve) => {
      this.#resolveDrained = resolve;
    });
    this.#flush();
    await drained;
  }

  /** Closes without flushing. */
  destroy(): void {
    this.#state = 'closed';
    const socket = this.#socket;
    this.#reset();
    socket?.destroy();
  }

  /** Closes because the peer was removed or has a new address. */
  remove(): void {
    const wasOpen = this.#state === 'open';
    this.destroy();
    if (wasOpen) this.#emitDisconnected('removed', '');
  }

  /** Redials without a delay, so that `send` keeps accepting frames. */
  renew(): void {
    if (this.#state !== 'open') return;
    this.#failures = 0;
    this.#fail('renewed', 'the trusted CAs have changed');
    this.dial();
  }

  /** Sends the hello, unless the peer's certificate is unacceptable. */
  #greet(socket: Socket): void {
    const failure = this.#tls?.verify(socket) ?? this.#tls?.verifyName(socket, this.peer);
    if (failure === undefined) {
      socket.write(encodeHello(this.#context.hello(this.peer, this.lane)));
      return;
    }
    socket.end(encodeTlsRefusal(failure, this.#context.options.nodeId));
    this.#context.destroyLater(socket);
    this.#tlsProblem = failure.tlsProblem;
    this.#disconnected('error', failure.detail);
  }

  /** @returns whether the handshake succeeded */
  #checkReply(reply: Reply): boolean {
    const { clusterId } = this.#context.options;
    const { nodeId, incarnation, verdict } = reply;
    if (verdict !== 'accepted') {
      this.#refused('peer', verdict, { ...describeRefusal(reply), incarnation });
      return false;
    }
    if (reply.clusterId !== clusterId) {
      this.#refuse('cluster', `"${this.peer}" is of cluster "${reply.clusterId}", this node of "${clusterId}"`);
      return false;
    }
    if (nodeId !== this.peer) {
      this.#refuse('wrong-node', `the node at this address is "${nodeId}", not "${this.peer}"`);
      return false;
    }
    const incarnationProblem = this.#context.incarnationProblem(nodeId, incarnation);
    if (incarnationProblem !== undefined) {
      this.#refuse(...incarnationProblem);
      return false;
    }
    this.#opened(reply);
    return true;
  }

  #opened({ incarnation, detail }: Reply): void {
    const { options, guard, receiver } = this.#context;
    this.#timer?.cancel();
    this.#state = 'open';
    this.#openedMs = options.clock.monotonic();
    this.#socket!.write(this.#context.acceptance(this.peer, incarnation, encodeTimeout(receiver?.electionTimeoutMs)));
    this.#keepalive = new Keepalive(
      options.clock,
      options.lifeIntervalMs,
      () => {
        if (!this.#wroteInInterval && this.#socket?.writableLength === 0) this.#socket.write(KEEPALIVE_FRAME);
        this.#wroteInInterval = false;
      },
      () => this.#fail('silent', 'keepalive timed out'),
    );
    this.#context.remember(this.peer, incarnation);
    if (this.lane === 'control') this.#context.controlOpened(this.peer, incarnation, decodeRevision(detail));
    if (guard !== undefined && this.lane === 'control') {
      guard.onOutgoing(this.peer, hasWord(detail, WORD.introductions));
      guard.onObjection(this.peer, hasWord(detail, WORD.otherLog) ? 'other-log' : undefined);
    }
    const security = this.#tls && ({ encrypted: true } as const);
    this.#context.emit({
      type: 'connected',
      peer: this.peer,
      lane: this.lane,
      direction: 'out',
      incarnation,
      ...security,
    });
    this.#flush();
  }

  #readResponses(responses: FrameStreamReader, bytes: Uint8Array): void {
    try {
      responses.push(bytes, () => this.#state === 'open');
    } catch (error) {
      if (!(error instanceof RaftError && error.code === 'RAFT_BAD_FRAME')) throw error;
      this.#fail('bad-bytes', 'the side that accepts may send only small responses');
    }
  }

  #flush(): void {
    const socket = this.#socket;
    if (this.#state !== 'open' || this.#writing || socket === undefined) return;
    if (this.#queue.length === 0) {
      if (this.#resolveDrained !== undefined) this.#endGracefully(socket);
      return;
    }
    const frames = this.#takeFrames();
    let bytes = 0;
    for (const { length } of frames) bytes += length;
    const pieces = framesToWrite(frames);
    this.#writing = true;
    this.#wroteInInterval = true;
    if (pieces.length > 1) socket.cork();
    for (let i = 0; i < pieces.length - 1; i++) socket.write(pieces[i]!);
    socket.write(pieces[pieces.length - 1]!, (error) => {
      // An error also closes the socket, which has its own handler.
      if (this.#socket !== socket || error != null) return;
      const { counters } = this.#context;
      counters.framesSent += frames.length;
      counters.bytesSent += bytes + frames.length * LENGTH_BYTES;
      this.#queuedBytes -= bytes;
      this.#writing = false;
      this.#flush();
    });
    if (pieces.length > 1) socket.uncork();
  }

  #takeFrames(): Uint8Array[] {
    let bytes = 0;
    let count = 0;
    while (count < this.#queue.length) {
      bytes += this.#queue[count]!.length;
      if (count > 0 && bytes > WRITE_BYTES_MAX) break;
      count++;
    }
    if (count < this.#queue.length) return this.#queue.splice(0, count);
    const all = this.#queue;
    this.#queue = [];
    return all;
  }

  /** Half-closes after the last write. The peer closes its side once it has read everything. */
  #endGracefully(socket: Socket): void {
    this.#state = 'closed';
    this.#reset();
    socket.once('close', () => this.#resolveDrained?.());
    socket.end();
  }

  /** Sends the reason, then closes. */
  #refuse(reason: Exclude<Verdict, 'accepted'>, detail: string): void {
    this.#socket?.end(this.#context.reply(reason, detail));
    this.#refused('us', reason, { detail });
  }

  #refused(by: 'us' | 'peer', reason: RefusalReason, why: RefusalDetails): void {
    const socket = this.#socket!;
    const address = addressOf(socket);
    const peer = this.peer;
    if (by === 'peer') socket.destroy();
    else this.#context.destroyLater(socket);
    this.#retry();
    this.#context.emit({ type: 'refused', by, direction: 'out', peer, reason, address, ...why });
    this.#context.unreachable(peer);
  }

  #fail(reason: DisconnectReason, detail: string): void {
    const socket = this.#socket;
    this.#disconnected(reason, detail);
    socket?.destroy();
  }

  #disconnected(reason: DisconnectReason, detail: string): void {
    const wasOpen = this.#state === 'open';
    const retryMs = this.#retry();
    if (wasOpen) this.#emitDisconnected(reason, detail);
    else {
      const why = detail === '' ? 'it was closed' : detail;
      const problem = this.#tlsProblem && { tlsProblem: this.#tlsProblem };
      this.#context.emit({ type: 'dial-failed', peer: this.peer, lane: this.lane, detail: why, retryMs, ...problem });
    }
    this.#context.unreachable(this.peer);
  }

  #emitDisconnected(reason: DisconnectReason, detail: string): void {
    this.#context.emit({ type: 'disconnected', peer: this.peer, lane: this.lane, direction: 'out', reason, detail });
  }

  /**
   * Drops the connection and schedules a reconnect.
   * @returns the delay
   */
  #retry(): number {
    const { clock, random, retryDelayMinMs, retryDelayMaxMs } = this.#context.options;
    // Reset the backoff after a long-lived connection.
    if (this.#state === 'open' && clock.monotonic() - this.#openedMs >= retryDelayMaxMs) this.#failures = 0;
    const delayMs = Math.min(retryDelayMaxMs, retryDelayMinMs * 2 ** Math.min(this.#failures, 30));
    const retryMs = delayMs * (0.5 + random() / 2);
    this.#failures++;
    this.#reset();
    if (this.#resolveDrained !== undefined) {
      this.#state = 'closed';
      this.#resolveDrained();
      return retryMs;
    }
    this.#state = 'waiting';
    this.#timer = clock.setTimer(retryMs, () => this.dial());
    return retryMs;
  }

  #reset(): void {
    if (this.lane === 'control' && this.#keepalive !== undefined) this.#context.controlEnded(this.peer);
    this.#timer?.cancel();
    this.#keepalive?.stop();
    this.#keepalive = undefined;
    this.#socket = undefined;
    this.#isAccepted = false;
    this.#context.counters.framesLost += this.#queue.length;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#writing = false;
  }

  #drop(bytes: number, reason: 'unreachable' | 'queue-full'): false {
    this.#context.emit({ type: 'dropped', peer: this.peer, lane: this.lane, bytes, reason });
    return false;
  }
}
