import type { LinkMonitor } from '../cluster/link-monitor.js';

/**
 * The bytes that must arrive to count as progress. Keepalives pass a blocked lane too, and so do the small frames on a
 * new connection, until a large one blocks it.
 */
const PROGRESS_BYTES = 4096;
/** A lane is blocked after so many samples without progress, at most one per round. */
const STILL_SAMPLES = 4;

type Links = Pick<LinkMonitor, 'isPresent' | 'bulkBytesAt' | 'probeFullSize'>;

interface Lane {
  /** The peer's count at the last progress. */
  bytes?: number;
  stillSamples: number;
  isBlocked: boolean;
  isSampling: boolean;
  isProbing: boolean;
}

/**
 * Finds the peers that respond to this node, but do not receive its log entries. Entries use the bulk lane and fill
 * whole packets, so a wrong MTU or one dead connection stops them, and not the heartbeats.
 *
 * A peer that has acknowledged nothing for a round may only have a slow disk, apply backpressure, or be receiving a
 * large entry over a slow link. So the check counts the bytes that arrive:
 *
 * 1. In each round it asks the peer, on the control lane, how much it has read from the bulk lane.
 * 2. If that has not grown, it sends a probe of full size on the bulk lane. A response ends the check.
 * 3. After 2 s in which the peer responds and its count has stalled, the lane is *blocked*.
 * 4. It stays so until such a probe passes, or the peer is down.
 *
 * A peer that is silent, or runs a release that reports no count, never counts as blocked.
 */
export class BulkLaneCheck {
  readonly #links: Links;
  readonly #onBlocked: () => void;
  readonly #lanes = new Map<string, Lane>();

  constructor(links: Links, onBlocked: () => void) {
    this.#links = links;
    this.#onBlocked = onBlocked;
  }

  get blocked(): string[] {
    return [...this.#lanes].flatMap(([id, { isBlocked }]) => (isBlocked ? id : []));
  }

  /** @param stalled the peers that hold up a group which this node leads */
  onRound(stalled: ReadonlySet<string>): void {
    for (const id of stalled) {
      if (this.#lanes.has(id)) continue;
      this.#lanes.set(id, { stillSamples: 0, isBlocked: false, isSampling: false, isProbing: false });
    }
    for (const [id, lane] of this.#lanes) {
      if (!this.#links.isPresent(id) || !(lane.isBlocked || stalled.has(id))) this.#lanes.delete(id);
      else if (lane.isBlocked) void this.#probe(id, lane);
      else void this.#sample(id, lane);
    }
  }

  async #sample(nodeId: string, lane: Lane): Promise<void> {
    if (lane.isSampling) return;
    lane.isSampling = true;
    const bytes = await this.#links.bulkBytesAt(nodeId);
    lane.isSampling = false;
    if (bytes === undefined || this.#lanes.get(nodeId) !== lane) return;
    // The count starts over with each connection.
    if (lane.bytes === undefined || Math.abs(bytes - lane.bytes) >= PROGRESS_BYTES) {
      lane.bytes = bytes;
      lane.stillSamples = 0;
      return;
    }
    void this.#probe(nodeId, lane);
    lane.isBlocked = ++lane.stillSamples >= STILL_SAMPLES;
    if (lane.isBlocked) this.#onBlocked();
  }

  async #probe(nodeId: string, lane: Lane): Promise<void> {
    if (lane.isProbing) return;
    lane.isProbing = true;
    const hasPassed = await this.#links.probeFullSize(nodeId, { bothWays: false });
    lane.isProbing = false;
    if (hasPassed && this.#lanes.get(nodeId) === lane) this.#lanes.delete(nodeId);
  }
}
