// Heartbeats of replicas at rest (../../core/quiescence.ts), exchanged without touching them: all there is to know of each stands in a few
// columns of numbers, so that a thousand groups fit into the processor's cache, where their cores do not by far.
//
//   leader    every heartbeat interval  ──►  round + 1, one heartbeat to each that follows; answers ──►  answered
//   follower  the same heartbeat again  ──►  heard, answered
//
// Heartbeats are Raft's own, one a group, follower and round; that they are the same as the last ones is checked for each. What is not
// the same goes to the core, which is told first what there was meanwhile. Leaders at rest begin their rounds at the same ticks, so that
// few frames hold them.
import type { Activity, FollowerRest, LeaderRest } from '../../types.js';
import { WALL_STEP_MS } from '../lease/lease-clock.js';
import type { NodeId } from '../ports.js';
import { emptyHeartbeat, type HeartbeatNumbers } from '../wire/frame-format.js';
import type { Outbox } from '../wire/outbox.js';

/** A group with more replicas beside its leader does not rest. */
const FOLLOWERS_MAX = 6;

const AWAKE = 0;
const LEADS = 1;
const FOLLOWS = 2;

// Columns. From the sixth on those of a leader, and those of a follower in their place; `AS_OF` is of both, awake and at rest.
const GROUP = 0;
const SELF = 1;
const TERM = 2;
const COMMIT = 3;
const TRANSFER = 4;
/** Number of the last round. */
const ROUND = 5;
/** Rounds begun at rest. */
const ROUNDS = 6;
const COUNT = 7;
/** When it was last seen that a quorum is heard from; -1: not since it rests. */
const CHECK_TICK = 8;
/** How many others make a majority with it. */
const OTHERS = 9;
/** Until when it had a lease when it began to rest, and how long one lasts from the beginning of a round. */
const LEASE_BEFORE = 10;
const LEASE_MS = 11;
const LEADER = 5;
const HEARD_MS = 6;
const HEARD_TICK = 7;
const NODE = 8;
/** The replica has all that was acknowledged before this time. */
const AS_OF = 12;
const COLUMNS = 13;

// Columns of those that follow a leader at rest.
const REPLICA = 0;
const ACKED_ROUND = 1;
const FOLLOWER_NODE = 2;
/** `HEARD`, `HEARD_BEFORE` and `VOTES`, added. */
const ACTIVITY = 3;
const FOLLOWER_COLUMNS = 4;
const FOLLOWERS = FOLLOWERS_MAX * FOLLOWER_COLUMNS;

/** Since the leader has last asked itself whether it hears from a quorum. */
const HEARD = 1;
/** Between that time and the one before. */
const HEARD_BEFORE = 2;
const VOTES = 4;

/**
 * A number from a column, for others to keep. V8 gives what comes out of a `Float64Array` memory of its own wherever it is kept, also if it is
 * a small integer; those that it knows for one need none.
 */
function whole(value: number): number {
  const small = value | 0;
  return small === value ? small : value;
}

/** What a leader says again and again, or a follower hears. */
export interface QuiescedHeartbeat {
  readonly term: number;
  readonly commit: number;
  readonly transfer: number;
}

/** A follower, and where it is. */
export interface QuiescedFollower extends Activity {
  readonly id: number;
  readonly node: NodeId;
  readonly votes: boolean;
}

/** What a leader knows of its lease when it begins to rest, see `RaftCore`. */
export interface QuiescedLease {
  readonly leaseExpiresAtMs: number;
  readonly leaseMs: number;
}

export class QuiescenceTable {
  readonly #heartbeatTicks: number;
  readonly #electionTicks: number;
  readonly #outbox: Outbox;
  readonly #slots = new Map<number, number>();
  readonly #free: number[] = [];
  readonly #nodes: NodeId[] = [];
  readonly #nodeNumbers = new Map<NodeId, number>();
  #states = new Uint8Array(64);
  #rows = new Float64Array(64 * COLUMNS);
  #followers = new Float64Array(64 * FOLLOWERS);
  #end = 0;
  /** When the last rounds began, oldest first, and the tick of the last. */
  #startsMs: number[] = [];
  #roundTick = 0;
  readonly #startsMax: number;
  /** For the next heartbeat that is sent; not here while one is, since a transport may answer at once. */
  #spare: HeartbeatNumbers | undefined;

  /** @param electionTicks how often a leader asks itself whether it hears from a quorum; no lease lasts longer */
  constructor(outbox: Outbox, heartbeatTicks: number, electionTicks: number) {
    this.#outbox = outbox;
    this.#heartbeatTicks = heartbeatTicks;
    this.#electionTicks = electionTicks;
    this.#startsMax = Math.ceil(electionTicks / heartbeatTicks) + 3;
  }

