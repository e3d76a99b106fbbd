import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { MultiRaft } from 'nori-raft';
import type { GroupId } from '../../domain/cluster/groups.js';
import { limitsOf, type MemoryLimited } from '../../domain/memory-limits.js';
import type { Logger } from '../../ports/logger.js';
import type { PeerLag } from '../../ports/replicated-log.js';
import { CommitTimes } from './commit-times.js';
import { InFlightBudget } from './in-flight-budget.js';
import { SnapshotRateController } from './snapshot-rate-controller.js';
import { type PeerProgress, WritePacer } from './write-pacer.js';

const PACING_FLOOR_PERCENT = 25;

export interface WriteFlowControlDependencies extends MemoryLimited {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** Share of the earlier write rate that pacing always admits. Default: 25. */
  readonly pacingFloorPercent?: number | undefined;
}

/** A proposal in flight. */
export interface Flight {
  readonly group: GroupId;
  /** Those of its entry, and those that applying it is expected to load. */
  readonly bytes: number;
}

/**
 * Decides how much a leader may propose now.
 *
 * Raft commits as fast as the quickest majority stores entries. Passing every write straight to it would let entries
 * pile up in memory, and would leave a slow third replica ever further behind. For example, a follower returns from a
 * restart under full load, and can only just keep up with new writes. So two limits apply to each group:
 *
 *  - {@link InFlightBudget} limits the bytes that are proposed but not applied. {@link CommitTimes} lowers that limit
 *    for a group whose entries only queue.
 *  - {@link WritePacer} limits the rate while a follower catches up, or while the log would outgrow the disk during a
 *    snapshot ({@link SnapshotRateController}).
 *
 * This class refuses nothing. A write without allowance stays in the store's queue until `onCapacity` is called.
 */
export class WriteFlowControl {
  /** Called about twice a second while the other leaders should limit their writes to this node's groups. */
  onWriteLimit: (bytesPerSecond: number) => void = () => {};
  readonly #deps: WriteFlowControlDependencies;
  readonly #onCapacity: () => void;
  readonly #budget: InFlightBudget;
  readonly #commitTimes: CommitTimes;
  readonly #pacer: WritePacer;
  readonly #snapshotRate: SnapshotRateController;
  #inFlight = 0;
  /** The store has writes that wait for the in-flight budget or for the pacer. */
  #hasHeldWrites = false;

  /** @param onCapacity called when held writes may be able to proceed, and when nothing is in flight any more */
  constructor(deps: WriteFlowControlDependencies, onCapacity: () => void) {
    const { clock, meter, logger, pacingFloorPercent: floorPercent = PACING_FLOOR_PERCENT } = deps;
    this.#deps = deps;
    this.#onCapacity = onCapacity;
    this.#budget = new InFlightBudget(limitsOf(deps));
    this.#commitTimes = new CommitTimes(clock);
    this.#pacer = new WritePacer({ clock, meter, logger, floorPercent, onCredit: () => this.#wakeHeldWrites() });
    this.#snapshotRate = new SnapshotRateController(floorPercent / 100);
  }

  /** Whether no group may propose. */
  get isExhausted(): boolean {
    return this.#budget.isExhausted;
  }

  get isBusy(): boolean {
    return this.#inFlight > 0;
  }

  /** The node for whose snapshot writes are paced. */
  get pacedFor(): string | undefined {
    return this.#snapshotRate.pacedFor;
  }

  /** Bytes that a group may propose now, after `packedBytes` of other groups. */
  allowance(group: GroupId, packedBytes: number): number {
    const inFlight = this.#budget.allowance(group, packedBytes, this.#commitTimes.poolPartOf(group));
    const bytes = Math.min(inFlight, this.#pacer.allowance(group, packedBytes));
    if (bytes > 0) return bytes;
    this.#hasHeldWrites = true;
    return 0;
  }

  commitMs(group: GroupId): number {
    return this.#commitTimes.of(group);
  }

  pacedRate(group: GroupId): number {
    return this.#pacer.rateOf(group);
  }

  pacingOf(nodeId: string): Omit<PeerLag, 'nodeId' | 'bytes'> {
    return this.#pacer.stateOf(nodeId);
  }

  /** Call before the first entry of a batch is proposed, because that one may fail at once. */
  beforeBatch(entries: number): void {
    this.#inFlight += entries;
  }

  /**
   * @param replicatedBytes what the followers will receive
   * @returns the epoch to pass to {@link WriteFlowControl.onDone}
   */
  onProposed(flight: Flight, replicatedBytes: number): number {
    this.#pacer.spend(flight.group, replicatedBytes);
    this.#commitTimes.onProposed(flight.group, flight);
    return this.#budget.acquire(flight.group, flight.bytes);
  }

  afterBatch(): void {
    if (this.#budget.isExhausted) this.#hasHeldWrites = true;
  }

  onDone(flight: Flight, epoch: number, isApplied: boolean): void {
    this.#commitTimes.onDone(flight.group, flight, isApplied);
    this.#budget.release(flight.group, flight.bytes, epoch);
    if (--this.#inFlight === 0) this.#onCapacity();
    else this.#wakeHeldWrites();
  }

  /** This node no longer leads the group. */
  onSteppedDown(group: GroupId): void {
    this.#budget.releaseGroup(group);
    this.#wakeHeldWrites();
  }

  #wakeHeldWrites(): void {
    if (!this.#hasHeldWrites || this.#budget.isExhausted) return;
    this.#hasHeldWrites = false;
    this.#onCapacity();
  }

  /** See {@link WritePacer.requestLimit}. */
  limitWrites(nodeId: string, bytesPerSecond: number): void {
    this.#pacer.requestLimit(nodeId, bytesPerSecond);
  }

  /** See {@link WritePacer.exempt}. */
  exempt(nodeIds: readonly string[]): void {
    this.#pacer.exempt(nodeIds);
  }

  /** Must be called about twice a second. @param groups those that this node leads */
  sample(multi: Pick<MultiRaft, 'replicaCopies' | 'peerLag'>, groups: readonly number[]): void {
    const { nodeId, clock } = this.#deps;
    this.#snapshotRate.update(multi.replicaCopies(), clock.monotonic());
    const { limit } = this.#snapshotRate;
    if (Number.isFinite(limit)) {
      this.limitWrites(nodeId, limit);
      this.onWriteLimit(limit);
    }
    // This node's own bucket has no debt, and only enforces that limit.
    this.#pacer.sample(
      new Map<string, PeerProgress>(multi.peerLag()).set(nodeId, { debtBytes: 0, acknowledgedBytes: 0, groups }),
    );
  }

  close(): void {
    this.#pacer.close();
  }
}
