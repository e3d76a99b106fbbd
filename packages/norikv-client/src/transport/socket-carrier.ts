import type { Socket } from 'node:net';
import {
  CONTROL,
  controlMessage,
  formatHeaderLines,
  type MessageSplitter,
  ProtocolError,
  parseHeaderLines,
  UPGRADE_CREDIT_BYTES,
  UPGRADE_PROTOCOL,
} from 'norikv-protocol';
import { type ClientTimer, UNREF } from '../clock.js';
import type { ResolvedOptions } from '../options.js';
import { type Carrier, type CarrierEvents, endOf, PIPELINE_PATH, resultSplitter, type StreamEnd } from './carrier.js';
import type { Probed } from './channel-health.js';
import { Keepalive } from './keepalive.js';

const HEAD_BYTES_MAX = 16 * 1024;
/** The node's ping may be far behind large results. So a client that receives and sends nothing says that it is alive. */
const SIGN_OF_LIFE_MS = 5_000;
const PING = controlMessage(CONTROL.ping);
const PONG = controlMessage(CONTROL.pong);
const END = controlMessage(CONTROL.end);

export interface SocketCarrierEvents extends CarrierEvents {
  /** A control message has arrived, and no frame is incomplete. */
  onControl(): void;
}

/**
 * A pipeline on an upgraded connection (README of norikv-protocol, "Upgrading a pipeline").
 *
 * 1. It sends the upgrade request, and after a response of 101, a ping.
 * 2. The pong makes it {@link isOpen}. A proxy that accepts the upgrade and then passes nothing on gets no operation.
 * 3. It writes as far as the node's credit reaches, and keeps the rest.
 *
 * Its health checks are pings on this connection, because the gRPC connection says nothing about this one.
 */
export class SocketCarrier implements Carrier, Probed {
  isOpen = false;
  receivedMs: number;
  readonly #socket: Socket;
  readonly #options: ResolvedOptions;
  readonly #events: SocketCarrierEvents;
  readonly #splitter: MessageSplitter;
  /** The response head so far. Undefined once it is complete. */
  #head: Buffer | undefined = Buffer.alloc(0);
  #creditBytes: number = UPGRADE_CREDIT_BYTES;
  /** Messages that wait for credit. The first may be the rest of one. */
  readonly #held: Uint8Array[] = [];
  #heldBytes = 0;
  /** Those who wait for the next pong. */
  readonly #checks: ((isReady: boolean) => void)[] = [];
  #hasWritten = false;
  #signOfLifeMs: number;
  readonly #timeout: ClientTimer;
  #keepalive: Keepalive | undefined;
  #isHalfClosed = false;
  #ended = false;

