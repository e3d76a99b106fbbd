import type { NodeId } from '../member.js';
import { suspicionTimeoutMs } from './formulas.js';

/** The suspicion of one member. Its timeout shrinks with each independent confirmation, as in Lifeguard. */
export class Suspicion {
  /** Start of the timeout. Later than `sinceMs` after a restart. */
  #countsFromMs: number;
  readonly sinceMs: number;
  /** The first accuser, then the members that confirmed. */
  readonly accusers: NodeId[];
  /** Earliest time of the next recheck. */
  nextCheckMs: number;
  readonly #wanted: number;
  readonly #minMs: number;
  readonly #maxMs: number;

  constructor(nowMs: number, accuser: NodeId, wanted: number, minMs: number, maxMs: number) {
    this.sinceMs = nowMs;
    this.#countsFromMs = nowMs;
    // Most refutations arrive before this.
    this.nextCheckMs = nowMs + minMs / 4;
    this.accusers = [accuser];
    this.#wanted = wanted;
    this.#minMs = minMs;
    this.#maxMs = maxMs;
  }

  /** When the member will be declared dead. */
  get deadlineMs(): number {
    const confirmations = Math.min(this.accusers.length - 1, this.#wanted);
    return this.#countsFromMs + suspicionTimeoutMs(confirmations, this.#wanted, this.#minMs, this.#maxMs);
  }

  /** Records a confirmation. Returns true if it is new and still needed, and should therefore be gossiped. */
  confirm(accuser: NodeId): boolean {
    if (this.accusers.length > this.#wanted || this.accusers.includes(accuser)) return false;
    this.accusers.push(accuser);
    return true;
  }

  /** Records that the member is being probed. */
  checked(nowMs: number): void {
    this.nextCheckMs = nowMs + this.#minMs / 2;
  }

  /** Restarts the timeout. */
  restart(nowMs: number): void {
    this.#countsFromMs = nowMs;
  }
}
