// A core and the ticks that it was told of. While it rests RestTable exchanges its heartbeats; whoever wants something of it wakes it, and
// then it is told what there was meanwhile.
import type { RaftCore } from '../../core/raft-core.js';
import type { Message } from '../../types.js';
import type { NodeId } from '../ports.js';
import type { QuiescedFollower, QuiescenceTable } from './quiescence-table.js';

/** What it needs of its node. */
export interface QuiescenceHost {
  readonly quiescenceTable: QuiescenceTable;
  /** Number of the last tick. */
  readonly tick: number;
}

/** What it needs of its group. */
export interface QuiescibleGroup {
  readonly groupId: number;
  nodeOf(replicaId: number): NodeId | undefined;
  /** The group is due at this tick, if not before. */
  dueAt(tick: number): void;
}

export class QuiescibleCore {
  /** As it is: it may rest, and not know of the latest rounds, answers and times. Everything else is as it was when it began to. */
  readonly peek: RaftCore;
  readonly #host: QuiescenceHost;
  readonly #group: QuiescibleGroup;
  readonly #slot: number;
  #quiescedAs: 'leader' | 'follower' | false = false;
  /** How many ticks after it has last heard of its leader a follower at rest starts an election. */
  #electionTicks = 0;
  /** The last tick that the core knows of. */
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

  /** The core, which knows all there is. */
  get woken(): RaftCore {
    this.wake(this.#host.tick);
    return this.peek;
  }

  /** As the core's, without waking it: of a thousand groups the cores are far from the processor. */
  get leaseExpiresAtMs(): number {
    return this.#quiescedAs === 'leader'
      ? this.#host.quiescenceTable.leaseExpiresAtMs(this.#slot)
      : this.peek.leaseExpiresAtMs;
  }

  /** The replica has all that was acknowledged before this time on the clock of leases; -Infinity: unknown. */
  get asOfMs(): number {
    return this.#host.quiescenceTable.asOfMs(this.#slot);
  }

  /** It is known that it has. */
  setAsOf(ms: number): void {
    this.#host.quiescenceTable.setAsOf(this.#slot, ms);
  }

  /** All that is committed is applied: else a leader does not rest. */
  get hasAppliedAll(): boolean {
    return this.#quiescedAs === 'leader' || this.peek.appliedIndex >= this.peek.commitIndex;
  }

  /** The tick at which the core has something to do by itself. */
  get dueTick(): number {
    return this.#syncedTick + this.peek.ticksUntilDue;
  }

  /** Tick number `tick` has come, and the core may have something to do. @returns the next tick of which that can be said */
  tick(tick: number, nowMs: number, leaseNowMs: number): number {
    const { quiescenceTable } = this.#host;
    if (this.#quiescedAs === 'follower') {
      // The heartbeats that it has heard at rest put its election off.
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

  /** Tells the core of everything up to `tick`, in which it had nothing to do. */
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
        core.resumeFollower(heard.nowMs);
        this.#syncedTick = heard.tick;
      }
    }
    this.#quiescedAs = false;
  }

  /** As {@link RestingCore.wake}, and of the ticks since it was awake. */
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

  /** Lets a leader rest, if it may. It has just told all followers what there is, as of `tick`. @returns when it is due then */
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

  /** Lets a follower rest, if it may. It has just stepped this heartbeat from `node`, at `tick`. */
  quiesceAsFollower(node: NodeId, { from, term, commit, transfer }: Message, tick: number): void {
    const core = this.peek;
    if (core.mayRest !== 'follower' || core.leader !== from || core.term !== term) return;
    this.#host.quiescenceTable.quiesceFollower(this.#slot, from, node, { term, commit, transfer }, tick);
    this.#electionTicks = core.ticksUntilDue;
    this.#quiescedAs = 'follower';
  }

  /** Nothing is said for it any more. */
  end(): void {
    this.#quiescedAs = false;
    this.#host.quiescenceTable.remove(this.#group.groupId);
  }
}
