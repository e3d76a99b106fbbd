// When what happened to the proposals of one group that somebody follows closely: one in a thousand, if any.
import type { NodeId } from '../ports.js';

/** More are not followed: each answer of a replica looks at all. */
const TRACED_MAX = 64;
/** Replicas that are later than that are not waited for. */
const TRACED_MS = 5000;

/** When what happened to a proposal, on the monotonic clock of the options. */
export interface ProposalTimeline {
  /** Since when it is followed. */
  readonly sinceMs: number;
  /** Its entry was durable on this node. */
  storedMs?: number | undefined;
  /** A majority had it. */
  committedMs?: number | undefined;
  /** The others have said that they have it. */
  readonly acknowledged: Map<NodeId, number>;
}

interface Traced {
  readonly index: number;
  readonly timeline: ProposalTimeline;
}

export class Timelines {
  #traced: Traced[] = [];

  /** A proposal has got its place in the log. */
  add(index: number, timeline: ProposalTimeline): void {
    if (this.#traced.length === TRACED_MAX) this.#traced.shift();
    this.#traced.push({ index, timeline });
  }

  /** The log is durable here up to `stored`, and agreed on up to `committed`. */
  moved(stored: number, committed: number, nowMs: number): void {
    let isLate = false;
    for (const { index, timeline } of this.#traced) {
      if (index <= stored) timeline.storedMs ??= nowMs;
      if (index <= committed) timeline.committedMs ??= nowMs;
      isLate ||= nowMs - timeline.sinceMs > TRACED_MS;
    }
    if (isLate) this.#traced = this.#traced.filter(({ timeline }) => nowMs - timeline.sinceMs <= TRACED_MS);
  }

  /** Another node has the log up to `index`. */
  acknowledged(node: NodeId, upTo: number, nowMs: number): void {
    for (const { index, timeline } of this.#traced) {
      if (index <= upTo && !timeline.acknowledged.has(node)) timeline.acknowledged.set(node, nowMs);
    }
  }
}
