import { mustAscend } from 'nori-observe/invariants';
import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import type { MemoryLimits } from '../../domain/memory-limits.js';
import type { PendingWrites } from './entry-packer.js';
import { isInternal, type Proposal, proposalBytes } from './proposal.js';

/**
 * One queue of waiting writes per group, under one limit for all groups.
 *
 * When the limit is reached, the longest queue loses its newest writes. Groups that cannot commit therefore never take
 * the space of those that can, however many of them there are.
 */
export class GroupQueues {
  readonly #limits: MemoryLimits;
  readonly #bytesOf = new Float64Array(GROUP_COUNT_MAX);
  #byGroup: PendingWrites = new Map();
  #requests = 0;
  #bytes = 0;

  constructor(limits: MemoryLimits) {
    this.#limits = limits;
  }

  /** A caller that takes requests out of this map reports them to {@link GroupQueues.removed}. */
  get byGroup(): PendingWrites {
    return this.#byGroup;
  }

  get requests(): number {
    return this.#requests;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    return this.#bytes > this.#limits.queuedWriteBytes || this.hasTooManyRequests;
  }

  get hasTooManyRequests(): boolean {
    return this.#requests > this.#limits.queuedWrites;
  }

  /** Internal proposals go first: reads wait for them, and they are not held back with the writes of their group. */
  add(group: GroupId, request: Proposal): void {
    const queue = this.#byGroup.get(group);
    if (queue === undefined) this.#byGroup.set(group, [request]);
    else if (isInternal(request)) queue.unshift(request);
    else queue.push(request);
    const bytes = proposalBytes(request);
    this.#requests++;
    this.#bytes += bytes;
    this.#bytesOf[group]! += bytes;
  }

  /**
   * Makes room for a write to `group` at the expense of longer queues. The queues stay full if there is no longer one.
   * @returns the evicted requests, which the caller must fail
   */
  evictFor(group: GroupId): Proposal[] {
    const evicted: Proposal[] = [];
    while (this.isFull) {
      const longest = this.#longerThan(group);
      if (longest === undefined) break;
      const queue = this.#byGroup.get(longest)!;
      const request = queue.pop()!;
      if (queue.length === 0) this.#byGroup.delete(longest);
      this.removed(longest, 1, proposalBytes(request));
      evicted.push(request);
    }
    return evicted;
  }

  /** The longest queue, measured by the bound that is exceeded, unless `group` already has an even share. */
  #longerThan(group: GroupId): GroupId | undefined {
    const isByBytes = this.#bytes > this.#limits.queuedWriteBytes;
    const lengthOf = (each: GroupId): number =>
      isByBytes ? this.#bytesOf[each]! : (this.#byGroup.get(each)?.length ?? 0);
    if (lengthOf(group) * this.#byGroup.size >= (isByBytes ? this.#bytes : this.#requests)) return undefined;
    let longest = group;
    for (const other of this.#byGroup.keys()) if (lengthOf(other) > lengthOf(longest)) longest = other;
    return longest;
  }

  removed(group: GroupId, requests: number, bytes: number): void {
    this.#requests -= requests;
    this.#bytes -= bytes;
    this.#bytesOf[group]! -= bytes;
    globalThis.NORI_CHECKS && mustAscend('0 <= queued bytes of a group <= all', 0, this.#bytesOf[group]!, this.#bytes);
  }

  /** Gives a group's queue a new order. It must have all its requests except `removed`. */
  replace(group: GroupId, queue: Proposal[], removed: Iterable<Proposal>): void {
    for (const request of removed) this.removed(group, 1, proposalBytes(request));
    if (queue.length === 0) this.#byGroup.delete(group);
    else this.#byGroup.set(group, queue);
  }

  /** Moves a group's resolves to a map of their own. They count until they are reported to `removed`. */
  detachResolves(group: GroupId): PendingWrites {
    const resolves: Proposal[] = [];
    const others: Proposal[] = [];
    for (const request of this.#byGroup.get(group) ?? [])
      (request.kind === 'resolve' ? resolves : others).push(request);
    this.replace(group, others, []);
    return new Map([[group, resolves]]);
  }

  /** Removes the queue of a group. */
  take(group: GroupId): Proposal[] {
    const queue = this.#byGroup.get(group) ?? [];
    this.#byGroup.delete(group);
    this.removed(group, queue.length, this.#bytesOf[group]!);
    return queue;
  }

  /** Removes the requests that match. */
  takeWhere(matches: (request: Proposal) => boolean): Proposal[] {
    const taken: Proposal[] = [];
    for (const [group, queue] of this.#byGroup) {
      const kept: Proposal[] = [];
      for (const request of queue) {
        if (matches(request)) {
          taken.push(request);
          this.removed(group, 1, proposalBytes(request));
        } else kept.push(request);
      }
      if (kept.length === 0) this.#byGroup.delete(group);
      else this.#byGroup.set(group, kept);
    }
    return taken;
  }

  /** V8 keeps the outgrown tables of a long-lived Map, and their contents, until a full collection. */
  renewIfEmpty(): void {
    if (this.#requests === 0) this.#byGroup = new Map();
  }
}
