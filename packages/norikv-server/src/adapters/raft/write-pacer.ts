// Enforces the write rates that peer-pace.ts decides: a token bucket for each paced peer, from which proposals to the
// groups with a replica on that peer are paid. While no peer is paced, a proposal costs one addition.
import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { asGroupId, GROUP_COUNT_MAX, type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import type { Logger } from '../../ports/logger.js';
import type { PeerLag } from '../../ports/replicated-log.js';
import { PeerPace } from './peer-pace.js';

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

interface Account {
  readonly pace: PeerPace;
  acknowledgedBytes: number;
  /** Negative after a request that was larger than the credit. */
  creditBytes: number;
  hasHeldWrites: boolean;
}

export class WritePacer {
  readonly #options: WritePacerOptions;
  readonly #accounts = new Map<string, Account>();
  /** Bytes proposed to each group since the last sample. */
  readonly #writtenBytes = new Float64Array(GROUP_COUNT_MAX);
  /** For each group with a replica on a paced peer, the accounts of those peers. */
  readonly #pacedGroups = new Map<GroupId, Account[]>();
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
    for (const account of this.#pacedGroups.get(group) ?? []) {
      if (account.creditBytes <= 0) account.hasHeldWrites = true;
      bytes = Math.min(bytes, account.creditBytes - packedBytes);
    }
    return bytes;
  }

  /** Bytes per second; Infinity: the group is not paced. */
  rateOf(group: GroupId): number {
    const accounts = this.#pacedGroups.size === 0 ? undefined : this.#pacedGroups.get(group);
    return accounts === undefined ? Number.POSITIVE_INFINITY : Math.min(...accounts.map(({ pace }) => pace.rate));
  }

  spend(group: GroupId, bytes: number): void {
    this.#writtenBytes[group]! += bytes;
    if (this.#pacedGroups.size === 0) return;
    for (const account of this.#pacedGroups.get(group) ?? []) account.creditBytes -= bytes;
  }

  /** From the next sample on, writes are not slowed for these peers. */
  exempt(nodeIds: readonly string[]): void {
    this.#exempt = nodeIds;
  }

  /** Limits the writes to a node's groups for a few seconds, from the next sample on. */
  requestLimit(nodeId: string, bytesPerSecond: number): void {
    this.#accounts.get(nodeId)?.pace.requestLimit(bytesPerSecond, this.#options.clock.monotonic());
  }

  /** The pacing state of a peer as of the last sample. */
  stateOf(nodeId: string): Omit<PeerLag, 'nodeId' | 'bytes'> {
    const pace = this.#accounts.get(nodeId)?.pace;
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
    for (const nodeId of this.#accounts.keys()) if (!peers.has(nodeId)) this.#accounts.delete(nodeId);
    for (const [nodeId, progress] of peers) this.#samplePeer(nodeId, progress, nowMs, elapsedMs);
    this.#writtenBytes.fill(0);
    this.#updateMetrics();
    if (this.#timer === undefined) this.#scheduleRefill();
    if (wasPacing) this.#options.onCredit();
  }

  #samplePeer(nodeId: string, progress: PeerProgress, nowMs: number, elapsedMs: number): void {
    const { debtBytes, acknowledgedBytes, groups } = progress;
    let account = this.#accounts.get(nodeId);
    if (account === undefined) {
      const pace = new PeerPace(this.#options.floorPercent / 100, nowMs);
      account = { pace, acknowledgedBytes, creditBytes: 0, hasHeldWrites: false };
      this.#accounts.set(nodeId, account);
    }
    const before = this.stateOf(nodeId);
    let writtenBytes = 0;
    for (const group of groups) writtenBytes += this.#writtenBytes[group]!;
    account.pace.isExempt = this.#exempt.includes(nodeId);
    account.pace.update({
      nowMs,
      elapsedMs,
      debtBytes,
      acknowledgedBytes: Math.max(0, acknowledgedBytes - account.acknowledgedBytes),
      writtenBytes,
      groups: groups.length,
      hasHeldWrites: account.hasHeldWrites,
    });
    account.acknowledgedBytes = acknowledgedBytes;
    account.hasHeldWrites = false;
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
    if (!Number.isFinite(account.pace.rate)) account.creditBytes = 0;
    else for (const group of groups) this.#pace(asGroupId(group), account);
  }

  #pace(group: GroupId, account: Account): void {
    if (group !== META_GROUP) this.#pacedGroups.set(group, [...(this.#pacedGroups.get(group) ?? []), account]);
  }

  #updateMetrics(): void {
    const paces = Array.from(this.#accounts.values(), ({ pace }) => pace);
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
    for (const account of this.#accounts.values()) {
      const { rate } = account.pace;
      if (!Number.isFinite(rate)) continue;
      const earned = (rate * elapsedMs) / 1000;
      const capacity = Math.max(earned, Math.min(CREDIT_BYTES_MAX, (rate * BURST_MS) / 1000));
      account.creditBytes = Math.min(capacity, account.creditBytes + earned);
    }
    this.#scheduleRefill();
    this.#options.onCredit();
  }

  close(): void {
    this.#timer?.cancel();
    this.#pacedGroups.clear();
  }
}
