import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, Socket } from 'node:net';
import { checkOptions } from './check-options.js';

/**
 * - `open`: traffic passes.
 * - `held`: connections stay up, and their data is buffered until the link is opened.
 * - `cut`: existing and new connections are reset.
 */
export type FaultLinkMode = 'open' | 'held' | 'cut';

/** Options of {@link FaultProxy.open}. */
export interface FaultProxyOptions {
  /** Identifies the sender from a connection's first bytes, or returns undefined if it needs more. Default: ''. */
  readonly senderOf?: (head: Buffer) => string | undefined;
  /** Carries all connections, so that the proxies of several ports can share their faults. Default: one per sender. */
  readonly link?: FaultLink;
  /** Source of randomness in [0, 1), for losses. Default: `Math.random`. */
  readonly random?: () => number;
  /** Sees each chunk that arrives, in either direction. */
  readonly onBytes?: ((bytes: Buffer) => void) | undefined;
}

/** Bytes buffered in one direction before the proxy stops reading. */
const QUEUE_BYTES_MAX = 256 * 1024;
/** A connection whose sender is still unknown after this many bytes is closed. */
const HEAD_BYTES_MAX = 4096;
/** A test may replace this method to redirect its clients to the proxy, which would then dial itself without end. */
const connectDirectly: (this: Socket, address: { host: string; port: number }) => Socket = Socket.prototype.connect;

/** The connections from one sender to the target, in both directions. */
export class FaultLink {
  /** Added latency per chunk. */
  delayMs = 0;
  /** Bytes that each direction of a connection holds. With a delay, it limits the throughput like a TCP window. */
  windowBytes: number = QUEUE_BYTES_MAX;
  /** The bandwidth of each direction of a connection. */
  bytesPerSecond: number = Number.POSITIVE_INFINITY;
  /** Probability that a chunk is lost. A loss resets the connection, as persistent loss does in TCP. */
  lossRate = 0;
  /**
   * Selects the sender's chunks that are lost without a reset, as behind a wrong MTU. As in TCP, nothing after such a chunk
   * arrives, until {@link FaultLink.heal}.
   * @param head the first chunk of its connection
   */
  loses: ((bytes: Buffer, head: Buffer) => boolean) | undefined;
  /** The bytes that have entered the link, in both directions. */
  bytes = 0;
  readonly random: () => number;
  readonly #pipes = new Set<Pipe>();
  #mode: FaultLinkMode = 'open';

  constructor(random: () => number) {
    this.random = random;
  }

  get mode(): FaultLinkMode {
    return this.#mode;
  }

