// Whether the disk of this node takes writes. While it is full, or stands still, no proposals are taken and others lead.
import { RaftError } from '../../errors.js';
import type { ResolvedMultiOptions } from '../multi-options.js';

/** Milliseconds before a write that found no space is tried again. */
const NO_SPACE_RETRY_MS = 500;

export class DiskState {
  readonly #options: ResolvedMultiOptions;
  readonly #isWriting: () => boolean;
  readonly #filled: () => void;
  #noSpace: RaftError | undefined;
  /** Set while the disk stands still. */
  #stalled: RaftError | undefined;

  /**
   * @param isWriting a write is under way, or is to be tried again
   * @param filled called when the disk has become full
   */
  constructor(options: ResolvedMultiOptions, isWriting: () => boolean, filled: () => void) {
    this.#options = options;
    this.#isWriting = isWriting;
    this.#filled = filled;
  }

  get isFull(): boolean {
    return this.#noSpace !== undefined;
  }

  /** Whether heartbeats and votes may be sent. */
  get isAlive(): boolean {
    return this.#stalled === undefined && this.#noSpace === undefined;
  }

  /** Why no proposals are taken on this node, or undefined. */
  get refusal(): RaftError | undefined {
    // What the storage put aside may be there again since the last tick.
    if (this.#noSpace !== undefined) this.#pollSpace();
    return this.#noSpace ?? this.#stalled;
  }

  /** Once a tick. */
  poll(): void {
    // Entries that go on coming would keep a leader in office that cannot write.
    const isStalled = this.#options.storage.stalledMs() >= this.#options.electionTimeoutMs;
    this.#pollSpace();
    this.#stalled = isStalled ? (this.#stalled ?? diskStalled()) : undefined;
  }

  /** While a write is tried again, it knows better. */
  #pollSpace(): void {
    if (!this.#isWriting()) this.written();
  }

  /** A write is durable. */
  written(): void {
    this.#setNoSpace(this.#options.storage.refusal);
  }

  /** A write has found no space. Resolves when it is to be tried again. */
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
    'The disk of this node has not ended a write for an election timeout: nothing is taken until it does. Try again in a ' +
      'moment, at the next leader.',
  );
}
