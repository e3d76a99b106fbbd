import type { Message, MessageType } from '../../types.js';
import { type EchoClock, STAMP_MIN } from '../lease/echo-clock.js';
import type { Lane, NodeId, PeerTransport } from '../ports.js';
import { FrameEncoder } from './frame-encoder.js';
import type { HeartbeatNumbers } from './frame-format.js';

/** These messages use the bulk lane, so that heartbeats and votes do not queue behind entries. */
const BULK: ReadonlySet<MessageType> = new Set(['append', 'snapshot', 'propose']);
/** A frame is sent early at this size, so that it does not occupy the connection for long. */
const FRAME_BYTES = 256 * 1024;

interface Peer {
  readonly control: FrameEncoder;
  readonly bulk: FrameEncoder;
  /** The clock in the last frame received from this peer; 0: none. */
  heardClock: number;
  /** This node's tick when that frame arrived. */
  heardTick: number;
}

/** Batches the messages of a Ready cycle into one frame per peer and lane. */
export class Outbox {
  readonly #transport: PeerTransport;
  readonly #clock: EchoClock;
  readonly #peers = new Map<NodeId, Peer>();
  /** Peers with unsent messages. */
  readonly #open = new Set<NodeId>();
  framesSent = 0;
  framesDropped = 0;

  constructor(transport: PeerTransport, clock: EchoClock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  /** Records the clock of a received frame, to be echoed. */
  heard(from: NodeId, clock: number, tick: number): void {
    const peer = this.#peer(from);
    peer.heardClock = clock;
    peer.heardTick = tick;
  }

  /** The tick at which the last frame from a node arrived; -Infinity: none has. */
  heardTick(node: NodeId | undefined): number {
    const peer = node === undefined ? undefined : this.#peers.get(node);
    return peer === undefined || peer.heardClock === 0 ? Number.NEGATIVE_INFINITY : peer.heardTick;
  }

  hasPeerLastHeardAt(tick: number): boolean {
    for (const { heardTick } of this.#peers.values()) if (heardTick === tick) return true;
    return false;
  }

  /** @param isCurrent for heartbeats, see `HeartbeatNumbers.isCurrent` */
  add(to: NodeId, groupId: number, message: Message, isCurrent: boolean): void {
    const peer = this.#peer(to);
    // An empty append only carries the commit index. It is small, but must not overtake the entries before it.
    const lane: Lane = BULK.has(message.type) ? 'bulk' : 'control';
    const encoder = peer[lane];
    this.#begin(peer, encoder);
    if (!encoder.offer(groupId, message, isCurrent)) {
      if (encoder.messageCount > 0) this.#send(to, lane, encoder);
      this.#begin(peer, encoder);
      encoder.add(groupId, message, isCurrent);
    }
    if (encoder.bytes >= FRAME_BYTES) this.#send(to, lane, encoder);
    else this.#open.add(to);
  }

  /** Like {@link Outbox.add}, without allocating a message. */
  addHeartbeat(to: NodeId, heartbeat: Readonly<HeartbeatNumbers>): void {
    const peer = this.#peer(to);
    const { control } = peer;
    if (control.bytes >= FRAME_BYTES || !control.fitsHeartbeat) this.#send(to, 'control', control);
    this.#begin(peer, control);
    control.addHeartbeat(heartbeat);
    this.#open.add(to);
  }

  /** A frame's echo must precede all its messages. Its own timestamp, of a fixed size, follows them. */
  #begin({ heardClock }: Peer, encoder: FrameEncoder): void {
    if (encoder.messageCount === 0) encoder.setTimes(STAMP_MIN, heardClock);
  }

  #peer(to: NodeId): Peer {
    let peer = this.#peers.get(to);
    if (peer === undefined) {
      peer = { control: new FrameEncoder(), bulk: new FrameEncoder(), heardClock: 0, heardTick: 0 };
      this.#peers.set(to, peer);
    }
    return peer;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  flush(): void {
    for (const to of this.#open) {
      // Delete first: a synchronous transport may cause more messages for this peer.
      this.#open.delete(to);
      const { control, bulk } = this.#peers.get(to)!;
      if (control.messageCount > 0) this.#send(to, 'control', control);
      if (bulk.messageCount > 0) this.#send(to, 'bulk', bulk);
    }
  }

  #send(to: NodeId, lane: Lane, encoder: FrameEncoder): void {
    encoder.setTimes(this.#clock.now());
    this.sendFrame(to, lane, encoder.finish(), false);
  }

  /** Sends a complete frame at once. See `PeerTransport.send`. */
  sendFrame(to: NodeId, lane: Lane, frame: Uint8Array, isResponse: boolean): boolean {
    let isSent = false;
    try {
      isSent = this.#transport.send(to, lane, frame, isResponse);
    } catch {
      // Treat the frame as lost. An exception here would abort the cycle and with it the log writes.
    }
    if (isSent) this.framesSent++;
    else this.framesDropped++;
    return isSent;
  }
}
