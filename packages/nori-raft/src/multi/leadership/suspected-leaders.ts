import type { LeaseClock } from '../lease/lease-clock.js';
import type { DriverClock, Lane, NodeId } from '../ports.js';

interface Peer {
  isSuspected: boolean;
  /** When the last promise that its frames have asked for ends. */
  promisedUntilMs: number;
  timer: { cancel(): void } | undefined;
}

/**
 * Acts on the transport's hints that a node has crashed: its followers give it up when their promises to it end,
 * instead of after the election timeout.
 *
 * A hint is no proof. The node may run and serve reads behind a firewall, so no promise is shortened. A hint that is
 * withdrawn in time has no effect, and a false one on a minority elects nobody, because the others ignore its
 * pre-votes.
 */
export class SuspectedLeaders {
  readonly #timers: DriverClock;
  readonly #clock: LeaseClock;
  readonly #giveUp: (node: NodeId) => void;
  readonly #peers = new Map<NodeId, Peer>();

  constructor(timers: DriverClock, clock: LeaseClock, giveUp: (node: NodeId) => void) {
    this.#timers = timers;
    this.#clock = clock;
    this.#giveUp = giveUp;
  }

  /** Records a frame of messages. */
  heard(node: NodeId, lane: Lane, nowMs: number, promiseMs: number): void {
    const peer = this.#peer(node);
    peer.promisedUntilMs = Math.max(peer.promisedUntilMs, nowMs + promiseMs);
    if (!peer.isSuspected) return;
    // Only the control lane proves that the node runs. Entries of a crashed leader may be read from the bulk lane long
    // after its control connection has closed, so they only extend the wait.
    if (lane === 'bulk') this.suspect(node);
    else this.clearSuspicion(node);
  }

  /** Starts or restarts the wait for the end of the promise to this node. */
  suspect(node: NodeId): void {
    const peer = this.#peer(node);
    peer.isSuspected = true;
    peer.timer?.cancel();
    this.#awaitPromise(node, peer);
  }

  clearSuspicion(node: NodeId): void {
    const peer = this.#peer(node);
    peer.isSuspected = false;
    peer.timer?.cancel();
  }

  #awaitPromise(node: NodeId, peer: Peer): void {
    const leftMs = Math.max(0, peer.promisedUntilMs - this.#clock.nowMs());
    peer.timer = this.#timers.setTimer(leftMs + 1, () => {
      // A timer may fire early.
      if (this.#clock.nowMs() <= peer.promisedUntilMs) this.#awaitPromise(node, peer);
      else this.#giveUp(node);
    });
  }

  #peer(node: NodeId): Peer {
    let peer = this.#peers.get(node);
    if (peer === undefined) {
      peer = { isSuspected: false, promisedUntilMs: -Infinity, timer: undefined };
      this.#peers.set(node, peer);
    }
    return peer;
  }

  end(): void {
    for (const { timer } of this.#peers.values()) timer?.cancel();
  }
}