  constructor(
    socket: Socket,
    headers: Readonly<Record<string, string>>,
    options: ResolvedOptions,
    events: SocketCarrierEvents,
  ) {
    this.#socket = socket;
    this.#options = options;
    this.#events = events;
    this.receivedMs = this.#signOfLifeMs = options.clock.monotonic();
    this.#splitter = resultSplitter((message) => this.#ended || events.onMessage(message));
    this.#splitter.onControl = (type, body) => this.#readControl(type, body);
    this.#timeout = options.clock.setTimer(options.connectTimeoutMs, () => this.#fail('The upgrade timed out'), UNREF);
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('drain', () => events.onProgress());
    socket.on('error', (error) => this.#fail(error.message));
    socket.on('end', () => this.#fail('The connection was closed'));
    socket.on('close', () => this.#fail('The connection was closed'));
    const lines = formatHeaderLines({ ...headers, connection: 'upgrade', upgrade: UPGRADE_PROTOCOL });
    socket.write(`GET ${PIPELINE_PATH} HTTP/1.1\r\n${lines}\r\n`, 'latin1');
  }

  get unsentBytes(): number {
    return this.#heldBytes + this.#socket.writableLength;
  }

  write(message: Uint8Array): void {
    if (this.#ended || this.#isHalfClosed) return;
    this.#hasWritten = true;
    if (this.#heldBytes === 0 && message.length <= this.#creditBytes) {
      this.#creditBytes -= message.length;
      this.#socket.write(message);
      return;
    }
    this.#held.push(message);
    this.#heldBytes += message.length;
    this.#writeHeld();
  }

  end(): void {
    this.write(END);
    this.#isHalfClosed = true;
  }

  close(): void {
    this.#ended = true;
    this.#timeout.cancel();
    this.#keepalive?.stop();
    this.#socket.destroy();
    for (const resolve of this.#checks.splice(0)) resolve(false);
  }

  checkHealth(): Promise<boolean> {
    return new Promise((resolve) => this.#ping(resolve));
  }

  #ping(onPong: (isReady: boolean) => void): void {
    if (this.#ended) onPong(false);
    else if (this.#checks.push(onPong) === 1) this.write(PING);
  }

  #writeHeld(): void {
    while (this.#creditBytes > 0 && this.#heldBytes > 0) {
      const message = this.#held[0]!;
      const bytes = Math.min(message.length, this.#creditBytes);
      if (bytes === message.length) this.#held.shift();
      else this.#held[0] = message.subarray(bytes);
      this.#heldBytes -= bytes;
      this.#creditBytes -= bytes;
      this.#socket.write(message.subarray(0, bytes));
    }
  }

  #read(chunk: Buffer): void {
    if (this.#ended) return;
    this.receivedMs = this.#options.clock.monotonic();
    const bytes = this.#head === undefined ? chunk : this.#readHead(Buffer.concat([this.#head, chunk]));
    if (bytes === undefined || bytes.length === 0) return;
    this.#events.onData();
    try {
      this.#splitter.push(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#fail(error.message);
    }
    if (this.#ended) return;
    if (this.receivedMs - this.#signOfLifeMs >= SIGN_OF_LIFE_MS) {
      if (!this.#hasWritten) this.write(PONG);
      this.#signOfLifeMs = this.receivedMs;
      this.#hasWritten = false;
    }
    this.#events.onProgress();
  }

  /** @returns the bytes after the head, if it is complete and accepts the upgrade */
  #readHead(received: Buffer): Buffer | undefined {
    const end = received.indexOf('\r\n\r\n');
    const text = received.toString('latin1', 0, end < 0 ? received.length : end);
    const accepting = 'HTTP/1.1 101';
    const isRefused = !accepting.startsWith(text.slice(0, accepting.length)) || text.length > HEAD_BYTES_MAX;
    if (isRefused || (end >= 0 && parseHeaderLines(text).upgrade?.toLowerCase() !== UPGRADE_PROTOCOL)) {
      return void this.#fail('The upgrade was refused');
    }
    this.#head = end < 0 ? received : undefined;
    if (end < 0) return undefined;
    this.#ping(() => this.#open());
    return received.subarray(end + 4);
  }

  #open(): void {
    if (this.#ended) return;
    this.isOpen = true;
    this.#timeout.cancel();
    this.#keepalive = new Keepalive(this.#options, {
      receivedMs: () => this.receivedMs,
      ping: (onReply) => this.#ping(onReply),
      onSilent: (error) => this.#fail(error.message),
    });
  }

  #readControl(type: number, body: Uint8Array): void {
    if (this.#ended) return;
    this.#events.onControl();
    const view = Buffer.from(body.buffer, body.byteOffset, body.length);
    if (type === CONTROL.ping) {
      // What waits for credit will say the same.
      if (this.unsentBytes === 0) this.write(PONG);
    } else if (type === CONTROL.pong && body.length === 1) {
      for (const resolve of this.#checks.splice(0)) resolve(body[0] === 1);
    } else if (type === CONTROL.credit && body.length === 4) {
      this.#creditBytes += view.readUInt32BE();
      this.#writeHeld();
    } else if (type === CONTROL.end) {
      this.#end(endOf(parseHeaderLines(view.toString('latin1')), 'The node ended the stream'));
    } else
      throw new ProtocolError('PROTOCOL_MALFORMED', `Received a message of type ${type} with ${body.length} bytes`);
  }

  #fail(message: string): void {
    this.#end({ message, status: undefined });
  }

  #end(end: StreamEnd): void {
    if (this.#ended) return;
    this.close();
    this.#events.onEnd(end);
  }
}
