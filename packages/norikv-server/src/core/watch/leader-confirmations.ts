import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { ELECTION_MS, HEARTBEAT_MS, TWO_HEARTBEATS_MS } from '../../domain/timing.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import { NEVER } from './leader-progress.js';
import type { ReplicaClient } from './replica-client.js';

export const TICK_MS = 100;
/** By the ticks since a group's last confirmation: ask its leader, ask all its replicas, report it as unreachable. */
const CONFIRM_TICKS = HEARTBEAT_MS / TICK_MS;
const SEARCH_TICKS = TWO_HEARTBEATS_MS / TICK_MS;
const UNREACHABLE_TICKS = ELECTION_MS / TICK_MS;

interface Tracked {
  users: number;
  /** The node of the last confirmation, unless the locator has reported another since. */
  confirmedBy: string | undefined;
  /** Ticks rather than time, so that a pause of this process does not count against the group. */
  age: number;
  /** When the request for the last confirmation was sent. */
  confirmedMs: number;
  changedMs: number;
}

/**
 * Has the leaders of the watched groups confirm them several times a second, with one call per node. That proves how
 * recent a watch is, and shows which groups are unreachable.
 *
 * The {@link LeaderLocator} names the leader. If it knows none, or that one does not confirm, all replicas are asked.
 * Unlike the locator's own calls, these are relayed around a link that is down, so a confirmation outranks its table.
 */
export class LeaderConfirmations {
  readonly #client: ReplicaClient;
  readonly #locator: LeaderLocator;
  readonly #clock: Clock;
  readonly #onChange: () => void;
  readonly #groups = new Map<GroupId, Tracked>();
  /** The nodes with a call in flight, and whether groups have been added since it was sent. */
  readonly #asked = new Map<string, boolean>();
  #isAskScheduled = false;

  /** @param onChange a group has a new leader, or has become reachable or unreachable */
  constructor(client: ReplicaClient, locator: LeaderLocator, clock: Clock, onChange: () => void) {
    this.#client = client;
    this.#clock = clock;
    this.#onChange = onChange;
    this.#locator = locator;
    locator.onChange((groups) => this.#follow(groups));
  }

  /** Undefined while it is being searched for. */
  leaderOf(group: GroupId): string | undefined {
    const tracked = this.#groups.get(group);
    if (tracked === undefined || tracked.age >= UNREACHABLE_TICKS) return undefined;
    return tracked.confirmedBy ?? this.#locator.leaderOf(group)?.nodeId;
  }

  /** A time such that the node has applied every write of the group that was acknowledged before it. */
  confirmedMs(group: GroupId, nodeId: string): number {
    const tracked = this.#groups.get(group);
    return tracked?.confirmedBy === nodeId ? tracked.confirmedMs : NEVER;
  }

  isUnreachable(group: GroupId): boolean {
    return (this.#groups.get(group)?.age ?? 0) >= UNREACHABLE_TICKS;
  }

  get reachesAll(): boolean {
    return this.#groups.keys().every((group) => !this.isUnreachable(group));
  }

  isRetained(group: GroupId): boolean {
    return (this.#groups.get(group)?.users ?? 0) > 0;
  }

  /** Tracks the groups until each call has been matched by {@link LeaderConfirmations.release}. */
  retain(groups: readonly GroupId[]): void {
    for (const group of groups) {
      const tracked = this.#groups.get(group);
      if (tracked !== undefined) tracked.users++;
      else {
        this.#groups.set(group, { users: 1, confirmedBy: undefined, age: 0, confirmedMs: NEVER, changedMs: NEVER });
        this.#scheduleAsk();
      }
    }
  }

  release(groups: readonly GroupId[]): void {
    for (const group of groups) this.#groups.get(group)!.users--;
  }

  /** Call every `TICK_MS`. Returns whether any group is still tracked. */
  tick(): boolean {
    let isChanged = false;
    for (const [group, tracked] of this.#groups) {
      if (tracked.users === 0) this.#groups.delete(group);
      else if (++tracked.age === UNREACHABLE_TICKS) isChanged = true;
    }
    this.#askAll();
    if (isChanged) this.#onChange();
    return this.#groups.size > 0;
  }

  #follow(groups: ReadonlySet<GroupId>): void {
    let isChanged = false;
    for (const group of groups) {
      const tracked = this.#groups.get(group);
      if (tracked === undefined || tracked.confirmedBy === this.#locator.leaderOf(group)?.nodeId) continue;
      tracked.confirmedBy = undefined;
      tracked.changedMs = this.#clock.monotonic();
      isChanged = true;
    }
    if (!isChanged) return;
    this.#scheduleAsk();
    this.#onChange();
  }

  #scheduleAsk(): void {
    if (this.#isAskScheduled) return;
    this.#isAskScheduled = true;
    this.#clock.nextTurn(() => {
      this.#isAskScheduled = false;
      for (const nodeId of this.#asked.keys()) this.#asked.set(nodeId, true);
      this.#askAll();
    });
  }

  #askAll(): void {
    const byNode = new Map<string, GroupId[]>();
    for (const [group, { confirmedBy, age }] of this.#groups) {
      if (confirmedBy !== undefined && age < CONFIRM_TICKS) continue;
      const leader = this.leaderOf(group);
      const nodes = leader !== undefined && age < SEARCH_TICKS ? [leader] : this.#client.membersOf(group);
      for (const nodeId of nodes) {
        if (this.#asked.has(nodeId)) continue;
        if (!byNode.has(nodeId)) byNode.set(nodeId, []);
        byNode.get(nodeId)!.push(group);
      }
    }
    for (const [nodeId, groups] of byNode) void this.#ask(nodeId, groups);
  }

  async #ask(nodeId: string, groups: readonly GroupId[]): Promise<void> {
    this.#asked.set(nodeId, false);
    const sentMs = this.#clock.monotonic();
    const led = new Set(await this.#client.locate(nodeId, groups).catch(() => []));
    const isOutdated = this.#asked.get(nodeId);
    this.#asked.delete(nodeId);
    let isChanged = false;
    for (const group of groups) {
      const tracked = this.#groups.get(group);
      if (tracked === undefined || sentMs < tracked.changedMs) continue;
      if (led.has(group)) {
        isChanged ||= this.leaderOf(group) !== nodeId;
        tracked.confirmedBy = nodeId;
        tracked.age = 0;
        tracked.confirmedMs = sentMs;
        this.#locator.note(group, nodeId);
      } else if (this.leaderOf(group) === nodeId) tracked.age = Math.max(tracked.age, SEARCH_TICKS);
    }
    if (isOutdated) this.#askAll();
    if (isChanged) this.#onChange();
  }
}
