import type { Clock } from 'nori-io';
import type { BackupSource } from '../../ports/backup.js';

/** A backup that yields all the time takes just under three times as long. */
const SHARE_MIN = 0.35;
const SHARE_STEP = 0.1;
/** As often as a node samples its latency. */
const POLL_MS = 2000;
const TOLERATED_RATIO = 1.2;
/** Differences below this are noise. */
const TOLERATED_MS = 1;

/**
 * Decides what share of its rate a backup may use, from the p99 latency of the clients of the nodes that it reads.
 *
 * The lowest p99 that a node has reported stands for its latency without the backup. The share drops to its minimum
 * when a node's p99 is clearly above that, and when a node first reports clients. Otherwise it grows in steps. Nodes
 * without clients and nodes that do not respond leave it at 1. Pausing the reads during flushes and
 * compactions only slows the backup, and does not improve p99.
 */
export class LatencyYield {
  readonly #source: BackupSource;
  readonly #clock: Clock;
  readonly #nodes = new Map<string, { lowestMs: number | undefined; pollAtMs: number; share: number }>();

  constructor(source: BackupSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** Call it for each read. It asks the nodes in the background when that is due, and never waits. */
  shareFor(nodeIds: Iterable<string>): number {
    return Math.min(1, ...Array.from(nodeIds, (nodeId) => this.#shareOf(nodeId)));
  }

  #shareOf(nodeId: string): number {
    const node = this.#nodes.get(nodeId) ?? { lowestMs: undefined, pollAtMs: Number.NEGATIVE_INFINITY, share: 1 };
    this.#nodes.set(nodeId, node);
    if (this.#clock.monotonic() < node.pollAtMs) return node.share;
    node.pollAtMs = Number.POSITIVE_INFINITY;
    const adjust = (p99Ms = 0): void => {
      const { lowestMs } = node;
      const isRaised = p99Ms > (lowestMs === undefined ? 0 : TOLERATED_RATIO * lowestMs + TOLERATED_MS);
      node.share = isRaised ? SHARE_MIN : Math.min(1, node.share + SHARE_STEP);
      if (p99Ms > 0) node.lowestMs = Math.min(p99Ms, lowestMs ?? p99Ms);
      node.pollAtMs = this.#clock.monotonic() + POLL_MS;
    };
    void this.#source
      .node(nodeId)
      .survey()
      .then(
        ({ clientP99Ms }) => adjust(clientP99Ms),
        () => adjust(),
      );
    return node.share;
  }
}