  set mode(mode: FaultLinkMode) {
    this.#mode = mode;
    if (mode === 'cut') this.reset();
    else for (const pipe of this.#pipes) pipe.pump();
  }

  /** Resets the current connections and discards their buffered data. */
  reset(): void {
    for (const pipe of [...this.#pipes]) pipe.end();
  }

  /** Removes all faults. */
  heal(): void {
    this.delayMs = 0;
    this.lossRate = 0;
    this.bytesPerSecond = Number.POSITIVE_INFINITY;
    this.loses = undefined;
    for (const pipe of this.#pipes) pipe.isStuck = false;
    this.mode = 'open';
  }

  /** Pipes a connection to the target. Called by the proxy. */
  carry(from: Socket, to: Socket, head: Buffer): void {
    const there = new Pipe(this, from, to, true);
    for (const pipe of [there, new Pipe(this, to, from, false)]) {
      this.#pipes.add(pipe);
      pipe.from.once('close', () => {
        this.#pipes.delete(pipe);
        pipe.end();
      });
    }
    there.take(head);
  }
}

/**
 * A loopback TCP proxy that injects network faults in front of a process. It identifies each connection's sender from
 * its first bytes and keeps one link per sender, so individual paths between processes can be disturbed.
 */
export class FaultProxy {
  /** `host:port` of the process. While undefined, connections are reset. */
  target: string | undefined;
  readonly #options: FaultProxyOptions;
  readonly #server: Server;
  readonly #links = new Map<string, FaultLink>();
  readonly #unnamed = new Set<Socket>();

  private constructor(options: FaultProxyOptions) {
    this.#options = options;
    this.#server = createServer((socket) => this.#accept(socket));
  }

  static async open(options: FaultProxyOptions = {}): Promise<FaultProxy> {
    checkOptions('FaultProxy.open', options, ['senderOf', 'link', 'random', 'onBytes']);
    const proxy = new FaultProxy(options);
    proxy.#server.listen(0, '127.0.0.1');
    await once(proxy.#server, 'listening');
    return proxy;
  }

  /** The proxy's `host:port`. */
  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The link for `sender`. */
  link(sender = ''): FaultLink {
    let link = this.#links.get(sender);
    if (link === undefined) {
      link = this.#options.link ?? new FaultLink(this.#options.random ?? Math.random);
      this.#links.set(sender, link);
    }
    return link;
  }

  async close(): Promise<void> {
    for (const link of this.#links.values()) link.reset();
    for (const socket of this.#unnamed) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(from: Socket): void {
    const { senderOf } = this.#options;
    from.on('error', () => {});
    if (senderOf === undefined) {
      this.#join(from, '', Buffer.alloc(0));
      return;
    }
    let head = Buffer.alloc(0);
    this.#unnamed.add(from);
    from.once('close', () => this.#unnamed.delete(from));
    const listen = (bytes: Buffer) => {
      head = Buffer.concat([head, bytes]);
      const sender = senderOf(head);
      if (sender === undefined) {
        if (head.length > HEAD_BYTES_MAX) from.destroy();
        return;
      }
      from.off('data', listen);
      from.pause();
      this.#unnamed.delete(from);
      this.#join(from, sender, head);
    };
    from.on('data', listen);
  }

  #join(from: Socket, sender: string, head: Buffer): void {
    const link = this.link(sender);
    if (this.target === undefined || link.mode === 'cut') {
      from.resetAndDestroy();
      return;
    }
    const colon = this.target.lastIndexOf(':');
    const address = { host: this.target.slice(0, colon), port: Number(this.target.slice(colon + 1)) };
    const to = connectDirectly.call(new Socket(), address);
    link.carry(from, to, head);
    const { onBytes } = this.#options;
    if (onBytes === undefined) return;
    onBytes(head);
    for (const socket of [from, to]) socket.on('data', onBytes);
  }
}

/** One direction of a connection. */
class Pipe {
  readonly from: Socket;
  isStuck = false;
  readonly #isFromSender: boolean;
  #head: Buffer | undefined;
  readonly #link: FaultLink;
  readonly #to: Socket;
  #queue: { readonly bytes: Buffer; readonly dueMs: number }[] = [];
  #queuedBytes = 0;
  /** When the bandwidth has carried the queue. */
  #freeMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(link: FaultLink, from: Socket, to: Socket, isFromSender: boolean) {
    this.#isFromSender = isFromSender;
    this.#link = link;
    this.from = from;
    this.#to = to;
    from.setNoDelay(true);
    from.on('error', () => {});
    from.on('data', (bytes: Buffer) => this.take(bytes));
    to.on('drain', () => this.pump());
  }

  take(bytes: Buffer): void {
    const link = this.#link;
    if (link.lossRate > 0 && link.random() < link.lossRate) {
      this.end();
      return;
    }
    link.bytes += bytes.length;
    if (bytes.length > 0) this.#head ??= bytes;
    if (this.#isFromSender && this.#head !== undefined && link.loses?.(bytes, this.#head)) this.isStuck = true;
    this.#freeMs = Math.max(this.#freeMs, performance.now()) + (1000 * bytes.length) / link.bytesPerSecond;
    this.#queue.push({ bytes, dueMs: this.#freeMs + link.delayMs });
    this.#queuedBytes += bytes.length;
    this.pump();
  }

  pump(): void {
    clearTimeout(this.#timer);
    while (
      this.#queue.length > 0 &&
      this.#link.mode === 'open' &&
      !this.isStuck &&
      this.#to.writableLength < QUEUE_BYTES_MAX
    ) {
      const waitMs = this.#queue[0]!.dueMs - performance.now();
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.pump(), waitMs);
        break;
      }
      const { bytes } = this.#queue.shift()!;
      this.#queuedBytes -= bytes.length;
      this.#to.write(bytes);
    }
    if (this.#queuedBytes >= this.#link.windowBytes) this.from.pause();
    else this.from.resume();
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#queue = [];
    this.#queuedBytes = 0;
    // Send an RST, like a firewall or a rebooted machine.
    this.from.resetAndDestroy();
    this.#to.resetAndDestroy();
  }
}
