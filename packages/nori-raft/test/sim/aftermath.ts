// The liveness checks after the faults: the group must recover, even with a lasting fault or without client requests.
//
//   faults end ─▶ first trouble ─▶ healed, quiet ─▶ last trouble ─▶ healed, quiet ─▶ last operations ─▶ end
//
// The first trouble starts from the state that the faults left. It keeps a majority fully connected, so Raft guarantees
// progress whatever the logs hold. The last trouble starts from an idle group, and may leave no fully connected
// majority. Quiet phases have no clients, so lagging replicas must catch up without new proposals.
import { bridgeLinks, chainLinks, type Link, oneWayLinks, ringLinks, splitLinks } from 'nori-testkit';
import type { Trouble } from './plan.js';
import type { Simulation } from './simulation.js';
import { simEvent } from './simulation-event.js';
import { SimViolation } from './violation.js';

/** The deadline for recovery. */
const RECOVERY_MS_MAX = 60_000;
const PROGRESS_EVERY_MS = 100;
/** How long one leader must last to count as stable, with all faults healed and during a lasting fault. */
const STABLE_MS = 1500;
const STABLE_IN_TROUBLE_MS = 5000;
/** The time that crashed machines need to restart. */
const START_MS = 100;
const OPERATIONS_IN_TROUBLE = 2;
const OPERATIONS_LAST = 4;

