// Bounds what this node has proposed and not yet applied, without letting one group block another.
//
// Groups draw on a shared pool. When the pool is used up, each group may still have an even share of it in flight, so
// groups that have lost their quorum hold back only their own writes. A step-down releases their bytes.

import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import type { MemoryLimits } from '../../domain/memory-limits.js';

export class InFlightBudget {
  readonly #limits: MemoryLimits;
  readonly #bytesOf = new Float64Array(GROUP_COUNT_MAX);
  readonly #entriesOf = new Uint32Array(GROUP_COUNT_MAX);
  /** Counts the step-downs of each group. */
  readonly #epochs = new Uint32Array(GROUP_COUNT_MAX);
  #bytes = 0;
  /** Groups with bytes in flight. */
  #groups = 0;

  constructor(limits: MemoryLimits) {
    this.#limits = limits;
  }

  get isExhausted(): boolean {
    return this.#bytes >= this.#limits.proposedBytes;
  }

  /** Bytes that a group may propose now, after `packedBytes` of other groups. Not positive: none. */
  allowance(group: GroupId, packedBytes: number, poolPart = 1): number {
    if (this.#entriesOf[group]! >= this.#limits.proposedEntries) return 0;
    const poolBytes = this.#limits.proposalPoolBytes;
    const own = this.#bytesOf[group]!;
    const share = poolBytes / (own > 0 ? this.#groups : this.#groups + 1);
    return Math.min(Math.max(poolBytes - this.#bytes - packedBytes, share - own), poolPart * poolBytes - own);
  }

  /** @returns the epoch to pass to {@link InFlightBudget.release} */
  acquire(group: GroupId, bytes: number): number {
    this.#change(group, bytes);
    this.#entriesOf[group]!++;
    return this.#epochs[group]!;
  }

  release(group: GroupId, bytes: number, epoch: number): void {
    if (epoch !== this.#epochs[group]) return;
    this.#change(group, -bytes);
    this.#entriesOf[group]!--;
  }

  /** This node no longer leads the group. Its proposals wait for their outcome outside the budget. */
  releaseGroup(group: GroupId): void {
    this.#epochs[group]!++;
    this.#entriesOf[group] = 0;
    this.#change(group, -this.#bytesOf[group]!);
  }

  #change(group: GroupId, bytes: number): void {
    const before = this.#bytesOf[group]!;
    this.#bytesOf[group] = before + bytes;
    this.#bytes += bytes;
    this.#groups += Math.sign(before + bytes) - Math.sign(before);
  }
}
