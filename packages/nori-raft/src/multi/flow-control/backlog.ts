import { mustAscend } from 'nori-observe/invariants';
import type { LogQueue } from '../log/log-queue.js';

/** Backpressure for a node: bytes waiting to be proposed, stored or applied, over all groups. */
export class Backlog {
  readonly #limits: { readonly proposalBytesMax: number; readonly unappliedBytesMax: number };
  readonly #log: LogQueue;
  proposalBytes = 0;
  /** Committed and not applied. */
  unappliedBytes = 0;

  constructor(limits: { readonly proposalBytesMax: number; readonly unappliedBytesMax: number }, log: LogQueue) {
    this.#limits = limits;
    this.#log = log;
  }

  /** Whether appends from leaders must be dropped. On a full disk, they would take whatever space is freed. */
  get isFull(): boolean {
    return this.#log.isWaitingForSpace || this.unappliedBytes + this.#log.bytes > this.#limits.unappliedBytesMax;
  }

  /** Whether leaders should pause. The appends already in flight will fill the remaining space. */
  get isFilling(): boolean {
    return 2 * (this.unappliedBytes + this.#log.bytes) > this.#limits.unappliedBytesMax;
  }

  /**
   * Reserves space for a proposal.
   * @returns false if a limit is exceeded
   */
  takeProposal(bytes: number): boolean {
    const { proposalBytesMax, unappliedBytesMax } = this.#limits;
    if (this.unappliedBytes > unappliedBytesMax) return false;
    if (this.proposalBytes > 0 && this.proposalBytes + bytes > proposalBytesMax) return false;
    this.proposalBytes += bytes;
    return true;
  }

  releaseProposals(bytes: number): void {
    this.proposalBytes -= bytes;
    globalThis.NORI_CHECKS && mustAscend('0 <= bytes of proposals', 0, this.proposalBytes);
  }
}
