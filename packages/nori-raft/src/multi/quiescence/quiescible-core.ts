// A core and the ticks that it was told of. While it rests RestTable exchanges its heartbeats; whoever wants something of it wakes it, and
// then it is told what there was meanwhile.
import type { RaftCore } from '../../core/raft-core.js';
import type { Message } from '../../types.js';
import type { NodeId } from '../ports.js';
import type { RestingFollower, RestTable } from './quiescence-table.js';

/** What it needs of its node. */
export interface RestingHost {
  readonly rests: RestTable;
  /** Number of the last tick. */
  readonly tick: number;
}

/** What it needs of its group. */
export interface RestingGroup {
  readonly groupId: number;
  nodeOf(replicaId: number): NodeId | undefined;
  /** The group is due at this tick, if not before. */
  dueAt(tick: number): void;
}

export class RestingCore {
  /** As it is: it may rest, and not know of the latest rounds, answers and times. Everything else is as it was when it began to. */
  readonly asleep: RaftCore;
  readonly #host: RestingHost;
  readonly #group: RestingGroup;
  readonly #slot: number;
  #resting: 'leader' | 'follower' | false = false;
  /** How many ticks after it has last heard of its leader a follower at rest starts an election. */
  #electionTicks = 0;
  /** The last tick that the core knows of. */
  #toldTick: number;

  constructor(host: RestingHost, group: RestingGroup, core: RaftCore) {
    this.#host = host;
    this.#group = group;
    this.asleep = core;
    this.#toldTick = host.tick;
    this.#slot = host.rests.add(group.groupId, core.id);
  }

  /** See prefetch.ts. */
  prefetch(): number {
    return this.#toldTick + this.#electionTicks;
  }

  get isResting(): boolean {
    return this.#resting !== false;
  }

  /** The core, which knows all there is. */
  get awake(): RaftCore {
    this.wake(this.#host.tick);
    return this.asleep;
  }

  /** As the core's, without waking it: of a thousand groups the cores are far from the processor. */
  get leaseExpiresAtMs(): number {
    return this.#resting === 'leader' ? this.#host.rests.leaseExpiresAtMs(this.#slot) : this.asleep.leaseExpiresAtMs;
  }

  /** The replica has all that was acknowledged before this time on the clock of leases; -Infinity: unknown. */
  get asOfMs(): number {
    return this.#host.rests.asOfMs(this.#slot);
  }

  /** It is known that it has. */
  setAsOf(ms: number): void {
    this.#host.rests.setAsOf(this.#slot, ms);
  }

  /** All that is committed is applied: else a leader does not rest. */
  get hasAppliedAll(): boolean {
    return this.#resting === 'leader' || this.asleep.appliedIndex >= this.asleep.commitIndex;
  }

  /** The tick at which the core has something to do by itself. */
  get dueTick(): number {
    return this.#toldTick + this.asleep.ticksUntilDue;
  }

  /** Tick number `tick` has come, and the core may have something to do. @returns the next tick of which that can be said */
  tick(tick: number, nowMs: number, leaseNowMs: number): number {
    const { rests } = this.#host;
    if (this.#resting === 'follower') {
      // The heartbeats that it has heard at rest put its election off.
      const dueTick = rests.heardTick(this.#slot) + this.#electionTicks;
      if (dueTick > tick) return dueTick;
    } else if (this.#resting === 'leader') {
      const dueTick = rests.checkQuorum(this.#slot, tick);
      if (dueTick !== undefined) return dueTick;
    }
    this.wake(tick - 1);
    this.#tellTicks(tick - 1);
    this.asleep.tick(nowMs, leaseNowMs);
    this.#toldTick = tick;
    return this.dueTick;
  }

  /** Tells the core of everything up to `tick`, in which it had nothing to do. */
  wake(tick: number): void {
    if (this.#resting === false) return;
    const core = this.asleep;
    const { rests } = this.#host;
    if (this.#resting === 'leader') {
      core.resumeLeader(rests.wakeLeader(this.#slot, this.#toldTick, tick));
      this.#toldTick = tick;
      this.#group.dueAt(this.dueTick);
    } else {
      const heard = rests.wakeFollower(this.#slot);
      if (heard !== undefined) {
        core.resumeFollower(heard.nowMs);
        this.#toldTick = heard.tick;
      }
    }
    this.#resting = false;
  }

  /** As {@link RestingCore.wake}, and of the ticks since it was awake. */
  wakeAndTell(tick: number): RaftCore {
    this.wake(tick);
    this.#tellTicks(tick);
    return this.asleep;
  }

  #tellTicks(tick: number): void {
    if (tick <= this.#toldTick) return;
    this.asleep.skipTicks(tick - this.#toldTick);
    this.#toldTick = tick;
  }

  /** Lets a leader rest, if it may. It has just told all followers what there is, as of `tick`. @returns when it is due then */
  restAsLeader(tick: number): number | undefined {
    const core = this.asleep;
    if (core.mayRest !== 'leader') return undefined;
    const { voters, learners } = core.config;
    const followers: RestingFollower[] = [];
    for (const id of learners.length === 0 ? voters : [...voters, ...learners]) {
      if (id === core.id) continue;
      const node = this.#group.nodeOf(id);
      const activity = core.activityOf(id);
      if (node === undefined || activity === undefined) return undefined;
      const { recentActive, wasActive } = activity;
      followers.push({ id, node, recentActive, wasActive, votes: voters.includes(id) });
    }
    const says = { term: core.term, commit: core.commitIndex, transfer: core.transfersGivenUp };
    const { rests } = this.#host;
    if (!rests.restLeader(this.#slot, core.heartbeatRound, says, followers, core)) return undefined;
    this.#resting = 'leader';
    return rests.roundTickFrom(tick + core.ticksUntilQuorumCheck);
  }

  /** Lets a follower rest, if it may. It has just stepped this heartbeat from `node`, at `tick`. */
  restAsFollower(node: NodeId, { from, term, commit, transfer }: Message, tick: number): void {
    const core = this.asleep;
    if (core.mayRest !== 'follower' || core.leader !== from || core.term !== term) return;
    this.#host.rests.restFollower(this.#slot, from, node, { term, commit, transfer }, tick);
    this.#electionTicks = core.ticksUntilDue;
    this.#resting = 'follower';
  }

  /** Nothing is said for it any more. */
  end(): void {
    this.#resting = false;
    this.#host.rests.remove(this.#group.groupId);
  }
}
