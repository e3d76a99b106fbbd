import type { GroupId } from '../../domain/cluster/groups.js';
import type { ExpiringTable, HasReached, Storage } from '../../ports/storage.js';

/** Share of a table that must have expired, as for a compaction. The time advances again with each further share. */
const EXPIRED_SHARE = 1 / 4;
/** Less expired data than this is not worth reclaiming. */
const RECLAIM_BYTES_MIN = 256 * 1024;
/** A flush adds a table to level 0, which costs more in a large store. It must free this share of the store. */
const FLUSH_STORE_SHARE = 1 / 256;
const FLUSH_BYTES_MAX = 16 * 1024 * 1024;
/** Rounds that a flush is delayed: other leaders commit their times meanwhile, so one flush covers all groups. */
const IDLE_FLUSH_ROUNDS = 3;
/** A memtable that receives writes may fill up and be flushed anyway. */
const BUSY_FLUSH_ROUNDS = 12;

/** What the reclaimer needs of the groups of a store. */
export interface ReclaimedGroups {
  readonly hasReached: HasReached;
  isActive(group: GroupId): boolean;
  leads(group: GroupId): boolean;
  appliedTimeMs(group: GroupId): number;
  durableTimeMs(group: GroupId): number;
  advanceTime(group: GroupId, timeMs: number, settled: () => void): void;
}

/** By `timeMs`, about `bytes` of a table have expired. */
interface Milestone {
  readonly timeMs: number;
  readonly bytes: number;
}

/** Ascending; none if too little of the table ever expires. */
const milestonesOf = ({ fileBytes, expiriesMs, bytesPerExpiry }: ExpiringTable): Milestone[] => {
  const step = Math.ceil((EXPIRED_SHARE * fileBytes) / bytesPerExpiry);
  const milestones: Milestone[] = [];
  for (let count = step; count <= expiriesMs.length; count++) {
    if (count % step !== 0 && count < expiriesMs.length) continue;
    milestones.push({ timeMs: expiriesMs[count - 1]!, bytes: count * bytesPerExpiry });
  }
  return milestones;
};

const expiredBytesAt = (milestones: readonly Milestone[], timeMs: number): number =>
  milestones.findLast((milestone) => milestone.timeMs <= timeMs)?.bytes ?? 0;

/**
 * Lets compaction reclaim expired keys on a node that receives no writes.
 *
 * Compaction drops a key only when its group's *durable* time has passed the expiry (docs/rules.md, 8). Writes advance
 * a group's time and flushes make it durable, so an idle node would do neither. When enough of a table has expired:
 *
 *  1. The leaders of the table's groups commit a time entry.
 *  2. Every replica flushes once it has applied these entries, which starts the compaction.
 *
 * In a group with expiry events, the horizon takes the place of the time, and a sweep follows the time entry.
 *
 * Expired keys in the memtable are flushed first. That also releases their part of the log. Each node decides from its
 * own tables, and one without enough expired data writes nothing. Expired keys that scans keep skipping take the same
 * two steps, however little space they hold.
 */
export class ExpiryReclaimer {
  readonly #storage: Storage;
  readonly #groups: ReclaimedGroups;
  /** Groups with a time entry in flight. */
  readonly #committing = new Set<GroupId>();
  /** Rounds in a row in which a flush was worthwhile. */
  #flushRounds = 0;
  /** By group: the time that has to become durable for the sake of scans. */
  readonly #skippedToMs = new Map<GroupId, number>();
  /** Rounds since a group has applied that time. */
  #skippedRounds = 0;
  #lastMemtableBytes = 0;
  #isRunning = false;
  #isStopped = false;

  constructor(storage: Storage, groups: ReclaimedGroups) {
    this.#storage = storage;
    this.#groups = groups;
  }

