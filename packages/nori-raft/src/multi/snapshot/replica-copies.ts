import { type FollowerProgress, isResponding } from '../../core/progress.js';
import type { RaftCore } from '../../core/raft-core.js';
import type { GroupHost } from '../group-host.js';
import { STALL_TIMEOUTS_MIN } from '../log/log-retention.js';
import type { LogReservation, NodeId } from '../ports.js';

/** Slowing writes does not help a replica that has acknowledged nothing for this long. */
const SILENT_MS = 5_000;
/** The time over which the rate of a snapshot is averaged, and in which a replay must reduce its lag. */
const TREND_MS = 10_000;

/** A replica that receives a snapshot from this node, or replays the log after one. */
export interface ReplicaCopy {
  readonly groupId: number;
  readonly node: NodeId;
  /** How often the log has reached its limit first, so that the replica needed another snapshot. */
  readonly overruns: number;
  /** The estimated bytes of the snapshot that the replica lacks. 0 while it replays the log. */
  readonly remainingBytes: number;
  /** The estimated rest of the snapshot transfer. Undefined: the replica replays the log, or makes no progress. */
  readonly remainingMs: number | undefined;
  /** Undefined: no entry is reserved for it. */
  readonly reservation: LogReservation | undefined;
}

class Copy {
  /** The first entry that it needs; Infinity: none is reserved. */
  reservedFrom = Number.POSITIVE_INFINITY;
  overruns = 0;
  progressMs: number;
  match = 0;
  /** Acknowledged bytes of the latest snapshot. */
  offset = 0;
  /** Exponentially decaying sums, whose quotient is the rate of the snapshot. */
  recentBytes = 0;
  recentMs = 0;
  /** Its lag in entries when the current period of its replay began. */
  trend: { readonly lag: number; readonly sinceMs: number } | undefined;
  needsPacing = false;

  constructor(nowMs: number) {
    this.progressMs = nowMs;
  }
}

/**
 * Follows the replicas of one led group from the start of a snapshot until they have caught up, and reserves the log
 * that they need. If the log were truncated during each transfer, a large replica would receive snapshots forever.
 *
 * A reservation ends when the replica has made no progress for `keepLogMs`, or when the disk has no room for it.
 */
export class ReplicaCopies {
  readonly #host: GroupHost<never>;
  readonly #groupId: number;
  /** By replica. Undefined instead of empty. */
  #copies: Map<number, Copy> | undefined;
  /** As of the last update. */
  #commitIndex = 0;

  constructor(host: GroupHost<never>, groupId: number) {
    this.#host = host;
    this.#groupId = groupId;
  }

  /** @param first the first index of the log */
  snapshotStarted(replicaId: number, first: number): void {
    const { overruns = 0, reservedFrom = first } = this.#copies?.get(replicaId) ?? {};
    // The log may have been truncated since the last update.
    this.#begin(replicaId).overruns = overruns + (reservedFrom < first ? 1 : 0);
  }

  #begin(replicaId: number): Copy {
    const copy = new Copy(this.#host.clock.nowMs());
    this.#copies ??= new Map();
    this.#copies.set(replicaId, copy);
    return copy;
  }

  snapshotAcknowledged(replicaId: number, offset: number): void {
    const copy = this.#copies?.get(replicaId);
    if (copy === undefined) return;
    const nowMs = this.#host.clock.nowMs();
    const elapsedMs = nowMs - copy.progressMs;
    const decay = Math.exp(-elapsedMs / TREND_MS);
    copy.recentBytes = decay * copy.recentBytes + Math.max(0, offset - copy.offset);
    copy.recentMs = decay * copy.recentMs + elapsedMs;
    copy.offset = offset;
    copy.progressMs = nowMs;
  }

  /** Acknowledged bytes of the replica's latest snapshot. */
  offsetOf(replicaId: number): number {
    return this.#copies?.get(replicaId)?.offset ?? 0;
  }

  /** Whether the replica replays the log, and will catch up only if writes slow down. */
  needsPacing(replicaId: number): boolean {
    const copy = this.#copies?.get(replicaId);
    return copy?.needsPacing === true && this.#isAdvancing(copy);
  }

