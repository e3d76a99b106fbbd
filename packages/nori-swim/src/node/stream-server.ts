// The TCP server for pings and push-pulls. Bounds the connections and memory that untrusted peers can hold.
import type { Server, Socket } from 'node:net';
import { clearTimeout, setTimeout } from 'nori-observe/time';
import { formatHostPort } from '../address.js';
import { FrameCollector, writeFrame } from './frames.js';
import { plainAddress } from './sockets.js';

/** Limit on incomplete frames, across all connections. */
const HELD_BYTES_MAX = 64 * 2 ** 20;
const CONNECTION_TIMEOUT_MS = 10_000;

/** Receives request frames. */
export interface StreamReceiver {
  frame(stream: number, from: string, frame: Uint8Array): void;
  refused(reason: 'malformed' | 'overload'): void;
}

export class StreamServer {
  #receiver: StreamReceiver | undefined;
  /** Callbacks that start reading the connections accepted before `start`. */
  readonly #early: (() => void)[] = [];
  readonly #sockets = new Map<number, Socket>();
  #next = 0;
  #heldBytes = 0;
  readonly #connectionsMax: number;

  constructor(connectionsMax = 256) {
    this.#connectionsMax = connectionsMax;
  }

  /** Call once. Connections accepted earlier wait until then. */
  start(receiver: StreamReceiver): void {
    this.#receiver = receiver;
    for (const read of this.#early.splice(0)) read();
  }

  /** Handles a new connection. */
  accept(socket: Socket): void {
    socket.on('error', () => socket.destroy());
    if (this.#sockets.size >= this.#connectionsMax) {
      this.#refuse(socket, 'overload');
      return;
    }
    const stream = ++this.#next;
    this.#sockets.set(stream, socket);
    const collector = new FrameCollector();
    const from = formatHostPort(plainAddress(socket.remoteAddress ?? ''), socket.remotePort ?? 0);
    const timer = setTimeout(() => socket.destroy(), CONNECTION_TIMEOUT_MS);
    let held = 0;
    const release = () => {
      this.#heldBytes -= held;
      held = 0;
    };
    socket.on('close', () => {
      clearTimeout(timer);
      this.#sockets.delete(stream);
      release();
    });
    const onData = (chunk: Buffer) => {
      try {
        const frame = collector.add(chunk);
        this.#heldBytes += collector.bytes - held;
        held = collector.bytes;
        if (frame !== undefined) {
          socket.removeAllListeners('data');
          socket.resume();
          release();
          this.#receiver?.frame(stream, from, frame);
        } else if (this.#heldBytes > HELD_BYTES_MAX) this.#refuse(socket, 'overload');
      } catch {
        this.#refuse(socket, 'malformed');
      }
    };
    if (this.#receiver === undefined) this.#early.push(() => socket.on('data', onData));
    else socket.on('data', onData);
  }

  /** Sends the reply and closes the connection, if it is still open. */
  reply(stream: number, frame: Uint8Array): void {
    const socket = this.#sockets.get(stream);
    if (socket === undefined) return;
    writeFrame(socket, frame);
    socket.end();
  }

  /** Closes a connection without a reply. */
  drop(stream: number): void {
    this.#sockets.get(stream)?.destroy();
  }

  async close(server: Server): Promise<void> {
    const closed = new Promise((resolve) => server.close(resolve));
    for (const socket of this.#sockets.values()) socket.destroy();
    await closed;
  }

  #refuse(socket: Socket, reason: 'malformed' | 'overload'): void {
    this.#receiver?.refused(reason);
    socket.destroy();
  }
}
