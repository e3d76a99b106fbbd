// Bytes that wait on a node, of all its groups: to be proposed, to be stored, to be applied. Where too much waits, nothing more is taken.
import { mustAscend } from 'nori-observe/invariants';
import type { LogQueue } from '../log/log-queue.js';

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

  /** Too much waits to be stored or applied for more to come from leaders. */
  get isFull(): boolean {
    return this.unappliedBytes + this.#log.bytes > this.#limits.unappliedBytesMax;
  }

  /** Leaders should send no more for now: what is on its way fills the rest. */
  get isFilling(): boolean {
    return 2 * (this.unappliedBytes + this.#log.bytes) > this.#limits.unappliedBytesMax;
  }

  /** Takes room for a proposal, or says no. */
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
