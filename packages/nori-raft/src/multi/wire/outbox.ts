// Messages of one turn, gathered per node and lane, so that each peer gets one frame a lane and turn.
import type { Message, MessageType } from '../../types.js';
import type { EchoClock } from '../lease/echo-clock.js';
import type { Lane, NodeId, PeerTransport } from '../ports.js';
import { FrameEncoder } from './frame-encoder.js';
import type { HeartbeatNumbers } from './frame-format.js';

/** What tells whether a leader is alive, or makes one, must not wait behind entries. */
const BULK: ReadonlySet<MessageType> = new Set(['append', 'snapshot', 'propose']);
/** A frame is sent when it has grown to this, so that it does not occupy a connection for long. */
const FRAME_BYTES = 256 * 1024;

interface Peer {
  readonly control: FrameEncoder;
  readonly bulk: FrameEncoder;
  /** The clock of the last frame that came from there; 0: none. */
  heardClock: number;
}

export class Outbox {
  readonly #transport: PeerTransport;
  readonly #clock: EchoClock;
  readonly #peers = new Map<NodeId, Peer>();
  /** Peers that have something to be sent. */
  readonly #open = new Set<NodeId>();
  framesSent = 0;
  framesDropped = 0;

  constructor(transport: PeerTransport, clock: EchoClock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  /** A frame has come, with this clock. */
  heard(from: NodeId, clock: number): void {
    this.#peer(from).heardClock = clock;
  }

  /** @param isCurrent of a heartbeat, see `HeartbeatNumbers.isCurrent` */
  add(to: NodeId, groupId: number, message: Message, isCurrent: boolean): void {
    const peer = this.#peer(to);
    // An append without entries tells the commit index: it is small, but must not overtake the entries before it.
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

  /** As {@link Outbox.add}, without a message. */
  addHeartbeat(to: NodeId, heartbeat: Readonly<HeartbeatNumbers>): void {
    const peer = this.#peer(to);
    const { control } = peer;
    if (control.bytes >= FRAME_BYTES || !control.fitsHeartbeat) this.#send(to, 'control', control);
    this.#begin(peer, control);
    control.addHeartbeat(heartbeat);
    this.#open.add(to);
  }

  /** The times of a frame are from before all that is in it. */
  #begin({ heardClock }: Peer, encoder: FrameEncoder): void {
    if (encoder.messageCount === 0) encoder.setTimes(this.#clock.now(), heardClock);
  }

  #peer(to: NodeId): Peer {
    let peer = this.#peers.get(to);
    if (peer === undefined) {
      peer = { control: new FrameEncoder(), bulk: new FrameEncoder(), heardClock: 0 };
      this.#peers.set(to, peer);
    }
    return peer;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** Sends what has been gathered. */
  flush(): void {
    for (const to of this.#open) {
      // First: a transport that answers at once may bring more for it.
      this.#open.delete(to);
      const { control, bulk } = this.#peers.get(to)!;
      if (control.messageCount > 0) this.#send(to, 'control', control);
      if (bulk.messageCount > 0) this.#send(to, 'bulk', bulk);
    }
  }

  #send(to: NodeId, lane: Lane, encoder: FrameEncoder): void {
    const frame = encoder.finish();
    let isSent = false;
    try {
      isSent = this.#transport.send(to, lane, frame);
    } catch {
      // Not worth the log, whose writes end in the same turn: what a transport does not send is lost, as on any network.
    }
    if (isSent) this.framesSent++;
    else this.framesDropped++;
  }
}
