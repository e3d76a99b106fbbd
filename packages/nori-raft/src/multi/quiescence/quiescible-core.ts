import type { RaftCore } from '../../core/raft-core.js';
import type { Message } from '../../types.js';
import type { NodeId } from '../ports.js';
import type { QuiescedFollower, QuiescenceTable } from './quiescence-table.js';

export interface QuiescenceHost {
  readonly quiescenceTable: QuiescenceTable;
  /** Number of the last tick. */
  readonly tick: number;
}

export interface QuiescibleGroup {
  readonly groupId: number;
  nodeOf(replicaId: number): NodeId | undefined;
  /** Schedules the group for this tick, unless it is due earlier. */
  dueAt(tick: number): void;
}

/**
 * A core that can be quiesced, and whose ticks are delivered lazily. While it is quiesced, `QuiescenceTable` exchanges
 * its heartbeats. Waking it replays what it missed.
 */
export class QuiescibleCore {
  /** The core, without waking it. If it is quiesced, its rounds, responses and times are stale; the rest is current. */
  readonly peek: RaftCore;
  readonly #host: QuiescenceHost;
  readonly #group: QuiescibleGroup;
  readonly #slot: number;
  #quiescedAs: 'leader' | 'follower' | false = false;
  /** A quiesced follower campaigns this many ticks after it last heard from its leader. */
  #electionTicks = 0;
  /** The last tick delivered to the core. */
  #syncedTick: number;

  constructor(host: QuiescenceHost, group: QuiescibleGroup, core: RaftCore) {
    this.#host = host;
    this.#group = group;
    this.peek = core;
    this.#syncedTick = host.tick;
    this.#slot = host.quiescenceTable.add(group.groupId, core.id);
  }

  get isQuiesced(): boolean {
    return this.#quiescedAs !== false;
  }

  /** The core, woken if it was quiesced. */
  get woken(): RaftCore {
    this.wake(this.#host.tick);
    return this.peek;
  }

  /** The core's lease expiry, without waking it. */
  get leaseExpiresAtMs(): number {
    return this.#quiescedAs === 'leader'
      ? this.#host.quiescenceTable.leaseExpiresAtMs(this.#slot)
      : this.peek.leaseExpiresAtMs;
  }

  /** The replica has all writes acknowledged before this time on the lease clock. -Infinity: unknown. */
  get asOfMs(): number {
    return this.#host.quiescenceTable.asOfMs(this.#slot);
  }

  setAsOf(ms: number): void {
    this.#host.quiescenceTable.setAsOf(this.#slot, ms);
  }

  /** Whether all committed entries are applied, which always holds for a quiesced leader. */
  get hasAppliedAll(): boolean {
    return this.#quiescedAs === 'leader' || this.peek.appliedIndex >= this.peek.commitIndex;
  }

  /** The tick at which the core's next timer expires. */
  get dueTick(): number {
    return this.#syncedTick + this.peek.ticksUntilDue;
  }

  /**
   * Handles a tick at which a timer may expire.
   * @returns the next such tick
   */
  tick(tick: number, nowMs: number, leaseNowMs: number): number {
    const { quiescenceTable } = this.#host;
    if (this.#quiescedAs === 'follower') {
      // Heartbeats received while quiesced postpone the election.
      const dueTick = quiescenceTable.heardTick(this.#slot) + this.#electionTicks;
      if (dueTick > tick) return dueTick;
    } else if (this.#quiescedAs === 'leader') {
      const dueTick = quiescenceTable.checkQuorum(this.#slot, tick);
      if (dueTick !== undefined) return dueTick;
    }
    this.wake(tick - 1);
    this.#skipTicksTo(tick - 1);
    this.peek.tick(nowMs, leaseNowMs);
    this.#syncedTick = tick;
    return this.dueTick;
  }

  /** Wakes the core, and replays the heartbeats that were exchanged for it up to `tick`. */
  wake(tick: number): void {
    if (this.#quiescedAs === false) return;
    const core = this.peek;
    const { quiescenceTable } = this.#host;
    if (this.#quiescedAs === 'leader') {
      core.resumeLeader(quiescenceTable.wakeLeader(this.#slot, this.#syncedTick, tick));
      this.#syncedTick = tick;
      this.#group.dueAt(this.dueTick);
    } else {
      const heard = quiescenceTable.wakeFollower(this.#slot);
      if (heard !== undefined) {
        core.resumeFollower(heard.nowMs, heard.promiseMs);
        this.#syncedTick = heard.tick;
      }
    }
    this.#quiescedAs = false;
  }

  /** Like {@link QuiescibleCore.wake}, and also delivers the ticks that the core has skipped. */
  wakeAndAdvance(tick: number): RaftCore {
    this.wake(tick);
    this.#skipTicksTo(tick);
    return this.peek;
  }

  #skipTicksTo(tick: number): void {
    if (tick <= this.#syncedTick) return;
    this.peek.skipTicks(tick - this.#syncedTick);
    this.#syncedTick = tick;
  }

  /**
   * Quiesces a leader if possible. Its followers must be up to date as of `tick`.
   * @returns the tick at which it is due next, or undefined if it stays awake
   */
  quiesceAsLeader(tick: number): number | undefined {
    const core = this.peek;
    if (core.mayRest !== 'leader') return undefined;
    const { voters, learners } = core.config;
    const followers: QuiescedFollower[] = [];
    for (const id of learners.length === 0 ? voters : [...voters, ...learners]) {
      if (id === core.id) continue;
      const node = this.#group.nodeOf(id);
      const activity = core.activityOf(id);
      if (node === undefined || activity === undefined) return undefined;
      const { recentActive, wasActive } = activity;
      followers.push({ id, node, recentActive, wasActive, votes: voters.includes(id) });
    }
    const heartbeat = { term: core.term, commit: core.commitIndex, transfer: core.transfersGivenUp };
    const { quiescenceTable } = this.#host;
    if (!quiescenceTable.quiesceLeader(this.#slot, core.heartbeatRound, heartbeat, followers, core)) return undefined;
    this.#quiescedAs = 'leader';
    return quiescenceTable.roundTickFrom(tick + core.ticksUntilQuorumCheck);
  }

  /** Quiesces a follower if possible, after it has stepped this heartbeat from `node` at `tick`. */
  quiesceAsFollower(node: NodeId, { from, term, commit, transfer }: Message, tick: number): void {
    const core = this.peek;
    if (core.mayRest !== 'follower' || core.leader !== from || core.term !== term) return;
    this.#host.quiescenceTable.quiesceFollower(this.#slot, from, node, { term, commit, transfer }, tick);
    this.#electionTicks = core.ticksUntilDue;
    this.#quiescedAs = 'follower';
  }

  /** Removes the replica from the table. */
  end(): void {
    this.#quiescedAs = false;
    this.#host.quiescenceTable.remove(this.#group.groupId);
  }
}