  /** Runs one round, unless the previous one is still running. To be called every few seconds. */
  run(): void {
    if (this.#isRunning || this.#isStopped) return;
    this.#isRunning = true;
    const done = (): void => {
      this.#isRunning = false;
    };
    // The storage reports its own failures, and the next round retries.
    this.#round().then(done, done);
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #round(): Promise<void> {
    const sampled = await this.#storage.expiringTables(this.#groups.hasReached);
    if (this.#isStopped) return;
    const targetsMs = new Map<GroupId, number>();
    let expiredBytes = 0;
    let undurableBytes = 0;
    for (const table of sampled) {
      const { expired, undurable } = this.#examine(table, targetsMs);
      expiredBytes += expired;
      undurableBytes += undurable;
    }
    if (expiredBytes >= RECLAIM_BYTES_MIN) for (const [group, timeMs] of targetsMs) this.#advanceTime(group, timeMs);
    const isDueForScans = this.#serveScans();
    if (this.#isFlushDue(undurableBytes) || isDueForScans) await this.#storage.flush();
  }

  /** Advances the times of the groups whose expired keys slow scans. True if a flush should make them durable now. */
  #serveScans(): boolean {
    const groups = this.#groups;
    const wanted = this.#skippedToMs;
    // A time that is still wanted stays, or keys that keep expiring would postpone the flush forever.
    for (const [group, timeMs] of this.#storage.takeSkippedExpiries())
      if (!wanted.has(group)) wanted.set(group, timeMs);
    const applied: GroupId[] = [];
    for (const [group, timeMs] of wanted) {
      if (!groups.isActive(group) || groups.durableTimeMs(group) >= timeMs) wanted.delete(group);
      else if (groups.appliedTimeMs(group) >= timeMs) applied.push(group);
      else if (groups.leads(group) && groups.hasReached(group, timeMs)) this.#advanceTime(group, timeMs);
    }
    this.#skippedRounds = applied.length > 0 ? this.#skippedRounds + 1 : 0;
    const hasWaited = applied.length === wanted.size || this.#skippedRounds >= IDLE_FLUSH_ROUNDS;
    if (applied.length === 0 || !hasWaited || this.#storage.stats().memtables > 1) return false;
    for (const group of applied) wanted.delete(group);
    return true;
  }

  /**
   * @param targetsMs receives the times to which groups that this node leads should advance
   * @returns the table's bytes that have expired by now, and those that a flush would make reclaimable
   */
  #examine(table: ExpiringTable, targetsMs: Map<GroupId, number>): { expired: number; undurable: number } {
    const groups = this.#groups;
    const milestones = milestonesOf(table);
    let expired = 0;
    let undurable = 0;
    for (let group = table.firstGroup; milestones.length > 0 && group <= table.lastGroup; group++) {
      if (!groups.isActive(group)) continue;
      const appliedMs = groups.appliedTimeMs(group);
      // The expired keys may all belong to one group.
      const gain = expiredBytesAt(milestones, appliedMs) - expiredBytesAt(milestones, groups.durableTimeMs(group));
      undurable = Math.max(undurable, gain);
      const reached = milestones.findLast(({ timeMs }) => groups.hasReached(group, timeMs));
      if (reached === undefined) continue;
      expired = Math.max(expired, reached.bytes);
      if (reached.timeMs > Math.max(appliedMs, targetsMs.get(group) ?? 0) && groups.leads(group)) {
        targetsMs.set(group, reached.timeMs);
      }
    }
    return { expired, undurable };
  }

  #advanceTime(group: GroupId, timeMs: number): void {
    if (this.#committing.has(group)) return;
    this.#committing.add(group);
    this.#groups.advanceTime(group, timeMs, () => this.#committing.delete(group));
  }

  #isFlushDue(undurableBytes: number): boolean {
    const expiredInMemory = this.#storage.expiredMemtableBytes(this.#groups.hasReached);
    if (undurableBytes + expiredInMemory < RECLAIM_BYTES_MIN) {
      this.#flushRounds = 0;
      return false;
    }
    const { memtableBytes, memtables, tableBytes } = this.#storage.stats();
    const isIdle = memtableBytes === this.#lastMemtableBytes;
    this.#lastMemtableBytes = memtableBytes;
    const freedBytes = undurableBytes + Math.min(expiredInMemory, memtableBytes);
    const storeShareBytes = Math.min(FLUSH_BYTES_MAX, FLUSH_STORE_SHARE * tableBytes);
    const isWorthwhile = freedBytes >= Math.max(RECLAIM_BYTES_MIN, EXPIRED_SHARE * memtableBytes, storeShareBytes);
    // A flush that is already running makes the times durable, too.
    this.#flushRounds = isWorthwhile && memtables === 1 ? this.#flushRounds + 1 : 0;
    if (this.#flushRounds < (isIdle ? IDLE_FLUSH_ROUNDS : BUSY_FLUSH_ROUNDS)) return false;
    this.#flushRounds = 0;
    return true;
  }
}
