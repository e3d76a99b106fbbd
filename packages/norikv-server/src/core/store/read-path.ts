// Reads of a store: answered from applied state, at once where this node has the group's lease or freshness does not matter, else after a
// barrier. What has expired by now but not yet by its shard is settled first (docs/rules.md, 8).

import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError } from '../../domain/node-error.js';
import type { ReadConsistency, ResultSink } from '../../ports/kv.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { Storage, StoredValue } from '../../ports/storage.js';
import type { GroupClocks } from './group-clocks.js';
import type { ProposalQueue } from './proposal-queue.js';

/** What {@link ReadPath} is made of. */
export interface ReadPathDependencies {
  readonly log: ReplicatedLog;
  readonly storage: Storage;
  readonly clocks: GroupClocks;
  /** Takes the writes that move a shard's time on. */
  readonly writes: ProposalQueue;
}

/** See the top of this file. */
export class ReadPath {
  readonly #log: ReplicatedLog;
  readonly #storage: Storage;
  readonly #clocks: GroupClocks;
  readonly #writes: ProposalQueue;

  constructor({ log, storage, clocks, writes }: ReadPathDependencies) {
    this.#log = log;
    this.#storage = storage;
    this.#clocks = clocks;
    this.#writes = writes;
  }

  /** Answers `sink` from applied state, at once unless a barrier or an expiry must be waited for. */
  get(
    group: GroupId,
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
  ): void {
    if (consistency === 'stale_ok') {
      this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag);
      return;
    }
    if (consistency === 'lease') {
      let stored: StoredValue | undefined;
      try {
        const found = this.#log.leaseRead(group, () => {
          stored = this.#storage.get(group, key);
        });
        if (found !== undefined) {
          this.#respond(stored, group, key, consistency, deadlineMs, sink, tag);
          return;
        }
      } catch (error) {
        sink.failed(tag, asNodeError(error));
        return;
      }
    }
    this.barrier(group).then(
      () => this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag),
      (error) => sink.failed(tag, asNodeError(error)),
    );
  }

  #readAndRespond(
    group: GroupId,
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
  ): void {
    let stored: StoredValue | undefined;
    try {
      stored = this.#storage.get(group, key);
    } catch (error) {
      sink.failed(tag, asNodeError(error));
      return;
    }
    this.#respond(stored, group, key, consistency, deadlineMs, sink, tag);
  }

  #respond(
    stored: StoredValue | undefined,
    group: GroupId,
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
  ): void {
    if (stored === undefined) sink.absent(tag);
    else if (!this.#isExpired(group, stored)) sink.value(tag, stored.value, stored.term, stored.index);
    else if (consistency === 'stale_ok') sink.absent(tag);
    else {
      this.#commitExpiry(
        group,
        stored.expiresAtMs,
        deadlineMs,
        () => this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag),
        () => sink.absent(tag),
        (error) => sink.failed(tag, asNodeError(error)),
      );
    }
  }

  /**
   * Commits an expiry that {@link GroupClocks.hasReached} has confirmed.
   * @returns false: the log is full and the group has no other replica, so keys count as expired without the commit
   * @throws NodeError
   */
  commitExpiry(group: GroupId, expiresAtMs: number, deadlineMs: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#commitExpiry(
        group,
        expiresAtMs,
        deadlineMs,
        () => resolve(true),
        () => resolve(false),
        reject,
      );
    });
  }

  #isExpired(group: GroupId, { expiresAtMs }: StoredValue): boolean {
    return expiresAtMs !== 0 && this.#clocks.hasReached(group, expiresAtMs);
  }

  /**
   * A value has expired by now, but not yet by its shard: moves the shard's time on, then looks `again`,
   * since a write that was under way may have replaced it while it lived. If the log has no space for that, a node that leads
   * the shard alone calls the value `absent` all the same: no later entry of the shard gets a time before the expiry. Where others
   * could lead it the read fails, since their clocks may be behind, and the value would come back.
   */
  #commitExpiry(
    group: GroupId,
    expiresAtMs: number,
    deadlineMs: number,
    again: () => void,
    absent: () => void,
    failed: (error: unknown) => void,
  ): void {
    this.#writes.commitTime(group, expiresAtMs, deadlineMs, (error) => {
      if (error === undefined) again();
      else if (error.code === 'RESOURCE_EXHAUSTED' && this.#log.isSoleVoter(group)) absent();
      else failed(error);
    });
  }

  /** What it returns tells whether a group may be read without asking anyone, by a read that began before this call. */
  leases(): (group: GroupId) => boolean {
    return this.#log.leases();
  }

  /** Whether applied state holds all that was acknowledged `maxStalenessMs` ago. */
  isFresh(group: GroupId, maxStalenessMs: number): boolean {
    return this.#log.stalenessMs(group) <= maxStalenessMs;
  }

  /** Resolves when applied state holds all that was acknowledged before the call. @throws NodeError */
  async barrier(group: GroupId): Promise<void> {
    const settled = this.#log.awaitLeader(group);
    if (settled !== undefined) await settled;
    if (this.#log.leaderTerm(group) === undefined) throw this.#log.notLeader(group);
    await this.#log.readBarrier(group);
  }
}
