import type { Clock } from 'nori-io';
import { type ConfChange, RaftError, type RaftGroup } from 'nori-raft';
import { sleepUnref } from '../../core/time/waiting.js';
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import { NodeError } from '../../domain/node-error.js';
import { ELECTION_MS, ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { GroupControl } from '../../ports/group-control.js';

/** Entries that a voter may lack and still count as caught up. */
const LAG_MAX = 64;
/**
 * A learner may lag by this time. A count would not do: on a long link, a busy group always has many entries in flight.
 * On a slow one, a few large entries take so long that the next leader may no longer have them.
 */
const ROUND_MS = ELECTION_TIMEOUT_MS;
const POLL_MS = 20;

/** {@link GroupControl} for a group of nori-raft. */
export class RaftGroupControl implements GroupControl {
  readonly group: RaftGroup;
  /** Replicas that were offered the leadership in the current round. */
  readonly #triedTargets = new Set<number>();
  readonly #isDamaged: () => boolean;
  readonly #clock: Clock;
  /** The end of the log at a recent time. */
  #round = { lastIndex: 0, startMs: Number.NEGATIVE_INFINITY };

  constructor(group: RaftGroup, clock: Clock, isDamaged: () => boolean) {
    this.group = group;
    this.#clock = clock;
    this.#isDamaged = isDamaged;
  }

  get isDamaged(): boolean {
    return this.#isDamaged();
  }

  get leads(): boolean {
    return this.group.role === 'leader';
  }

  get leaderNode(): string | undefined {
    return this.group.leaderNode;
  }

  get config(): GroupConfig {
    return this.group.config;
  }

  isCaughtUp(replicaId: number): boolean {
    const { progress, lastIndex } = this.group.status();
    const replica = progress.find(({ id }) => id === replicaId);
    // In any other state the replica may have no data at all, which a short log would make look like a small lag.
    if (replica?.state !== 'replicate' || !replica.recentActive) return false;
    if (!replica.learner) return replica.match + LAG_MAX >= lastIndex;
    const nowMs = this.#clock.monotonic();
    if (nowMs - this.#round.startMs > ROUND_MS) this.#round = { lastIndex, startMs: nowMs };
    return replica.match >= this.#round.lastIndex;
  }

  add(replicaIds: readonly number[], as: 'learner' | 'voter'): Promise<void> {
    const type = as === 'learner' ? 'add-learner' : 'add-voter';
    return this.#change(...replicaIds.map((id) => ({ type, id }) as const));
  }

  replace(replicaId: number, by: number): Promise<void> {
    return this.#change({ type: 'add-voter', id: by }, { type: 'remove', id: replicaId });
  }

  remove(...replicaIds: readonly number[]): Promise<void> {
    return this.#change(...replicaIds.map((id) => ({ type: 'remove', id }) as const));
  }

  async confirmVoters(awaited: readonly number[]): Promise<number[]> {
    const { lastIndex, term } = this.group.status();
    const untilMs = this.#clock.monotonic() + ELECTION_MS;
    // This entry changes nothing, and needs no format of the state machine.
    await this.add([this.group.replicaId], 'voter');
    for (;;) {
      const status = this.group.status();
      if (!this.leads || status.term !== term) throw new NodeError('UNAVAILABLE', 'The leader has changed.');
      const stored = status.progress.flatMap(({ id, learner, match }) => (!learner && match > lastIndex ? id : []));
      if (awaited.every((id) => stored.includes(id)) || this.#clock.monotonic() >= untilMs) return stored;
      await sleepUnref(this.#clock, POLL_MS);
    }
  }

  transferLeadership(candidates: readonly number[]): boolean {
    if (!this.leads || this.group.status().transferee !== 0) return true;
    const target = candidates.find((id) => !this.#triedTargets.has(id));
    if (target === undefined) {
      this.#triedTargets.clear();
      return false;
    }
    this.#triedTargets.add(target);
    this.group.transferLeader(target);
    return true;
  }

  prefer(replicaId: number): void {
    this.group.prefer(replicaId);
  }

  async #change(...steps: ConfChange['steps']): Promise<void> {
    try {
      await this.group.changeConfig({ transition: 'auto', steps });
    } catch (cause) {
      if (!(cause instanceof RaftError)) throw cause;
      const message = `Cannot change the configuration of Raft group ${this.group.groupId}: ${cause.message}`;
      throw new NodeError('UNAVAILABLE', message, { cause });
    }
  }

  setPeer(replicaId: number, nodeId: string): void {
    this.group.setPeer(replicaId, nodeId);
  }
}