export class Aftermath {
  readonly #sim: Simulation;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  run(): void {
    const { config } = this.#sim;
    this.#sim.heal();
    this.#sim.runUntil(this.#sim.nowMs + START_MS);
    this.#suffer(config.firstTrouble, STABLE_MS);
    this.#lastWishes();
    this.#recover(STABLE_MS, 'quiet');
    this.#suffer(config.lastTrouble, STABLE_IN_TROUBLE_MS);
    this.#recover(STABLE_MS, 'quiet');
    this.#sim.askFor(OPERATIONS_LAST);
    this.#recover(STABLE_MS, 'last operations');
  }

  /** Injects a lasting fault, requires progress, then heals it. */
  #suffer(trouble: Trouble, stableMs: number): void {
    const voters = this.#settledVoters();
    if (trouble === 'none' || voters === undefined || !isBearable(trouble, voters.length, this.#sim.config.preVote))
      return;
    const { trace, nowMs, network, stats } = this.#sim;
    if (trace.recording) trace.line(nowMs, 0, `trouble: ${trouble}`);
    stats.troubles++;
    const links = this.#begin(trouble, this.#order(voters));
    network.cut(links);
    this.#sim.askFor(OPERATIONS_IN_TROUBLE);
    this.#recover(stableMs, trouble);
    network.healLinks(links);
    for (const node of this.#sim.nodes.values()) node.disk.endStall();
    this.#sim.heal();
  }

  /** Changes the membership of the idle group, transfers its leadership, or overlaps the two. */
  #lastWishes(): void {
    const { members, nodes, rng } = this.#sim;
    if (rng.chance(0.5)) members.change(rng.uint32(), rng.next());
    if (rng.chance(0.5)) return;
    this.#sim.runUntil(this.#sim.nowMs + rng.next() * rng.pick([1, 10, 50]));
    const to = rng.pick(members.ids);
    // Half of the time the target is paused, so the transfer is aborted.
    if (rng.chance(0.5)) this.#sim.schedule(3000, simEvent('fault', 0, -1, nodes.get(to)!.pause()));
    this.#sim.leader()?.driver?.poke((core) => core.transferLeader(to));
  }

  /** Voters in random order; half of the time the leader comes first, so that it is hit. */
  #order(voters: readonly number[]): readonly number[] {
    const { rng } = this.#sim;
    const order = rng.shuffle(voters);
    const leader = this.#sim.leader()?.id;
    if (leader === undefined || !order.includes(leader) || rng.chance(0.5)) return order;
    return [leader, ...order.filter((id) => id !== leader)];
  }

  /** Injects the lasting fault. @returns the links to cut */
  #begin(trouble: Trouble, voters: readonly number[]): Link[] {
    const { nodes, rng } = this.#sim;
    const minority = voters.slice(0, rng.range(1, (voters.length - 1) >>> 1));
    const others = [...nodes.keys()].filter((id) => id !== voters[0]);
    switch (trouble) {
      case 'down':
        for (const id of minority) nodes.get(id)!.crash(rng.chance(0.5) ? 'kill' : 'power', Infinity);
        return [];
      case 'stalled':
        for (const id of minority) nodes.get(id)!.disk.stallUntil(Infinity);
        return [];
      case 'isolated':
        return splitLinks([minority, [...nodes.keys()].filter((id) => !minority.includes(id))]);
      case 'deaf':
        return oneWayLinks(others, [voters[0]!]);
      case 'mute':
        return oneWayLinks([voters[0]!], others);
      case 'chain':
        return chainLinks(voters);
      case 'ring':
        return ringLinks(voters);
      case 'bridge':
        return bridgeLinks(voters);
      case 'none':
        return [];
    }
  }

  /**
   * The voters, if all members agree on them. A majority of a configuration that only some know could not make progress
   * alone.
   */
  #settledVoters(): readonly number[] | undefined {
    const { members, nodes } = this.#sim;
    const { voters, votersOutgoing } = members.config;
    if (votersOutgoing.length > 0) return undefined;
    const text = JSON.stringify(members.config);
    for (const id of members.ids) {
      const driver = nodes.get(id)!.driver;
      if (driver?.core === undefined || JSON.stringify(driver.core.config) !== text) return undefined;
      const isChanging = driver.log.entries.some(
        ({ type, index }) => type === 'conf-change' && index > driver.appliedIndex,
      );
      if (isChanging) return undefined;
    }
    return voters;
  }

  /**
   * Runs until the group has recovered. @param what the phase; during a lasting fault, not all replicas must catch up
   */
  #recover(stableMs: number, what: Trouble | 'quiet' | 'last operations'): void {
    const sim = this.#sim;
    const all = what === 'quiet' || what === 'last operations';
    const giveUpAtMs = sim.nowMs + RECOVERY_MS_MAX;
    let leaderKey = '';
    let stableSinceMs = sim.nowMs;
    for (;;) {
      sim.runUntil(sim.nowMs + PROGRESS_EVERY_MS);
      const leader = sim.leader();
      const key = leader === undefined ? '' : `${leader.id} in ${leader.driver!.core!.term}`;
      if (key !== leaderKey || key === '') stableSinceMs = sim.nowMs;
      leaderKey = key;
      if (all) sim.members.leaveJoint();
      const problem =
        sim.nowMs - stableSinceMs < stableMs
          ? `leader: ${key || 'none'}`
          : this.#problem(leader!.driver!.core!.commitIndex, all);
      if (problem === undefined) return;
      if (sim.nowMs > giveUpAtMs) {
        throw new SimViolation(
          'no-progress',
          `${RECOVERY_MS_MAX} ms after the faults (${what}): ${problem}.`,
          leader?.id ?? 0,
        );
      }
    }
  }

  /** Describes why the group has not recovered yet, or returns undefined if it has. */
  #problem(commitIndex: number, all: boolean): string | undefined {
    const { clients, members, nodes } = this.#sim;
    for (const client of clients) if (!client.isDone) return client.describe();
    if (!all) return undefined;
    if (members.config.votersOutgoing.length > 0) return 'the configuration is still joint';
    for (const id of members.ids) {
      const driver = nodes.get(id)!.driver;
      if (driver === undefined) return `node ${id} is down`;
      if (driver.appliedIndex !== commitIndex) return `node ${id} has applied ${driver.appliedIndex} of ${commitIndex}`;
    }
    return undefined;
  }
}

/** Whether a group of this many voters must make progress during the trouble. */
const isBearable = (trouble: Trouble, voters: number, preVote: boolean): boolean => {
  if (voters < 3) return false;
  // Without pre-vote, a replica that cannot hear the leader deposes it.
  if (trouble === 'down' || trouble === 'isolated' || trouble === 'stalled') return true;
  // The end of a chain of four may have the longest log, and its neighbour the next.
  return preVote && !(trouble === 'chain' && voters === 4);
};
