// The `nori-raft/tcp-transport` entry point. docs/formats/peer-connection.md has the protocol, and docs/decisions.md
// the reasons for using plain sockets.

import type { AddressInfo } from 'node:net';
import { checkOptions } from './check-options.js';
import { RaftError } from './errors.js';
import { IDENTITY_LINKS, type IdentityLinks } from './multi/identity/identity-ports.js';
import type { Lane, NodeId, PeerReceiver, PeerTransport } from './multi/ports.js';
import { ConnectionRenewer } from './tcp/connection-renewer.js';
import { CrashDetector } from './tcp/crash-detector.js';
import { checkExposure, TLS_NAMES } from './tcp/exposure.js';
import { RESPONSE_BYTES_MAX } from './tcp/frame-stream.js';
import { IncomingConnection } from './tcp/incoming-connection.js';
import { type PeerCertificates, resolveTcpOptions, type TcpTransportOptions } from './tcp/options.js';
import { OutgoingLink } from './tcp/outgoing-link.js';
import { formatPeerAddress, parsePeerAddress } from './tcp/peer-address.js';
import type { DropReason, TransportCounters } from './tcp/peer-events.js';
import { PeerTls } from './tcp/peer-tls.js';
import { addressOf, createListener, describeError, type Server, type Socket } from './tcp/sockets.js';
import { TlsGate } from './tcp/tls-gate.js';
import { TransportContext } from './tcp/transport-context.js';

export type { PeerCertificates, PeerTlsOptions, TcpTransportOptions } from './tcp/options.js';
export type {
  ConnectionDirection,
  DisconnectReason,
  DropReason,
  PeerEvent,
  RefusalReason,
  TlsProblem,
  TransportCounters,
} from './tcp/peer-events.js';

const LANES: readonly Lane[] = ['control', 'bulk'];

interface Peer {
  readonly address: string;
  readonly links: Readonly<Record<Lane, OutgoingLink>>;
}

/**
 * A {@link PeerTransport} over TCP, optionally with TLS.
 *
 * Each node dials two connections to each peer, one per lane, and sends only on those. It receives on the connections
 * that its peers dial. So a node knows which peers it can reach, can reconnect at any time, and needs no rule for which
 * side dials. Only a small response returns on its request's connection. It then carries TCP's acknowledgement, which
 * would otherwise take a packet each way.
 *
 * A frame is written at once; frames sent during a write are batched into the next. A received frame is a view of a
 * buffer that is never reused.
 *
 * The {@link CrashDetector} tells the receiver when a peer's process seems to have ended.
 *
 * With TLS, accepted connections first pass the {@link TlsGate}, and a change of CAs starts the
 * {@link ConnectionRenewer}.
 */
export class TcpTransport implements PeerTransport {
  readonly #context: TransportContext;
  readonly #hasOwnRule: boolean;
  readonly #gate: TlsGate;
  readonly #renewer: ConnectionRenewer;
  readonly #incoming = new Set<IncomingConnection>();
  readonly #paused = new Set<Lane>();
  #addresses: ReadonlyMap<NodeId, string> = new Map();
  #peers = new Map<NodeId, Peer>();
  #server: Server | undefined;
  #starting: Promise<void> | undefined;
  #started = false;
  /** Accepted connections that are still open. */
  #accepted = 0;
  #address = '';
  #closed: Promise<void> | undefined;

