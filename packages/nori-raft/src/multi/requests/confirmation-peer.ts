import type { NodeId } from '../ports.js';

/**
 * How fast a node responds to read confirmations. Nothing here affects safety: it decides only which nodes are asked
 * first, and when the others are.
 *
 * One request at a time is timed, so a response counts even after its batch has ended.
 */
export class ConfirmationPeer {
  readonly node: NodeId;
  /** The node has missed a deadline or refused a request, and has confirmed none since. */
  isLate = false;
  /** The median of the last three round trips, so that one stall does not delay later hedges. 0: none is known. */
  roundTripMs = 0;
  #lastMs: number | undefined;
  #secondLastMs: number | undefined;
  /** The batch whose request is being timed; 0: none. */
  #timedId = 0;
  #timedSinceMs = 0;

  constructor(node: NodeId) {
    this.node = node;
  }

  isFasterThan(other: ConfirmationPeer): boolean {
    if (this.isLate !== other.isLate) return other.isLate;
    return this.roundTripMs === other.roundTripMs ? this.node < other.node : this.roundTripMs < other.roundTripMs;
  }

  asked(id: number, nowMs: number): void {
    if (this.#timedId !== 0) return;
    this.#timedId = id;
    this.#timedSinceMs = nowMs;
  }

  responded(id: number, isConfirmed: boolean, nowMs: number): void {
    this.isLate = !isConfirmed;
    if (id === this.#timedId) this.#noteRoundTrip(nowMs - this.#timedSinceMs);
    // The response to a later request shows that the timed one was lost.
    if (id >= this.#timedId) this.#timedId = 0;
  }

  #noteRoundTrip(ms: number): void {
    const lastMs = this.#lastMs ?? ms;
    const secondLastMs = this.#secondLastMs ?? ms;
    this.roundTripMs = Math.max(Math.min(lastMs, secondLastMs), Math.min(Math.max(lastMs, secondLastMs), ms));
    this.#secondLastMs = lastMs;
    this.#lastMs = ms;
  }
}
