import type { NodeId } from '../multi/ports.js';
import type { OutgoingLink } from './outgoing-link.js';
import type { PeerEvent } from './peer-events.js';
import type { TransportContext } from './transport-context.js';

interface Peer {
  /** In the handshake of its last incoming control connection. */
  readonly incarnation: string | undefined;
  /** The peer has closed or reset that connection. */
  isClosed: boolean;
  probedMs: number;
}

/**
 * Reports the peers whose process seems to have ended (`PeerReceiver.onSuspect`).
 *
 * The operating system closes all connections of such a process, and accepts no new one for it. So a peer is suspected
 * while it has closed its control connection to this node, and this node's own control connection is neither open nor
 * accepted by the peer's host. That one is redialled at once. After a mere reset the host accepts it within a round
 * trip, however busy the peer's process is.
 *
 * Silence is no sign, nor is a connection that this node has closed itself.
 */
export class CrashDetector {
  readonly #context: TransportContext;
  readonly #controlLink: (peer: NodeId) => OutgoingLink | undefined;
  readonly #peers = new Map<NodeId, Peer>();

  constructor(context: TransportContext, controlLink: (peer: NodeId) => OutgoingLink | undefined) {
    this.#context = context;
    this.#controlLink = controlLink;
  }

  onEvent(event: PeerEvent): void {
    if (event.type === 'dropped' || event.type === 'refused' || event.lane !== 'control') return;
    const peer = this.#peers.get(event.peer);
    if (event.type === 'connected') {
      const { incarnation, direction } = event;
      if (direction === 'in') {
        this.#peers.set(event.peer, { incarnation, isClosed: false, probedMs: peer?.probedMs ?? -Infinity });
      }
      // Another incarnation is another process.
      if (peer?.isClosed) this.#report(event.peer, { isSuspected: incarnation !== peer.incarnation });
      return;
    }
    if (peer === undefined) return;
    if (event.type === 'disconnected' && event.direction === 'in') {
      peer.isClosed = event.reason === 'closed' || event.reason === 'error';
    }
    const link = this.#controlLink(event.peer);
    if (!peer.isClosed || link === undefined || link.isAccepted) return;
    this.#report(event.peer, { isSuspected: true });
    if (event.type === 'disconnected') this.#probe(peer, link);
  }

  /** The peer's host has accepted a connection. */
  onAccepted(nodeId: NodeId): void {
    if (this.#peers.get(nodeId)?.isClosed && this.#controlLink(nodeId)?.isAccepted)
      this.#report(nodeId, { isSuspected: false });
  }

  /** Skips the link's backoff, but not so often that connections which always break could cause a busy loop. */
  #probe(peer: Peer, link: OutgoingLink): void {
    const { clock, retryDelayMinMs } = this.#context.options;
    const nowMs = clock.monotonic();
    if (nowMs - peer.probedMs < retryDelayMinMs) return;
    peer.probedMs = nowMs;
    link.dial();
  }

  #report(nodeId: NodeId, { isSuspected }: { readonly isSuspected: boolean }): void {
    if (!this.#context.closing) this.#context.receiver?.onSuspect?.(nodeId, isSuspected);
  }
}
