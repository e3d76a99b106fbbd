import type { LinkListener } from '../multi/identity/identity-ports.js';
import type { Lane, NodeId, PeerReceiver } from '../multi/ports.js';
import { LENGTH_BYTES } from './frame-stream.js';
import { encodeReply, encodeRevision, type Hello, type Reply, type Verdict, WORD } from './handshake-codec.js';
import type { ResolvedTcpOptions } from './options.js';
import type { PeerEvent, TransportCounters } from './peer-events.js';
import type { PeerTls } from './peer-tls.js';
import type { Socket } from './sockets.js';

const DUPLICATE = 'DUPLICATE: another log is connected under this node ID';

/** The state that a transport's connections share: options, known incarnations, counters and callbacks. */
export class TransportContext {
  readonly options: ResolvedTcpOptions;
  receiver: PeerReceiver | undefined;
  /** If set, it checks the incarnations, by replica. */
  guard: LinkListener | undefined;
  /** The current certificates. A connection keeps those with which it began. */
  tls: PeerTls | undefined;
  /** Sees each event after `options.onEvent`. */
  observer: ((event: PeerEvent) => void) | undefined;
  /** Called when a peer's host accepts a connection, before any handshake. */
  onAccepted: ((peer: NodeId) => void) | undefined;
  /** Called with a frame that the process with this incarnation has sent on an outgoing connection. */
  onResponse: ((peer: NodeId, lane: Lane, incarnation: string, frame: Uint8Array) => void) | undefined;
  /** Set by `close`. Suppresses all further callbacks. */
  closing = false;
  readonly counters: TransportCounters = {
    framesSent: 0,
    bytesSent: 0,
    framesReceived: 0,
    bytesReceived: 0,
    framesDropped: 0,
    framesLost: 0,
    connects: 0,
    disconnects: 0,
    dialFailures: 0,
    refusals: 0,
    badConnections: 0,
  };
  /** All open sockets. */
  readonly sockets = new Set<Socket>();
  /** The incarnation at the other end of each open outgoing control connection. */
  readonly connected = new Map<NodeId, string>();
  /** The last incarnation seen for each peer. */
  readonly #incarnations = new Map<NodeId, string>();

  constructor(options: ResolvedTcpOptions) {
    this.options = options;
  }

  hello(peer: NodeId, lane: Lane): Hello {
    const { clusterId, nodeId, incarnation } = this.options;
    return { lane, clusterId, from: nodeId, to: peer, incarnation };
  }

  reply(verdict: Verdict, detail: string): Uint8Array {
    const { clusterId, nodeId, incarnation } = this.options;
    return encodeReply({ verdict, clusterId, nodeId, incarnation, detail } satisfies Reply);
  }

  /** An accepting response or confirmation. */
  acceptance(peer: NodeId, incarnation: string, detail: string): Uint8Array {
    const words = [detail, encodeRevision(this.receiver?.frameRevision)];
    if (this.guard !== undefined) words.push(WORD.introductions);
    if (this.guard?.knowsOtherLog(peer, incarnation)) words.push(WORD.otherLog);
    return this.reply('accepted', words.filter((word) => word !== '').join(' '));
  }

  accepts(peer: NodeId, incarnation: string): boolean {
    return this.options.acceptIncarnation(peer, incarnation, this.#incarnations.get(peer));
  }

  /** Why a peer with this incarnation is refused; undefined if it is accepted. */
  incarnationProblem(peer: NodeId, incarnation: string): ['deferred' | 'incarnation', string] | undefined {
    const reason = this.options.deferIncarnation(peer, incarnation, this.connected.get(peer));
    if (reason !== undefined) return ['deferred', reason];
    if (this.guard !== undefined) {
      // A second process must not displace the connections of the one at the peer's address.
      return (this.connected.get(peer) ?? incarnation) === incarnation ? undefined : ['deferred', DUPLICATE];
    }
    if (this.accepts(peer, incarnation)) return undefined;
    return ['incarnation', `log "${incarnation}" of "${peer}" is not the one it had before`];
  }

  /** Records a successful handshake. */
  remember(peer: NodeId, incarnation: string): void {
    this.#incarnations.set(peer, incarnation);
  }

  track(socket: Socket): void {
    if (this.sockets.has(socket)) return;
    this.sockets.add(socket);
    socket.once('close', () => this.sockets.delete(socket));
  }

  /** Gives a socket time to send its final message, then destroys it. */
  destroyLater(socket: Socket): void {
    const { clock, connectTimeoutMs } = this.options;
    const timer = clock.setTimer(connectTimeoutMs, () => socket.destroy(), { unref: true });
    socket.once('close', () => timer.cancel());
  }

  deliver(peer: NodeId, lane: Lane, frame: Uint8Array, isResponse: boolean): void {
    if (this.closing) return;
    this.counters.framesReceived++;
    this.counters.bytesReceived += frame.length + LENGTH_BYTES;
    this.receiver?.onFrame(peer, lane, frame, isResponse);
  }

  /** The outgoing control connection to a peer has opened. */
  controlOpened(peer: NodeId, incarnation: string, frameRevision: number): void {
    this.connected.set(peer, incarnation);
    if (!this.closing) this.receiver?.onPeerRevision?.(peer, frameRevision);
  }

  controlEnded(peer: NodeId): void {
    this.connected.delete(peer);
    if (!this.closing) this.receiver?.onPeerRevision?.(peer, undefined);
  }

  unreachable(peer: NodeId): void {
    if (!this.closing) this.receiver?.onUnreachable(peer);
  }

  emit(event: PeerEvent): void {
    if (this.closing) return;
    const { counters } = this;
    if (event.type === 'connected') counters.connects++;
    else if (event.type === 'dial-failed') counters.dialFailures++;
    else if (event.type === 'refused') counters.refusals++;
    else if (event.type === 'dropped') counters.framesDropped++;
    else {
      counters.disconnects++;
      if (event.reason === 'bad-bytes') counters.badConnections++;
    }
    this.options.onEvent?.(event);
    this.observer?.(event);
    if (event.type !== 'refused' || event.by !== 'peer' || event.direction !== 'out') return;
    const { peer, reason, detail } = event;
    if (reason === 'incarnation' || reason === 'unknown-node') this.guard?.onObjection(peer!, reason);
    else if (detail === DUPLICATE) this.guard?.onObjection(peer!, 'duplicate');
  }
}
