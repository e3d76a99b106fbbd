import { RaftError } from '../../errors.js';
import type { ResolvedMultiOptions } from '../multi-options.js';

/** Delay before retrying a write that found no space. */
const NO_SPACE_RETRY_MS = 500;

/**
 * Tracks whether the node's disk accepts writes. While it is full or stalled, the node rejects proposals and sends
 * nothing that would keep or make it a leader.
 */
export class DiskState {
  readonly #options: ResolvedMultiOptions;
  readonly #isWriting: () => boolean;
  readonly #filled: () => void;
  /** The times of the latest ticks, oldest first: as many as fit into an election timeout. */
  readonly #ticksMs: number[];
  #noSpace: RaftError | undefined;
  /** Set while the disk is stalled. */
  #stalled: RaftError | undefined;

  /**
   * @param isWriting whether a write is in flight or awaits a retry
   * @param filled called when the disk becomes full
   */
  constructor(options: ResolvedMultiOptions, isWriting: () => boolean, filled: () => void) {
    this.#options = options;
    this.#isWriting = isWriting;
    this.#filled = filled;
    const length = Math.floor(options.electionTimeoutMs / options.tickMs);
    this.#ticksMs = Array.from({ length }, () => Number.NEGATIVE_INFINITY);
  }

  get isFull(): boolean {
    return this.#noSpace !== undefined;
  }

  get isStalled(): boolean {
    return this.#stalled !== undefined;
  }

  /** Whether heartbeats and votes may be sent. */
  get isAlive(): boolean {
    return this.#stalled === undefined && this.#noSpace === undefined;
  }

  /** The error with which this node rejects proposals, if any. */
  get refusal(): RaftError | undefined {
    // The storage may have restored its reserve since the last tick.
    if (this.#noSpace !== undefined) this.#pollSpace();
    return this.#noSpace ?? this.#stalled;
  }

  /** Called on each tick. */
  poll(): void {
    // Detected on ticks: otherwise incoming entries would keep a leader in office that cannot write.
    const isStalled = this.#options.storage.stalledMs() >= Math.max(this.#options.electionTimeoutMs, this.#countTick());
    this.#pollSpace();
    this.#stalled = isStalled ? (this.#stalled ?? diskStalled()) : undefined;
  }

  /**
   * Returns how long the latest election timeout's worth of ticks took. A stalled write must have outlasted them all,
   * because a blocked event loop cannot see a write complete, and skips its ticks.
   */
  #countTick(): number {
    const nowMs = this.#options.clock.monotonic();
    this.#ticksMs.shift();
    this.#ticksMs.push(nowMs);
    return nowMs - this.#ticksMs[0]!;
  }

  /** A pending write is the better test for free space, so the storage is consulted only when there is none. */
  #pollSpace(): void {
    if (!this.#isWriting()) this.written();
  }

  /** A write is durable. */
  written(): void {
    this.#setNoSpace(this.#options.storage.refusal);
  }

  /** Records that a write found no space. Resolves when it should be retried. */
  async waitForSpace(error: RaftError): Promise<void> {
    this.#setNoSpace(error);
    await this.pause();
  }

  #setNoSpace(error: RaftError | undefined): void {
    const isNew = error !== undefined && this.#noSpace === undefined;
    this.#noSpace = error;
    if (isNew) this.#filled();
  }

  pause(): Promise<void> {
    return new Promise((resolve) => this.#options.clock.setTimer(NO_SPACE_RETRY_MS, resolve, { unref: true }));
  }
}

function diskStalled(): RaftError {
  return new RaftError(
    'RAFT_BUSY',
    'The disk of this node is stalled: a write has been in flight for an election timeout. ' +
      'The request was not applied. Retry shortly at the next leader.',
  );
}
