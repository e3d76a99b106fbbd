// Decides how fast this node's log may grow while it sends snapshots.
//
// The log after a snapshot must fit on the disk until the transfer ends. It is shared, so it grows with the writes of
// every group that has a replica here, under any leader. This node does not know each leader's part. It gives all of
// them the same limit, and adjusts that until the log grows at the target rate. Rates are bytes per second.
import type { ReplicaCopy } from 'nori-raft';

/** A transfer may use this share of its reservation. The rest covers installing the snapshot, and wrong estimates. */
const TRANSFER_SHARE = 0.75;
/** Pacing does not begin below this share, so that a burst of writes on a large disk is not extrapolated. */
const START_SHARE = 0.1;
/** Added to the rest of a transfer, so that the limit stays finite until the replica replays the log. */
const INSTALL_MS = 2_000;
/** A copy that seems hopeless is still paced so many times, unless it misses by `DOUBT_FACTOR`: sizes are estimates. */
const DOUBTFUL_ATTEMPTS = 2;
const DOUBT_FACTOR = 4;
const SMOOTHING_MS = 1_500;
/** The limit of each leader stays above this share of the target. */
const LIMIT_SHARE_MIN = 0.01;

/** The growth at which a copy has used `share` of its reservation when its transfer ends. */
const growthFor = ({ reservation, remainingMs }: ReplicaCopy, share: number): number =>
  (1000 * (share * reservation!.bytesMax - reservation!.usedBytes)) / (remainingMs! + INSTALL_MS);

export class SnapshotRateController {
  /** The write rate that each leader should keep to; Infinity: none. */
  limit: number = Number.POSITIVE_INFINITY;
  /** The node whose copy sets the limit. */
  pacedFor: string | undefined;
  readonly #floorShare: number;
  #last: { readonly nowMs: number; readonly endBytes: number } | undefined;
  /** The moving average of the log's growth, and its value when pacing began. */
  #growth: number | undefined;
  #unpacedGrowth = 0;

  /** @param floorShare of the write rate before pacing, above 0 and at most 1 */
  constructor(floorShare: number) {
    this.#floorShare = floorShare;
  }

  /** Must be called about twice a second. */
  update(copies: readonly ReplicaCopy[], nowMs: number): void {
    const transfers = copies.filter(({ reservation, remainingMs }) => reservation && remainingMs !== undefined);
    const last = this.#last;
    this.#last = transfers[0] && { nowMs, endBytes: transfers[0].reservation!.endBytes };
    if (last === undefined || this.#last === undefined || this.#floorShare >= 1) {
      this.#growth = undefined;
      this.#stop();
      return;
    }
    const elapsedMs = Math.max(1, nowMs - last.nowMs);
    const latest = Math.max(1, (1000 * (this.#last.endBytes - last.endBytes)) / elapsedMs);
    const growth = latest + Math.exp(-elapsedMs / SMOOTHING_MS) * ((this.#growth ?? latest) - latest);
    this.#growth = growth;
    const isPaced = this.pacedFor !== undefined;
    if (!isPaced) this.#unpacedGrowth = growth;
    const floor = this.#floorShare * this.#unpacedGrowth;
    const [tightest] = transfers
      .filter((copy) => isWorthPacing(copy, floor))
      .sort((a, b) => growthFor(a, TRANSFER_SHARE) - growthFor(b, TRANSFER_SHARE));
    const target = tightest ? Math.max(floor, growthFor(tightest, TRANSFER_SHARE)) : Number.POSITIVE_INFINITY;
    if (target >= (isPaced ? Math.max(this.#unpacedGrowth, 2 * growth) : growth)) {
      this.#stop();
      return;
    }
    // The square root damps the correction, because a limit takes effect one sample late.
    const correction = Math.sqrt(Math.min(2, target / latest));
    this.limit = Math.min(target, Math.max(LIMIT_SHARE_MIN * target, Math.min(this.limit, target) * correction));
    this.pacedFor = tightest!.node;
  }

  #stop(): void {
    this.limit = Number.POSITIVE_INFINITY;
    this.pacedFor = undefined;
  }
}

/** Clients are not slowed for a copy that would fail even at the pacing floor. */
const isWorthPacing = (copy: ReplicaCopy, floor: number): boolean =>
  copy.reservation!.usedBytes >= START_SHARE * copy.reservation!.bytesMax &&
  growthFor(copy, 1) * (copy.overruns < DOUBTFUL_ATTEMPTS ? DOUBT_FACTOR : 1) >= floor;