  /** @throws RaftError RAFT_INVALID_OPTION */
  constructor(options: TcpTransportOptions) {
    const context = new TransportContext(resolveTcpOptions(options));
    this.#context = context;
    this.#hasOwnRule = options.acceptIncarnation !== undefined;
    this.#gate = new TlsGate(context, (socket, tls) => this.#greet(socket, tls));
    this.#renewer = new ConnectionRenewer(context, () => [...this.#links(), ...this.#incoming]);
    const crashes = new CrashDetector(context, (peer) => this.#peers.get(peer)?.links.control);
    context.onAccepted = (peer) => crashes.onAccepted(peer);
    context.onResponse = (peer, lane, incarnation, frame) => {
      // The receiver knows a peer's log from its incoming connection. The peer's address may lead to another one.
      if (this.#incomingFrom(peer, lane)?.incarnation === incarnation) context.deliver(peer, lane, frame, true);
    };
    context.observer = (event) => {
      crashes.onEvent(event);
      if (options.tls !== undefined) this.#renewer.onEvent(event);
    };
    if (options.tls !== undefined) this.setCertificates(options.tls);
  }

  get nodeId(): NodeId {
    return this.#context.options.nodeId;
  }

  /** Whether it has the option `tls`. */
  get isEncrypted(): boolean {
    return this.#context.options.tls !== undefined;
  }

  /** The bound address, including the assigned port. Empty before `start`. */
  get address(): string {
    return this.#address;
  }

  get counters(): Readonly<TransportCounters> {
    return { ...this.#context.counters };
  }

  /**
   * Listens, then dials the peers.
   * @throws RaftError RAFT_LISTEN_FAILED if the address is in use or is not local
   */
  async start(receiver: PeerReceiver): Promise<void> {
    if (this.#starting !== undefined) throw new RaftError('RAFT_MISUSE', 'The transport was started already.');
    if (this.#closed !== undefined) throw new RaftError('RAFT_MISUSE', 'The transport is closed.');
    this.#context.receiver = receiver;
    this.#starting = this.#listen();
    await this.#starting;
    // Closed in the meantime.
    if (this.#closed !== undefined) return;
    this.#started = true;
    this.setPeers(this.#addresses);
  }

  /**
   * Sets the peers and their addresses: `host:port`, with IPv6 in brackets. Connections to and from nodes that are no
   * longer listed are closed, and nodes whose address changed are redialled. The map may include this node.
   * @throws RaftError RAFT_INVALID_OPTION, in which case nothing changes
   */
  setPeers(addresses: ReadonlyMap<NodeId, string>): void {
    for (const address of addresses.values()) {
      parsePeerAddress(address);
      checkExposure(this.#context.options, address);
    }
    this.#addresses = new Map(addresses);
    if (!this.#started || this.#closed !== undefined) return;
    const added: Peer[] = [];
    for (const [peer, { address, links }] of this.#peers) {
      if (addresses.get(peer) === address) continue;
      this.#peers.delete(peer);
      for (const lane of LANES) links[lane].remove();
      this.#context.guard?.onObjection(peer, undefined);
    }
    for (const connection of this.#incoming) {
      if (!this.#isPeer(connection.peer)) connection.end('removed', 'it is not a peer any more');
    }
    for (const [peer, address] of this.#addresses) {
      if (peer === this.nodeId || this.#peers.has(peer)) continue;
      const link = (lane: Lane) => new OutgoingLink(this.#context, peer, lane, parsePeerAddress(address));
      const entry = { address, links: { control: link('control'), bulk: link('bulk') } };
      this.#peers.set(peer, entry);
      added.push(entry);
    }
    for (const { links } of added) for (const lane of LANES) links[lane].dial();
  }

  /**
   * Replaces the certificates for new connections. If `ca` or the CA that signed `cert` has changed, open connections
   * are replaced one at a time, so a peer whose CA was removed, or that does not trust `cert`, loses them.
   * @throws RaftError RAFT_INVALID_OPTION, in which case nothing changes; RAFT_MISUSE if the transport has no TLS
   */
  setCertificates(certificates: PeerCertificates): void {
    // The object of the option `tls` may be passed again.
    checkOptions('setCertificates', certificates, TLS_NAMES);
    const { ca, cert, key } = certificates;
    const { tls, connectTimeoutMs } = this.#context.options;
    if (tls === undefined) throw new RaftError('RAFT_MISUSE', 'The transport was created without the option tls.');
    this.#context.tls = new PeerTls({ ...tls, ca, cert, key }, connectTimeoutMs, this.#gate);
    this.#renewer.wake();
  }

  /**
   * Sends a frame, or drops it and returns false. The frame must not be modified afterwards.
   * @throws RaftError RAFT_MISUSE if it is empty or exceeds `frameBytesMax`
   */
  send(to: NodeId, lane: Lane, frame: Uint8Array, isResponse = false): boolean {
    const { options } = this.#context;
    if (frame.length === 0 || frame.length > options.frameBytesMax) {
      const why = `A frame of ${frame.length} bytes cannot be sent: it must have 1 to ${options.frameBytesMax}.`;
      throw new RaftError('RAFT_MISUSE', why);
    }
    const incoming = isResponse && frame.length <= RESPONSE_BYTES_MAX ? this.#incomingFrom(to, lane) : undefined;
    if (incoming?.acceptsResponses) return incoming.respond(frame);
    const peer = this.#peers.get(to);
    if (peer !== undefined && this.#closed === undefined) return peer.links[lane].send(frame);
    const reason: DropReason = 'unknown-peer';
    this.#context.emit({ type: 'dropped', peer: to, lane, bytes: frame.length, reason });
    return false;
  }

  /** Holds back the frames for a peer and lane until the returned function is called, so that they share a write. */
  cork(to: NodeId, lane: Lane): () => void {
    return this.#peers.get(to)?.links[lane].cork() ?? (() => {});
  }

  queuedBytes(to: NodeId, lane: Lane): number {
    return this.#peers.get(to)?.links[lane].queuedBytes ?? 0;
  }

  /** The bytes that have arrived on the current connection from a peer, also of incomplete frames. 0 without one. */
  receivedBytes(from: NodeId, lane: Lane): number {
    return this.#incomingFrom(from, lane)?.bytesRead ?? 0;
  }

  #incomingFrom(peer: NodeId, lane: Lane): IncomingConnection | undefined {
    for (const each of this.#incoming) if (each.peer === peer && each.lane === lane) return each;
    return undefined;
  }

  *reachable(): IterableIterator<NodeId> {
    for (const [peer, { links }] of this.#peers) if (links.control.isOpen) yield peer;
  }

  /**
   * Stops reading on a lane, from all peers, until {@link TcpTransport.resumeReading}. The peers' queues then fill
   * instead of this node's memory. A few buffered frames may still be delivered. Connections stay open.
   */
  pauseReading(lane: Lane): void {
    this.#paused.add(lane);
    for (const connection of this.#incoming) if (connection.lane === lane) connection.pauseReading();
  }

  resumeReading(lane: Lane): void {
    this.#paused.delete(lane);
    for (const connection of this.#incoming) if (connection.lane === lane) connection.resumeReading();
  }

  /**
   * Stops listening and receiving, flushes the queues for up to `closeTimeoutMs`, and closes all connections. When it
   * resolves, no socket or timer remains.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** @internal */
  [IDENTITY_LINKS](): IdentityLinks | undefined {
    if (this.#hasOwnRule) return undefined;
    const context = this.#context;
    return {
      incarnation: context.options.incarnation,
      listen: (listener) => {
        context.guard = listener;
      },
      isOpen: (peer) => this.#peers.get(peer)?.links.control.isOpen === true,
      refused: (peer, by, detail) => {
        const direction = by === 'us' ? 'in' : 'out';
        const address = this.#addresses.get(peer) ?? '';
        context.counters.refusals++;
        context.options.onEvent?.({ type: 'refused', by, direction, peer, reason: 'incarnation', address, detail });
      },
    };
  }

  #isPeer(nodeId: NodeId): boolean {
    return this.#context.options.acceptsUnknownPeers || this.#addresses.has(nodeId);
  }

  #links(): OutgoingLink[] {
    return [...this.#peers.values()].flatMap(({ links }) => [links.control, links.bulk]);
  }

  async #listen(): Promise<void> {
    const { options } = this.#context;
    const server = createListener(options.net, (raw) => this.#accept(raw));
    const { host, port } = parsePeerAddress(options.listen);
    await new Promise<void>((resolve, reject) => {
      server.once('error', (error) => {
        const message = `Cannot listen at ${options.listen}: ${describeError(error)}.`;
        reject(new RaftError('RAFT_LISTEN_FAILED', message, 0, error));
      });
      server.listen(port, host, resolve);
    });
    // An accept can fail for lack of file descriptors. The server keeps listening.
    server.on('error', () => {});
    this.#server = server;
    const bound = server.address() as AddressInfo;
    this.#address = formatPeerAddress(bound.address, bound.port);
  }

  async #close(): Promise<void> {
    const context = this.#context;
    const { clock, closeTimeoutMs } = context.options;
    context.closing = true;
    this.#renewer.stop();
    await this.#starting?.catch(() => {});
    const server = this.#server;
    const stopped = server === undefined ? undefined : new Promise((resolve) => server.close(resolve));
    for (const connection of this.#incoming) connection.end('closed', '');
    const links = this.#links();
    let timer: { cancel(): void } | undefined;
    const timeout = new Promise<void>((resolve) => {
      timer = clock.setTimer(closeTimeoutMs, resolve);
    });
    await Promise.race([Promise.all(links.map((link) => link.close())), timeout]);
    timer?.cancel();
    for (const link of links) link.destroy();
    const sockets = [...context.sockets];
    const ended = sockets.map((socket) => new Promise((resolve) => socket.once('close', resolve)));
    for (const socket of sockets) socket.destroy();
    await Promise.all([...ended, stopped]);
  }

  #accept(raw: Socket): void {
    if (this.#closed !== undefined) {
      raw.destroy();
      return;
    }
    if (this.#accepted - this.#incoming.size >= this.#context.options.handshakesMax) {
      const why = { reason: 'busy', detail: 'too many connections have not completed the handshake' } as const;
      this.#context.emit({
        type: 'refused',
        by: 'us',
        direction: 'in',
        peer: undefined,
        address: addressOf(raw),
        ...why,
      });
      raw.destroy();
      return;
    }
    // Ignore errors from clients that disconnect during the TLS handshake.
    raw.on('error', () => {});
    this.#context.track(raw);
    this.#accepted++;
    raw.once('close', () => {
      this.#accepted--;
    });
    if (this.#context.tls === undefined) this.#greet(raw, undefined);
    else this.#gate.admit(raw);
  }

  #greet(socket: Socket, tls: PeerTls | undefined): void {
    if (this.#closed !== undefined) {
      socket.destroy();
      return;
    }
    this.#context.track(socket);
    new IncomingConnection(
      this.#context,
      {
        isPeer: (nodeId) => this.#isPeer(nodeId),
        isReadingPaused: (lane) => this.#paused.has(lane),
        opened: (connection) => this.#opened(connection),
        ended: (connection) => this.#incoming.delete(connection),
      },
      socket,
      tls,
    );
  }

  #opened(connection: IncomingConnection): void {
    const { peer, lane } = connection;
    for (const other of this.#incoming) {
      // A guard attributes all frames of a node to one log.
      const isOtherLog = this.#context.guard !== undefined && other.incarnation !== connection.incarnation;
      if (other.peer === peer && (other.lane === lane || isOtherLog))
        other.end('replaced', 'the node has made a new connection');
    }
    this.#incoming.add(connection);
    // The peer is up, so skip the remaining backoff and dial it.
    const links = this.#peers.get(peer)?.links;
    if (links !== undefined) for (const each of LANES) links[each].dial();
  }
}
export { withTrustAnchors } from './tcp/trust-anchors.js';