  /** Whether the replica is being copied, and has made progress within the time that an installation may take. */
  isInProgress(replicaId: number): boolean {
    const { clock, options } = this.#host;
    const copy = this.#copies?.get(replicaId);
    return copy !== undefined && clock.nowMs() - copy.progressMs < STALL_TIMEOUTS_MIN * options.electionTimeoutMs;
  }

  #isAdvancing({ progressMs }: Copy): boolean {
    return this.#host.clock.nowMs() - progressMs < SILENT_MS;
  }

  /** Must precede each compaction. @param first the first index of the log */
  update({ progress, commitIndex }: RaftCore, first: number): void {
    let reservedFrom = Number.POSITIVE_INFINITY;
    for (const follower of progress) {
      const { id, learner, state, match } = follower;
      let copy = this.#copies?.get(id);
      // Under steady writes a follower never has the newest entry.
      const hasCaughtUp = match >= (learner && copy?.needsPacing ? commitIndex : this.#commitIndex);
      if (state === 'replicate' && hasCaughtUp) {
        this.#copies?.delete(id);
        continue;
      }
      // An earlier leader may have sent its snapshot.
      if (learner && state === 'replicate') copy ??= this.#begin(id);
      if (copy === undefined) continue;
      this.#reserve(copy, follower, first);
      if (state === 'replicate') this.#followReplay(copy, commitIndex - match);
      reservedFrom = Math.min(reservedFrom, copy.reservedFrom);
    }
    this.#commitIndex = commitIndex;
    if (this.#copies === undefined) return;
    for (const id of this.#copies.keys()) if (!progress.some((each) => each.id === id)) this.#copies.delete(id);
    if (this.#copies.size === 0) this.#copies = undefined;
    this.#host.options.storage.reserve?.(this.#groupId, reservedFrom);
  }

  #reserve(copy: Copy, follower: FollowerProgress, first: number): void {
    const { clock, options } = this.#host;
    const nowMs = clock.nowMs();
    if (follower.match > copy.match) copy.progressMs = nowMs;
    copy.match = follower.match;
    const from = follower.state === 'replicate' ? follower.match + 1 : follower.next;
    const isTruncated = follower.next < first;
    if (isTruncated && copy.reservedFrom < first && isResponding(follower)) copy.overruns++;
    const stallMs = Math.max(options.keepLogMs, STALL_TIMEOUTS_MIN * options.electionTimeoutMs);
    copy.reservedFrom = isTruncated || nowMs - copy.progressMs >= stallMs ? Number.POSITIVE_INFINITY : from;
  }

  #followReplay(copy: Copy, lag: number): void {
    const { clock, options } = this.#host;
    const reservation = options.storage.reservation?.(this.#groupId);
    if (reservation !== undefined && 2 * reservation.usedBytes > reservation.bytesMax) copy.needsPacing = true;
    const nowMs = clock.nowMs();
    if (copy.trend !== undefined && nowMs - copy.trend.sinceMs < TREND_MS) return;
    if (copy.trend !== undefined && lag >= copy.trend.lag) copy.needsPacing = true;
    copy.trend = { lag, sinceMs: nowMs };
  }

  has(replicaId: number): boolean {
    return this.#copies?.has(replicaId) ?? false;
  }

  /** @param follower one that {@link ReplicaCopies.has} @param snapshotBytes the estimated size of a snapshot */
  describe({ id, state }: FollowerProgress, node: NodeId, snapshotBytes: number): ReplicaCopy {
    const copy = this.#copies!.get(id)!;
    const { overruns, offset, recentBytes, recentMs, reservedFrom } = copy;
    const groupId = this.#groupId;
    const isReceiving = state !== 'replicate' && recentBytes > 0 && this.#isAdvancing(copy);
    const remainingBytes = state === 'replicate' ? 0 : Math.max(0, snapshotBytes - offset);
    return {
      groupId,
      node,
      overruns,
      remainingBytes,
      remainingMs: isReceiving ? (remainingBytes * recentMs) / recentBytes : undefined,
      reservation: Number.isFinite(reservedFrom) ? this.#host.options.storage.reservation?.(groupId) : undefined,
    };
  }
}