  /** Makes room for a replica; it is awake. @returns its slot */
  add(groupId: number, replicaId: number): number {
    const slot = this.#free.pop() ?? this.#end++;
    if (slot === this.#states.length) this.#grow();
    this.#slots.set(groupId, slot);
    this.#states[slot] = AWAKE;
    this.#rows[slot * COLUMNS + GROUP] = groupId;
    this.#rows[slot * COLUMNS + SELF] = replicaId;
    this.#rows[slot * COLUMNS + AS_OF] = -Infinity;
    return slot;
  }

  remove(groupId: number): void {
    const slot = this.#slots.get(groupId);
    if (slot === undefined) return;
    this.#slots.delete(groupId);
    this.#states[slot] = AWAKE;
    this.#rows[slot * COLUMNS + AS_OF] = -Infinity;
    this.#free.push(slot);
  }

  /** The first tick from `tick` on at which rounds begin. */
  roundTickFrom(tick: number): number {
    return Math.ceil(tick / this.#heartbeatTicks) * this.#heartbeatTicks;
  }

  /**
   * A leader that has a vote begins to rest.
   * @param round the last one that began
   * @returns false when there is no room for so many followers
   */
  quiesceLeader(
    slot: number,
    round: number,
    heartbeat: QuiescedHeartbeat,
    followers: readonly QuiescedFollower[],
    lease: QuiescedLease,
  ): boolean {
    if (followers.length > FOLLOWERS_MAX) return false;
    const row = slot * COLUMNS;
    this.#setHeartbeat(row, heartbeat);
    this.#rows[row + ROUND] = round;
    this.#rows[row + ROUNDS] = 0;
    this.#rows[row + COUNT] = followers.length;
    this.#rows[row + CHECK_TICK] = -1;
    this.#rows[row + LEASE_BEFORE] = lease.leaseExpiresAtMs;
    this.#rows[row + LEASE_MS] = lease.leaseMs;
    let voters = 1;
    let at = slot * FOLLOWERS;
    for (const { id, node, recentActive, wasActive, votes } of followers) {
      if (votes) voters++;
      this.#followers[at + REPLICA] = id;
      this.#followers[at + ACKED_ROUND] = 0;
      this.#followers[at + FOLLOWER_NODE] = this.#numberOf(node);
      this.#followers[at + ACTIVITY] =
        (recentActive ? HEARD : 0) + (wasActive ? HEARD_BEFORE : 0) + (votes ? VOTES : 0);
      at += FOLLOWER_COLUMNS;
    }
    this.#rows[row + OTHERS] = voters >> 1;
    this.#states[slot] = LEADS;
    return true;
  }

  quiesceFollower(slot: number, leader: number, node: NodeId, heartbeat: QuiescedHeartbeat, tick: number): void {
    const row = slot * COLUMNS;
    this.#setHeartbeat(row, heartbeat);
    this.#rows[row + LEADER] = leader;
    this.#rows[row + NODE] = this.#numberOf(node);
    this.#rows[row + HEARD_TICK] = tick;
    this.#rows[row + HEARD_MS] = -1;
    this.#states[slot] = FOLLOWS;
  }

  /** The tick at which a follower at rest has last heard of its leader. */
  heardTick(slot: number): number {
    return whole(this.#rows[slot * COLUMNS + HEARD_TICK]!);
  }

  /** A follower is woken. @returns when it heard of its leader meanwhile, or undefined */
  wakeFollower(slot: number): { readonly tick: number; readonly nowMs: number } | undefined {
    const row = slot * COLUMNS;
    this.#states[slot] = AWAKE;
    const nowMs = this.#rows[row + HEARD_MS]!;
    return nowMs < 0 ? undefined : { tick: whole(this.#rows[row + HEARD_TICK]!), nowMs };
  }

  /** A leader that has rested from `sinceTick` to `tick` is woken. */
  wakeLeader(slot: number, sinceTick: number, tick: number): LeaderRest {
    const row = slot * COLUMNS;
    this.#states[slot] = AWAKE;
    const rounds = whole(this.#rows[row + ROUNDS]!);
    const checkTick = whole(this.#rows[row + CHECK_TICK]!);
    const followers: FollowerRest[] = [];
    for (let i = 0, at = slot * FOLLOWERS; i < this.#rows[row + COUNT]!; i++, at += FOLLOWER_COLUMNS) {
      const activity = this.#followers[at + ACTIVITY]!;
      followers.push({
        id: whole(this.#followers[at + REPLICA]!),
        answered: whole(this.#followers[at + ACKED_ROUND]!),
        recentActive: (activity & HEARD) !== 0,
        wasActive: (activity & HEARD_BEFORE) !== 0,
      });
    }
    return {
      ticks: tick - sinceTick,
      ticksSinceCheck: checkTick < 0 ? undefined : tick - checkTick,
      ticksSinceRound: tick - this.#roundTick,
      rounds,
      startsMs: rounds === 0 ? [] : this.#startsMs.slice(-rounds),
      followers,
    };
  }

  /**
   * A leader at rest asks itself whether it has heard from a majority, itself among them, since it did so last.
   * @returns when it is to do so next; undefined: it has not, which is for its core to know
   */
  checkQuorum(slot: number, tick: number): number | undefined {
    const followers = this.#followers;
    const end = slot * FOLLOWERS + this.#rows[slot * COLUMNS + COUNT]! * FOLLOWER_COLUMNS;
    let heard = 0;
    for (let at = slot * FOLLOWERS; at < end; at += FOLLOWER_COLUMNS) {
      if ((followers[at + ACTIVITY]! & HEARD) !== 0 && (followers[at + ACTIVITY]! & VOTES) !== 0) heard++;
    }
    if (heard < this.#rows[slot * COLUMNS + OTHERS]!) return undefined;
    for (let at = slot * FOLLOWERS; at < end; at += FOLLOWER_COLUMNS) {
      const activity = followers[at + ACTIVITY]!;
      followers[at + ACTIVITY] = (activity & VOTES) | ((activity & HEARD) === 0 ? 0 : HEARD_BEFORE);
    }
    this.#rows[slot * COLUMNS + CHECK_TICK] = tick;
    return this.roundTickFrom(tick + this.#electionTicks);
  }

  /** Until when a leader at rest has a lease: of rounds that were answered at rest, or the one it had when it began to. */
  leaseExpiresAtMs(slot: number): number {
    const before = this.#rows[slot * COLUMNS + LEASE_BEFORE]!;
    const leaseMs = this.#rows[slot * COLUMNS + LEASE_MS]!;
    if (leaseMs === 0 || before === Number.POSITIVE_INFINITY) return before;
    const startMs = this.#confirmedStartMs(slot);
    return startMs === undefined ? before : Math.max(before, startMs + leaseMs);
  }

  /** The replica has all that was acknowledged before this time on the clock of leases; -Infinity: unknown. */
  asOfMs(slot: number): number {
    return this.#rows[slot * COLUMNS + AS_OF]!;
  }

  /** It is known of a replica that is awake. See {@link RestTable.asOfMs}. */
  setAsOf(slot: number, ms: number): void {
    const at = slot * COLUMNS + AS_OF;
    if (ms > this.#rows[at]!) this.#rows[at] = ms;
  }

  /** When the last round began that a leader began at rest and a majority, itself among them, has answered; undefined: there was none. */
  #confirmedStartMs(slot: number): number | undefined {
    const row = slot * COLUMNS;
    const last = this.#rows[row + ROUND]!;
    const rounds = this.#rows[row + ROUNDS]!;
    const count = this.#rows[row + COUNT]!;
    const others = this.#rows[row + OTHERS]!;
    let confirmed = others === 0 ? last : 0;
    for (let i = 0, at = slot * FOLLOWERS; i < count; i++, at += FOLLOWER_COLUMNS) {
      const round = this.#followers[at + ACKED_ROUND]!;
      if (round <= confirmed || (this.#followers[at + ACTIVITY]! & VOTES) === 0) continue;
      if (this.#ackCount(slot, round) >= others) confirmed = round;
    }
    const ago = last - confirmed;
    return ago < rounds ? this.#startsMs[this.#startsMs.length - 1 - ago] : undefined;
  }

  /** How many of the voters that follow have answered `round` or a later one. */
  #ackCount(slot: number, round: number): number {
    let answered = 0;
    const count = this.#rows[slot * COLUMNS + COUNT]!;
    for (let i = 0, at = slot * FOLLOWERS; i < count; i++, at += FOLLOWER_COLUMNS) {
      if (this.#followers[at + ACKED_ROUND]! >= round && (this.#followers[at + ACTIVITY]! & VOTES) !== 0) answered++;
    }
    return answered;
  }

  /** Begins the rounds of this tick. @param isHeard whether anything may be sent: the disk does not stand still */
  tick(tick: number, leaseNowMs: number, canSend: boolean): void {
    if (tick % this.#heartbeatTicks !== 0) return;
    this.#roundTick = tick;
    this.#startsMs.push(leaseNowMs);
    if (this.#startsMs.length > this.#startsMax) this.#startsMs.shift();
    const rows = this.#rows;
    for (let slot = 0; slot < this.#end; slot++) {
      if (this.#states[slot] !== LEADS) continue;
      const row = slot * COLUMNS;
      rows[row + ROUND]!++;
      rows[row + ROUNDS]!++;
      // It has applied all there is.
      const isCurrent = leaseNowMs + WALL_STEP_MS < this.leaseExpiresAtMs(slot);
      if (isCurrent) rows[row + AS_OF] = leaseNowMs;
      if (canSend) this.#sendRound(slot, isCurrent);
    }
  }

  #sendRound(slot: number, isCurrent: boolean): void {
    const rows = this.#rows;
    const row = slot * COLUMNS;
    const sent = this.#takeSpare();
    sent.isResponse = false;
    sent.isCurrent = isCurrent;
    sent.groupId = rows[row + GROUP]!;
    sent.from = rows[row + SELF]!;
    sent.term = rows[row + TERM]!;
    sent.commit = rows[row + COMMIT]!;
    sent.context = rows[row + ROUND]!;
    sent.transfer = rows[row + TRANSFER]!;
    const count = rows[row + COUNT]!;
    for (let i = 0, at = slot * FOLLOWERS; i < count; i++, at += FOLLOWER_COLUMNS) {
      sent.to = this.#followers[at + REPLICA]!;
      this.#outbox.addHeartbeat(this.#nodes[this.#followers[at + FOLLOWER_NODE]!]!, sent);
    }
    this.#spare = sent;
  }

  /**
   * Takes a heartbeat, or an answer, that is for a replica at rest and tells it nothing new.
   * @param asOfMs it was sent after this time on the clock of leases; undefined: nobody knows
   * @returns false: it is for the core
   */
  take(
    node: NodeId,
    m: Readonly<HeartbeatNumbers>,
    tick: number,
    nowMs: number,
    canSend: boolean,
    asOfMs: number | undefined,
  ): boolean {
    const slot = this.#slots.get(m.groupId);
    if (slot === undefined) return false;
    const row = slot * COLUMNS;
    const rows = this.#rows;
    if (m.to !== rows[row + SELF] || m.term !== rows[row + TERM]) return false;
    const state = this.#states[slot];
    if (m.isResponse) return state === LEADS && this.#takeResponse(slot, node, m);
    if (state !== FOLLOWS || m.from !== rows[row + LEADER] || m.commit !== rows[row + COMMIT]) return false;
    if (m.transfer !== rows[row + TRANSFER] || this.#nodes[rows[row + NODE]!] !== node) return false;
    rows[row + HEARD_TICK] = tick;
    rows[row + HEARD_MS] = nowMs;
    if (m.isCurrent && asOfMs !== undefined) this.setAsOf(slot, asOfMs);
    if (canSend) this.#respond(node, m);
    return true;
  }

  #respond(node: NodeId, m: Readonly<HeartbeatNumbers>): void {
    const sent = this.#takeSpare();
    sent.isResponse = true;
    sent.isCurrent = false;
    sent.groupId = m.groupId;
    sent.from = m.to;
    sent.to = m.from;
    sent.term = m.term;
    sent.commit = 0;
    sent.context = m.context;
    sent.transfer = 0;
    this.#outbox.addHeartbeat(node, sent);
    this.#spare = sent;
  }

  #takeSpare(): HeartbeatNumbers {
    const spare = this.#spare ?? emptyHeartbeat();
    this.#spare = undefined;
    return spare;
  }

  #takeResponse(slot: number, node: NodeId, m: Readonly<HeartbeatNumbers>): boolean {
    const row = slot * COLUMNS;
    if (m.commit !== 0 || m.transfer !== 0 || m.context > this.#rows[row + ROUND]!) return false;
    for (let i = 0, at = slot * FOLLOWERS; i < this.#rows[row + COUNT]!; i++, at += FOLLOWER_COLUMNS) {
      if (this.#followers[at + REPLICA] !== m.from) continue;
      if (this.#nodes[this.#followers[at + FOLLOWER_NODE]!] !== node) return false;
      if (m.context > this.#followers[at + ACKED_ROUND]!) this.#followers[at + ACKED_ROUND] = m.context;
      this.#followers[at + ACTIVITY]! |= HEARD;
      return true;
    }
    return false;
  }

  #setHeartbeat(row: number, { term, commit, transfer }: QuiescedHeartbeat): void {
    this.#rows[row + TERM] = term;
    this.#rows[row + COMMIT] = commit;
    this.#rows[row + TRANSFER] = transfer;
  }

  #numberOf(node: NodeId): number {
    let number = this.#nodeNumbers.get(node);
    if (number === undefined) {
      number = this.#nodes.push(node) - 1;
      this.#nodeNumbers.set(node, number);
    }
    return number;
  }

  #grow(): void {
    const size = 2 * this.#states.length;
    const states = new Uint8Array(size);
    states.set(this.#states);
    this.#states = states;
    const rows = new Float64Array(size * COLUMNS);
    rows.set(this.#rows);
    this.#rows = rows;
    const followers = new Float64Array(size * FOLLOWERS);
    followers.set(this.#followers);
    this.#followers = followers;
  }
}
