import type { Socket } from 'node:net';
import type { Clock, TimerHandle } from 'nori-io';
import { CONTROL, controlMessage, formatHeaderLines, UPGRADE_CREDIT_BYTES, UPGRADE_PROTOCOL } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import { Http1Link } from '../net/client-links.js';
import { destroyAfterLinger } from '../net/linger.js';
import type { PipelineCarrier } from './pipeline-carrier.js';
import { type StreamWindow, type StreamWindows, WINDOW_BYTES_MIN } from './stream-windows.js';

/** Well below the 600 ms of silence after which the SDKs take a node for frozen. */
const HEARTBEAT_MS = 200;
const PING = controlMessage(CONTROL.ping);
const PONG_READY = controlMessage(CONTROL.pong, Uint8Array.of(1));
const PONG_UNREADY = controlMessage(CONTROL.pong, Uint8Array.of(0));

const creditMessage = (bytes: number): Uint8Array => {
  const body = Buffer.alloc(4);
  body.writeUInt32BE(bytes);
  return controlMessage(CONTROL.credit, body);
};

export interface SocketCarrierDependencies {
  readonly clock: Clock;
  readonly windows: StreamWindows;
  /** Whether the node is ready and has a quorum. */
  readonly isReady: () => boolean;
}

/**
 * Carries a pipeline on an upgraded connection. Without HTTP/2, nothing would bound what the kernel buffers for a node
 * that has stopped reading, and neither side would notice that the other is gone. So the carrier:
 *
 * 1. grants the client credit for as many unread bytes as `StreamWindows` allows;
 * 2. answers pings with the node's readiness, and sends heartbeats while it reads nothing and so sees no ping;
 * 3. pings the client at each {@link sweep}, and closes the connection if nothing has arrived by the next.
 *
 * A client that reads nothing has at most one control message of each type waiting for it.
 */
export class SocketCarrier extends Http1Link implements PipelineCarrier {
  readonly name = 'upgrade';
  readonly stream: Socket;
  readonly #deps: SocketCarrierDependencies;
  readonly #window: StreamWindow = { bytes: WINDOW_BYTES_MIN, receivedBytes: 0, mayGrow: false };
  /** What the client may send, or has sent, beyond the bytes consumed. */
  #creditBytes = UPGRADE_CREDIT_BYTES;
  /** The types of the control messages in the socket's write buffer. */
  readonly #unsent = new Set<number>();
  #owesPong = false;
  #isSilent = false;
  #sweptBytes = 0;
  #heartbeat: TimerHandle | undefined;
  #isWaiting = false;

  constructor(socket: Socket, deps: SocketCarrierDependencies) {
    super(socket);
    this.stream = socket;
    this.#deps = deps;
    deps.windows.admit(this.#window);
    // A client half-closes with a message. So this is a reset, which cancels the operations in flight.
    socket.on('end', () => socket.destroy());
    socket.on('close', () => {
      this.#heartbeat?.cancel();
      deps.windows.close(this.#window);
    });
  }

  respond(headers: Readonly<Record<string, string>>): void {
    const lines = formatHeaderLines({ connection: 'upgrade', upgrade: UPGRADE_PROTOCOL, ...headers });
    this.stream.write(`HTTP/1.1 101 Switching Protocols\r\n${lines}\r\n`);
  }

  end(trailers: Readonly<Record<string, string>>): void {
    const { stream } = this;
    // Closing with unread input would reset the connection, and could discard results that the client has not read.
    const linger = (): void => destroyAfterLinger(stream, this.#deps.clock);
    stream.end(controlMessage(CONTROL.end, Buffer.from(formatHeaderLines(trailers))), linger);
  }

  readControl(type: number, body: Uint8Array): boolean {
    if (body.length > 0 || (type !== CONTROL.ping && type !== CONTROL.pong && type !== CONTROL.end)) {
      throw new NodeError(
        'INVALID_ARGUMENT',
        `A client cannot send a message of type ${type} with ${body.length} bytes`,
      );
    }
    if (type === CONTROL.ping) {
      this.#owesPong = true;
      this.#sendOwed();
    }
    return type === CONTROL.end;
  }

  consumed(bytes: number): void {
    this.#isSilent = false;
    this.#creditBytes -= bytes;
    if (2 * this.#creditBytes < this.#window.bytes) this.#sendOwed();
  }

  onUpload(bytes: number): void {
    this.#deps.windows.onUpload(this.#window, bytes);
  }

  setWaiting(isWaiting: boolean): void {
    this.#isWaiting = isWaiting;
    if (isWaiting) this.#scheduleHeartbeat();
  }

  /** Call periodically. */
  sweep(): void {
    // While the node reads nothing, the client can show only that it reads.
    const isReading = !this.hasUnread || this.transferredBytes !== this.#sweptBytes;
    this.#sweptBytes = this.transferredBytes;
    if (this.#isSilent && !(this.#isWaiting && isReading)) {
      this.stream.destroy();
      return;
    }
    this.#isSilent = true;
    this.#deps.windows.sweep(this.#window);
    this.#send(PING);
  }

  #scheduleHeartbeat(): void {
    const beat = (): void => {
      this.#heartbeat = undefined;
      if (!this.#isWaiting || !this.stream.writable) return;
      // A pong that reported readiness could be taken for the answer to a ping, and shorten a measured round trip.
      this.#send(this.#deps.isReady() ? creditMessage(0) : PONG_UNREADY);
      this.#scheduleHeartbeat();
    };
    this.#heartbeat ??= this.#deps.clock.setTimer(HEARTBEAT_MS, beat, { unref: true });
  }

  #sendOwed(): void {
    // One pong answers all pings that arrive while another is unsent, and those need no check of the readiness.
    if (this.#owesPong && !this.#unsent.has(CONTROL.pong))
      this.#owesPong = !this.#send(this.#deps.isReady() ? PONG_READY : PONG_UNREADY);
    const { bytes } = this.#window;
    const creditBytes = Math.max(0, this.#creditBytes);
    if (2 * creditBytes < bytes && this.#send(creditMessage(bytes - creditBytes))) this.#creditBytes = bytes;
  }

  /** @returns false if an earlier message of its type is still unsent */
  #send(message: Uint8Array): boolean {
    const type = message[0]!;
    if (this.#unsent.has(type) || !this.stream.writable) return false;
    this.#unsent.add(type);
    this.stream.write(message, () => {
      this.#unsent.delete(type);
      this.#sendOwed();
    });
    return true;
  }
}
