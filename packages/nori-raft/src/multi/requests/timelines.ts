// When what happened to the proposals of one group that somebody follows closely: one in a thousand, if any.
import type { NodeId } from '../ports.js';

/** More are not followed: each answer of a replica looks at all. */
const FOLLOWED_MAX = 64;
/** Replicas that are later than that are not waited for. */
const FOLLOWED_MS = 5000;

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

interface Followed {
  readonly index: number;
  readonly timeline: ProposalTimeline;
}

export class Timelines {
  #followed: Followed[] = [];

  /** A proposal has got its place in the log. */
  add(index: number, timeline: ProposalTimeline): void {
    if (this.#followed.length === FOLLOWED_MAX) this.#followed.shift();
    this.#followed.push({ index, timeline });
  }

  /** The log is durable here up to `stored`, and agreed on up to `committed`. */
  moved(stored: number, committed: number, nowMs: number): void {
    let isLate = false;
    for (const { index, timeline } of this.#followed) {
      if (index <= stored) timeline.storedMs ??= nowMs;
      if (index <= committed) timeline.committedMs ??= nowMs;
      isLate ||= nowMs - timeline.sinceMs > FOLLOWED_MS;
    }
    if (isLate) this.#followed = this.#followed.filter(({ timeline }) => nowMs - timeline.sinceMs <= FOLLOWED_MS);
  }

  /** Another node has the log up to `index`. */
  acknowledged(node: NodeId, upTo: number, nowMs: number): void {
    for (const { index, timeline } of this.#followed) {
      if (index <= upTo && !timeline.acknowledged.has(node)) timeline.acknowledged.set(node, nowMs);
    }
  }
}
