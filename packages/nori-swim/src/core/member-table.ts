import type { MemberState, NodeId, Reachability } from '../member.js';
import type { MessageWindow } from './message-window.js';
import type { Alive } from './messages.js';
import type { Random } from './step.js';
import type { Suspicion } from './suspicion.js';

/** A remote member. `Membership` drives changes to its state, incarnation and suspicion. */
export class MemberEntry {
  /** The member's latest alive message. */
  alive: Alive;
  /** At least `alive.incarnation`. An accusation or an ack can carry a later one. */
  incarnation: number;
  state: MemberState = 'alive';
  stateSinceMs: number;
  suspicion: Suspicion | undefined;
  rttMs: number | undefined;
  /** Consecutive probes that succeeded without a direct ack. -1 until a probe has succeeded. */
  udpMisses = -1;
  tcp: Reachability = 'unknown';
  messages: MessageWindow | undefined;
  /** Its index in the table's `active` or `inactive` list. */
  index = -1;

  constructor(alive: Alive, nowMs: number) {
    this.alive = alive;
    this.incarnation = alive.incarnation;
    this.stateSinceMs = nowMs;
  }

  get id(): NodeId {
    return this.alive.id;
  }

  get isActive(): boolean {
    return this.state === 'alive' || this.state === 'suspect';
  }
}

/** All known remote members, and the randomized round-robin order in which they are probed. */
export class MemberTable {
  readonly #entries = new Map<NodeId, MemberEntry>();
  /** Alive and suspect members, unordered. */
  readonly active: MemberEntry[] = [];
  /** Dead and left members. */
  readonly inactive: MemberEntry[] = [];
  readonly suspects = new Set<MemberEntry>();
  /** The current probe round, shuffled. Entries that have become inactive are skipped. */
  #round: MemberEntry[] = [];
  #next = 0;

  get size(): number {
    return this.#entries.size;
  }

  get(id: NodeId): MemberEntry | undefined {
    return this.#entries.get(id);
  }

  values(): IterableIterator<MemberEntry> {
    return this.#entries.values();
  }

  /** Adds an alive member at a random position of the current round, so that some node probes it early. */
  add(alive: Alive, nowMs: number, random: Random): MemberEntry {
    const entry = this.addForNextRound(alive, nowMs);
    this.#enterRound(entry, random);
    return entry;
  }

  /** Like {@link MemberTable.add}, but the member is first probed in the next round. */
  addForNextRound(alive: Alive, nowMs: number): MemberEntry {
    const entry = new MemberEntry(alive, nowMs);
    this.#entries.set(entry.id, entry);
    this.#join(this.active, entry);
    return entry;
  }

  remove(entry: MemberEntry): void {
    this.#entries.delete(entry.id);
    this.#leave(entry.isActive ? this.active : this.inactive, entry);
    this.suspects.delete(entry);
  }

  setState(entry: MemberEntry, state: MemberState, nowMs: number, random: Random): void {
    const wasActive = entry.isActive;
    entry.state = state;
    entry.stateSinceMs = nowMs;
    if (state === 'suspect') this.suspects.add(entry);
    else {
      this.suspects.delete(entry);
      entry.suspicion = undefined;
    }
    if (wasActive === entry.isActive) return;
    this.#leave(wasActive ? this.active : this.inactive, entry);
    this.#join(wasActive ? this.inactive : this.active, entry);
    if (!wasActive) this.#enterRound(entry, random);
  }

  /** The next probe target, or undefined if there is no active member. */
  nextToProbe(random: Random): MemberEntry | undefined {
    if (this.active.length === 0) return undefined;
    for (;;) {
      while (this.#next < this.#round.length) {
        const entry = this.#round[this.#next++]!;
        if (entry.isActive && this.#entries.get(entry.id) === entry) return entry;
      }
      this.#round = [...this.active];
      this.#next = 0;
      shuffle(this.#round, random);
    }
  }

  /** Repeats the last target, because its probe was inconclusive. */
  probeAgain(): void {
    if (this.#next > 0) this.#next--;
  }

  /** Picks up to `count` distinct random active members that satisfy `wanted`. */
  pick(count: number, random: Random, wanted: (entry: MemberEntry) => boolean): MemberEntry[] {
    const picked: MemberEntry[] = [];
    const { active } = this;
    if (active.length <= 4 * count) {
      const all = active.filter(wanted);
      shuffle(all, random);
      return all.slice(0, count);
    }
    for (let tries = 0; picked.length < count && tries < 8 * count; tries++) {
      const entry = active[Math.floor(random() * active.length)]!;
      if (wanted(entry) && !picked.includes(entry)) picked.push(entry);
    }
    return picked;
  }

  #enterRound(entry: MemberEntry, random: Random): void {
    const done = this.#round.indexOf(entry);
    if (done >= 0) {
      this.#round.splice(done, 1);
      if (done < this.#next) this.#next--;
    }
    const at = this.#next + Math.floor(random() * (this.#round.length - this.#next + 1));
    this.#round.splice(at, 0, entry);
  }

  #join(list: MemberEntry[], entry: MemberEntry): void {
    entry.index = list.length;
    list.push(entry);
  }

  #leave(list: MemberEntry[], entry: MemberEntry): void {
    const last = list.pop()!;
    if (last !== entry) {
      list[entry.index] = last;
      last.index = entry.index;
    }
    entry.index = -1;
  }
}

function shuffle<T>(list: T[], random: Random): void {
  for (let i = list.length - 1; i > 0; i--) {
    const j = Math.floor(random() * (i + 1));
    const moved = list[i]!;
    list[i] = list[j]!;
    list[j] = moved;
  }
}
