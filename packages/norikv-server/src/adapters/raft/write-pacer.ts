// Enforces the write rates that catch-up-rate-controller.ts decides: a token bucket for each paced peer, from which
// proposals to the groups with a replica on that peer are paid. While no peer is paced, a proposal costs one addition.
import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { asGroupId, GROUP_COUNT_MAX, type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import type { Logger } from '../../ports/logger.js';
import type { PeerLag } from '../../ports/replicated-log.js';
import { CatchUpRateController } from './catch-up-rate-controller.js';

/** Credit arrives in steps, so that held writes leave in batches rather than one by one. */
const REFILL_MS = 20;
/** Unused credit is capped at this much time, and at one batch of proposals. */
const BURST_MS = 250;
const CREDIT_BYTES_MAX = 4 * 1024 * 1024;

/** What nori-raft reports of a peer, over the groups that this node leads. */
export interface PeerProgress {
  readonly debtBytes: number;
  /** Cumulative. */
  readonly acknowledgedBytes: number;
  readonly groups: readonly number[];
}

/** Dependencies of a {@link WritePacer}. */
export interface WritePacerOptions {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** Share of the write rate before pacing that is always admitted. 100 disables pacing. */
  readonly floorPercent: number;
  /** Held writes may be able to proceed. */
  readonly onCredit: () => void;
}

interface Bucket {
  readonly pace: CatchUpRateController;
  acknowledgedBytes: number;
  /** Negative after a request that was larger than the credit. */
  creditBytes: number;
  hasHeldWrites: boolean;
}

export class WritePacer {
  readonly #options: WritePacerOptions;
  readonly #buckets = new Map<string, Bucket>();
  /** Bytes proposed to each group since the last sample. */
  readonly #writtenBytes = new Float64Array(GROUP_COUNT_MAX);
  /** For each group with a replica on a paced peer, the buckets of those peers. */
  readonly #pacedGroups = new Map<GroupId, Bucket[]>();
  readonly #pacedGauge: Gauge;
  readonly #abandonedGauge: Gauge;
  readonly #rateGauge: Gauge;
  #exempt: readonly string[] = [];
  #sampledMs: number;
  #timer: TimerHandle | undefined;

  constructor(options: WritePacerOptions) {
    this.#options = options;
    this.#sampledMs = options.clock.monotonic();
    const gauge = (name: string, help: string): Gauge => options.meter.gauge(name, undefined, { help });
    this.#pacedGauge = gauge('kv_pacing_peers', 'Lagging nodes for which this node slows writes.');
    this.#abandonedGauge = gauge('kv_pacing_abandoned_peers', 'Nodes that did not catch up even at the pacing floor.');
    this.#rateGauge = gauge(
      'kv_pacing_limit_bytes',
      'Lowest write limit per second that pacing sets; 0 without pacing.',
    );
  }

  /** Bytes that a group may propose now, after `packedBytes` of other groups. Not positive: wait for `onCredit`. */
  allowance(group: GroupId, packedBytes: number): number {
    let bytes = Number.POSITIVE_INFINITY;
    if (this.#pacedGroups.size === 0) return bytes;
    for (const bucket of this.#pacedGroups.get(group) ?? []) {
      if (bucket.creditBytes <= 0) bucket.hasHeldWrites = true;
      bytes = Math.min(bytes, bucket.creditBytes - packedBytes);
    }
    return bytes;
  }

  /** Bytes per second; Infinity: the group is not paced. */
  rateOf(group: GroupId): number {
    const buckets = this.#pacedGroups.size === 0 ? undefined : this.#pacedGroups.get(group);
    return buckets === undefined ? Number.POSITIVE_INFINITY : Math.min(...buckets.map(({ pace }) => pace.rate));
  }

  spend(group: GroupId, bytes: number): void {
    this.#writtenBytes[group]! += bytes;
    if (this.#pacedGroups.size === 0) return;
    for (const bucket of this.#pacedGroups.get(group) ?? []) bucket.creditBytes -= bytes;
  }

  /** From the next sample on, writes are not slowed for these peers. */
  exempt(nodeIds: readonly string[]): void {
    this.#exempt = nodeIds;
  }

  /** Limits the writes to a node's groups for a few seconds, from the next sample on. */
  requestLimit(nodeId: string, bytesPerSecond: number): void {
    this.#buckets.get(nodeId)?.pace.requestLimit(bytesPerSecond, this.#options.clock.monotonic());
  }

  /** The pacing state of a peer as of the last sample. */
  stateOf(nodeId: string): Omit<PeerLag, 'nodeId' | 'bytes'> {
    const pace = this.#buckets.get(nodeId)?.pace;
    return {
      isPaced: pace?.isPaced ?? false,
      isAbandoned: pace?.isAbandoned ?? false,
      isStalled: pace?.isStalled ?? false,
    };
  }

  /** Must be called about twice a second. */
  sample(peers: ReadonlyMap<string, PeerProgress>): void {
    const nowMs = this.#options.clock.monotonic();
    const elapsedMs = nowMs - this.#sampledMs;
    if (elapsedMs <= 0) return;
    this.#sampledMs = nowMs;
    const wasPacing = this.#pacedGroups.size > 0;
    if (wasPacing) this.#pacedGroups.clear();
    for (const nodeId of this.#buckets.keys()) if (!peers.has(nodeId)) this.#buckets.delete(nodeId);
    for (const [nodeId, progress] of peers) this.#samplePeer(nodeId, progress, nowMs, elapsedMs);
    this.#writtenBytes.fill(0);
    this.#updateMetrics();
    if (this.#timer === undefined) this.#scheduleRefill();
    if (wasPacing) this.#options.onCredit();
  }

  #samplePeer(nodeId: string, progress: PeerProgress, nowMs: number, elapsedMs: number): void {
    const { debtBytes, acknowledgedBytes, groups } = progress;
    let bucket = this.#buckets.get(nodeId);
    if (bucket === undefined) {
      const pace = new CatchUpRateController(this.#options.floorPercent / 100, nowMs);
      bucket = { pace, acknowledgedBytes, creditBytes: 0, hasHeldWrites: false };
      this.#buckets.set(nodeId, bucket);
    }
    const before = this.stateOf(nodeId);
    let writtenBytes = 0;
    for (const group of groups) writtenBytes += this.#writtenBytes[group]!;
    bucket.pace.isExempt = this.#exempt.includes(nodeId);
    bucket.pace.update({
      nowMs,
      elapsedMs,
      debtBytes,
      acknowledgedBytes: Math.max(0, acknowledgedBytes - bucket.acknowledgedBytes),
      writtenBytes,
      groups: groups.length,
      hasHeldWrites: bucket.hasHeldWrites,
    });
    bucket.acknowledgedBytes = acknowledgedBytes;
    bucket.hasHeldWrites = false;
    const { isPaced, isAbandoned } = this.stateOf(nodeId);
    const { logger } = this.#options;
    const fields = { peer: nodeId, debtBytes };
    if (isAbandoned && !before.isAbandoned) {
      logger.warn(fields, `Node ${nodeId} cannot keep up even at the pacing floor. Check its disk, CPU and network`);
    } else if (isPaced !== before.isPaced) {
      logger.info(
        fields,
        isPaced ? `Pacing writes until node ${nodeId} catches up` : `Stopped pacing for node ${nodeId}`,
      );
    }
    if (!Number.isFinite(bucket.pace.rate)) bucket.creditBytes = 0;
    else for (const group of groups) this.#pace(asGroupId(group), bucket);
  }

  #pace(group: GroupId, bucket: Bucket): void {
    if (group !== META_GROUP) this.#pacedGroups.set(group, [...(this.#pacedGroups.get(group) ?? []), bucket]);
  }

  #updateMetrics(): void {
    const paces = Array.from(this.#buckets.values(), ({ pace }) => pace);
    const rates = paces.map(({ rate }) => rate).filter(Number.isFinite);
    this.#pacedGauge.set(rates.length);
    this.#abandonedGauge.set(paces.filter(({ isAbandoned }) => isAbandoned).length);
    this.#rateGauge.set(rates.length === 0 ? 0 : Math.round(Math.min(...rates)));
  }

  #scheduleRefill(): void {
    this.#timer = undefined;
    if (this.#pacedGroups.size === 0) return;
    const { clock } = this.#options;
    const sinceMs = clock.monotonic();
    this.#timer = clock.setTimer(REFILL_MS, () => this.#refill(clock.monotonic() - sinceMs), { unref: true });
  }

  #refill(elapsedMs: number): void {
    for (const bucket of this.#buckets.values()) {
      const { rate } = bucket.pace;
      if (!Number.isFinite(rate)) continue;
      const earned = (rate * elapsedMs) / 1000;
      const capacity = Math.max(earned, Math.min(CREDIT_BYTES_MAX, (rate * BURST_MS) / 1000));
      bucket.creditBytes = Math.min(capacity, bucket.creditBytes + earned);
    }
    this.#scheduleRefill();
    this.#options.onCredit();
  }

  close(): void {
    this.#timer?.cancel();
    this.#pacedGroups.clear();
  }
}
