import type { NodeId } from '../ports.js';

/** Limit of traced proposals, because each acknowledgement scans all of them. */
const TRACED_MAX = 64;
/** Acknowledgements later than this are not recorded. */
const TRACED_MS = 5000;

/** Timestamps of a traced proposal, on the monotonic clock of `MultiRaftOptions.clock`. */
export interface ProposalTimeline {
  /** When tracing started. */
  readonly sinceMs: number;
  /** When the entry became durable on this node. */
  storedMs?: number | undefined;
  /** When the entry was committed. */
  committedMs?: number | undefined;
  /** When each other node acknowledged the entry. */
  readonly acknowledged: Map<NodeId, number>;
}

interface Traced {
  readonly index: number;
  readonly timeline: ProposalTimeline;
}

/** Records the timestamps of a group's traced proposals, which are a small sample of all. */
export class Timelines {
  #traced: Traced[] = [];

  /** Starts tracing an appended proposal. */
  add(index: number, timeline: ProposalTimeline): void {
    if (this.#traced.length === TRACED_MAX) this.#traced.shift();
    this.#traced.push({ index, timeline });
  }

  /** The log is locally durable up to `stored`, and committed up to `committed`. */
  moved(stored: number, committed: number, nowMs: number): void {
    let isLate = false;
    for (const { index, timeline } of this.#traced) {
      if (index <= stored) timeline.storedMs ??= nowMs;
      if (index <= committed) timeline.committedMs ??= nowMs;
      isLate ||= nowMs - timeline.sinceMs > TRACED_MS;
    }
    if (isLate) this.#traced = this.#traced.filter(({ timeline }) => nowMs - timeline.sinceMs <= TRACED_MS);
  }

  /** Another node has acknowledged the log up to `upTo`. */
  acknowledged(node: NodeId, upTo: number, nowMs: number): void {
    for (const { index, timeline } of this.#traced) {
      if (index <= upTo && !timeline.acknowledged.has(node)) timeline.acknowledged.set(node, nowMs);
    }
  }
}
