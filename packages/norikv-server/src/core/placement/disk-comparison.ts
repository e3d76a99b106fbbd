import type { SyncCounters } from '../../ports/load-reports.js';

/** A disk is slow if its syncs take `factor` times as long as its peers', plus the margin. It recovers at half that. */
const SLOW = { factor: 5, marginMs: 20 };
/** How many rounds with syncs a verdict needs, and how many it considers. */
const SAMPLES = { min: 12, max: 20 };
const SAMPLE_LIFETIME_MS = 60_000;
const PEER_LIFETIME_MS = 5_000;
/** A healthy disk writes at least 100 MB/s. A node that catches up has large syncs, which take longer on any disk. */
const TRANSFER_PER_MS = 100_000;
/** A sync waits for up to two event loop iterations, and a timer for half of one on average. */
const LAG_FACTOR = 4;

interface Sample {
  readonly atMs: number;
  /** The mean of one round. */
  readonly syncMs: number;
  /** The part of it that the size of the writes explains. */
  readonly transferMs: number;
  readonly lateMs: number;
}

const quantile = (values: number[], share: number): number | undefined =>
  values.sort((a, b) => a - b)[Math.floor((values.length - 1) * share)];

/**
 * Compares the duration of this node's log syncs with that on other hosts. Load must not look like a slow disk, so the
 * time that large writes and a busy event loop explain is deducted from this node's figure, but not from its peers'.
 */
export class DiskComparison {
  #counters: SyncCounters | undefined;
  #samples: Sample[] = [];
  readonly #peers = new Map<string, { readonly syncMs: number; readonly atMs: number }>();
  #isSlow = false;

  /** Ends a round. @param lateMs how late the round's timer fired */
  sample(counters: SyncCounters, lateMs: number, atMs: number): void {
    const before = this.#counters ?? counters;
    this.#counters = counters;
    const count = counters.count - before.count;
    if (count > 0) {
      const syncMs = (counters.durationMs - before.durationMs) / count;
      const transferMs = (counters.bytes - before.bytes) / count / TRANSFER_PER_MS;
      this.#samples.push({ atMs, syncMs, transferMs, lateMs });
    }
    this.#samples = this.#samples.slice(-SAMPLES.max).filter((sample) => atMs - sample.atMs < SAMPLE_LIFETIME_MS);
    for (const [id, peer] of this.#peers) if (atMs - peer.atMs > PEER_LIFETIME_MS) this.#peers.delete(id);
    const limitMs = SLOW.factor * (this.peersMs ?? Number.POSITIVE_INFINITY) + SLOW.marginMs;
    // Three rounds in four must be slow, so the peers' medians rise first if all disks slow down together.
    this.#isSlow = this.#isSlow ? this.#diskMs(0.5) >= limitMs / 2 : this.#diskMs(0.25) >= limitMs;
  }

  /** Records the figure of a member on another host. */
  notePeer(nodeId: string, syncMs: number, atMs: number): void {
    this.#peers.set(nodeId, { syncMs, atMs });
  }

  get isSlow(): boolean {
    return this.#isSlow;
  }

  /** Whether the verdict depends on the peers' figures. */
  get needsPeers(): boolean {
    return this.#diskMs(0.25) >= SLOW.marginMs;
  }

  /** The median on this node. Undefined after too few syncs. */
  get syncMs(): number | undefined {
    const durations = this.#samples.map(({ syncMs }) => syncMs);
    return durations.length < SAMPLES.min / 2 ? undefined : quantile(durations, 0.5);
  }

  /** The median of the peers' figures. */
  get peersMs(): number | undefined {
    const durations = Array.from(this.#peers.values(), ({ syncMs }) => syncMs);
    return quantile(durations, 0.5);
  }

  /** A quantile of the time per sync that only the disk can explain. */
  #diskMs(share: number): number {
    const samples = this.#samples;
    if (samples.length < SAMPLES.min) return 0;
    const lagMs = samples.reduce((sum, { lateMs }) => sum + lateMs, 0) / samples.length;
    const durations = samples.map(({ syncMs, transferMs }) => syncMs - transferMs);
    return quantile(durations, share)! - LAG_FACTOR * lagMs;
  }
}
