// Flow control for the call frames that go to one peer on one lane. Calls share the connection's queue with Raft, and
// that queue drops what does not fit. The outbox keeps only a small window of call frames in it and holds the rest, so
// that Raft frames never wait behind much call traffic and a full queue delays a call frame instead of dropping it.
//
// A socket write costs more than a small call does. So while many calls are in flight, the frames of one event loop
// iteration leave together, with a Raft frame if there is one.
import type { Clock, TimerHandle } from 'nori-io';
import type { Lane, PeerTransport } from 'nori-raft';

/** Bytes of call frames in the connection's queue at which the outbox stops adding to it. */
const WINDOW_BYTES: Readonly<Record<Lane, number>> = { control: 256 * 1024, bulk: 4 * 1024 * 1024 };
/** The connection does not report progress, so the outbox polls: quickly at first, more slowly while nothing moves. */
const POLL_MIN_MS = 1;
const POLL_MAX_MS = 32;

/** A request or a response that waits for its connection. */
export interface OutboxItem {
  readonly frame: Uint8Array;
  /** Checked just before sending. An item that is no longer wanted is discarded. */
  isWanted(): boolean;
  /** The connection has accepted the frame: the peer may receive it from now on. */
  onSent?(): void;
}

export interface OutboxConnections extends Pick<PeerTransport, 'send' | 'queuedBytes'> {
  cork(to: string, lane: Lane): () => void;
}

export class CallOutbox {
  readonly #connections: OutboxConnections;
  readonly #peer: string;
  readonly #lane: Lane;
  readonly #clock: Clock;
  #held: OutboxItem[] = [];
  #heldBytes = 0;
  /** Bytes that the connection has accepted, Raft's included. Its queue is FIFO, so this gives each frame an offset. */
  #acceptedBytes = 0;
  /** Call frames that may still be in the connection's queue, oldest first. */
  #window: { readonly end: number; readonly bytes: number }[] = [];
  #windowBytes = 0;
  #isOpen = false;
  /** Whether the held frames wait for the end of this event loop iteration. */
  #isCollecting = false;
  #poll: TimerHandle | undefined;
  #pollMs = POLL_MIN_MS;

  constructor(connections: OutboxConnections, peer: string, lane: Lane, clock: Clock) {
    this.#connections = connections;
    this.#peer = peer;
    this.#lane = lane;
    this.#clock = clock;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Bytes that the connection has not accepted yet. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** @param isBusy whether further frames are likely to follow */
  push(item: OutboxItem, isBusy: boolean): void {
    this.#held.push(item);
    this.#heldBytes += item.frame.length;
    if (this.#poll !== undefined || this.#isCollecting) return;
    this.#isCollecting = isBusy;
    if (isBusy) this.#clock.nextTurn(this.flush);
    else this.#drain();
  }

  /** Sends the collected frames now. */
  readonly flush = (): void => {
    if (!this.#isCollecting) return;
    this.#isCollecting = false;
    const uncork = this.#connections.cork(this.#peer, this.#lane);
    try {
      this.#drain();
    } finally {
      uncork();
    }
  };

  /** Sends a Raft frame at once, ahead of the collected call frames. Returns whether the connection has accepted it. */
  sendRaftFrame(frame: Uint8Array): boolean {
    // The flush uncorks.
    if (this.#isCollecting) this.#connections.cork(this.#peer, this.#lane);
    try {
      const isAccepted = this.#connections.send(this.#peer, this.#lane, frame);
      if (isAccepted) this.#acceptedBytes += frame.length;
      return isAccepted;
    } finally {
      this.flush();
    }
  }

  /** The connection is established. Nothing is sent earlier, because it is not known which process would get it. */
  open(): void {
    this.#isOpen = true;
    if (this.#poll === undefined && !this.#isCollecting) this.#drain();
  }

  /** The connection has ended. Discards everything. */
  close(): void {
    this.#isOpen = false;
    this.#poll?.cancel();
    this.#poll = undefined;
    this.#held = [];
    this.#heldBytes = 0;
    this.#window = [];
    this.#windowBytes = 0;
  }

  #drain(): void {
    this.#poll = undefined;
    if (!this.#isOpen) return;
    let done = 0;
    for (const item of this.#held) {
      if (item.isWanted() && !this.#send(item)) break;
      this.#heldBytes -= item.frame.length;
      done++;
    }
    this.#held.splice(0, done);
    if (this.#held.length === 0) return;
    this.#pollMs = done > 0 ? POLL_MIN_MS : Math.min(2 * this.#pollMs, POLL_MAX_MS);
    this.#poll = this.#clock.setTimer(this.#pollMs, () => this.#drain());
  }

  #send(item: OutboxItem): boolean {
    if (!this.#hasRoom() || !this.#connections.send(this.#peer, this.#lane, item.frame)) return false;
    const bytes = item.frame.length;
    this.#acceptedBytes += bytes;
    this.#window.push({ end: this.#acceptedBytes, bytes });
    this.#windowBytes += bytes;
    item.onSent?.();
    return true;
  }

  #hasRoom(): boolean {
    if (this.#windowBytes < WINDOW_BYTES[this.#lane]) return true;
    const writtenBytes = this.#acceptedBytes - this.#connections.queuedBytes(this.#peer, this.#lane);
    let written = 0;
    for (const { end, bytes } of this.#window) {
      if (end > writtenBytes) break;
      this.#windowBytes -= bytes;
      written++;
    }
    this.#window.splice(0, written);
    return this.#windowBytes < WINDOW_BYTES[this.#lane];
  }
}
