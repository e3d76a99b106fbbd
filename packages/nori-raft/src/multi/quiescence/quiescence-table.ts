import { none } from '../../short-list.js';
import type { Activity, FollowerRest, LeaderRest } from '../../types.js';
import { WALL_STEP_MS } from '../lease/lease-clock.js';
import type { NodeId } from '../ports.js';
import { emptyHeartbeat, type HeartbeatNumbers } from '../wire/frame-format.js';
import type { Outbox } from '../wire/outbox.js';

/** A group with more followers does not quiesce. */
const FOLLOWERS_MAX = 6;

const AWAKE = 0;
const LEADS = 1;
const FOLLOWS = 2;

// Columns of a replica's row. From the sixth on, leaders and followers use them differently. `AS_OF` is valid in every
// state.
const GROUP = 0;
const SELF = 1;
const TERM = 2;
const COMMIT = 3;
const TRANSFER = 4;
/** Number of the last round. */
const ROUND = 5;
/** Rounds started while quiesced. */
const ROUNDS = 6;
const COUNT = 7;
/** Tick of the last successful quorum check; -1: none since quiescing. */
const CHECK_TICK = 8;
/** Number of other voters needed for a majority. */
const OTHERS = 9;
/** The lease expiry at the time of quiescing, and the one after the round that was last then. */
const LEASE_BEFORE = 10;
const LEASE_PENDING = 11;
const LEADER = 5;
const HEARD_MS = 6;
const HEARD_TICK = 7;
const NODE = 8;
/** The end of the longest promise that the heartbeats asked for. */
const PROMISED_UNTIL = 9;
/** The replica has all writes acknowledged before this time. */
const AS_OF = 12;
const COLUMNS = 13;

// Columns for each follower of a quiesced leader.
const REPLICA = 0;
const ACKED_ROUND = 1;
const FOLLOWER_NODE = 2;
/** Bit set of `HEARD`, `HEARD_BEFORE` and `VOTES`. */
const ACTIVITY = 3;
const FOLLOWER_COLUMNS = 4;
const FOLLOWERS = FOLLOWERS_MAX * FOLLOWER_COLUMNS;

/** The follower has responded since the last quorum check. */
const HEARD = 1;
/** It responded between the last two checks. */
const HEARD_BEFORE = 2;
const VOTES = 4;

/**
 * Converts a column value to a small integer if possible. V8 otherwise stores a value read from a `Float64Array` as a
 * heap number wherever it is kept.
 */
function whole(value: number): number {
  const small = value | 0;
  return small === value ? small : value;
}

/** The heartbeat fields that stay constant while a group is quiesced. */
export interface QuiescedHeartbeat {
  readonly term: number;
  readonly commit: number;
  readonly transfer: number;
}

export interface QuiescedFollower extends Activity {
  readonly id: number;
  readonly node: NodeId;
  readonly votes: boolean;
}

/** A leader's lease at the time of quiescing; see `RaftCore`. */
export interface QuiescedLease {
  readonly leaseExpiresAtMs: number;
  readonly pendingLeaseEndMs: number;
}

/**
 * Exchanges the heartbeats of quiesced (idle) replicas without running their cores. The state that this needs is held
 * in typed arrays, so that a thousand groups fit in the CPU cache.
 *
 * 1. A leader quiesces when all followers have its whole log, all of it is applied, and no request is pending. A
 *    follower quiesces after a heartbeat that left it nothing to do. `QuiescibleCore` copies their state here.
 * 2. `startRounds` starts a round for each quiesced leader. All start on the same tick, so they share few frames.
 * 3. `take` handles a heartbeat that equals the previous one except for its round, and responds to it. For a leader, it
 *    records the response.
 * 4. Any other message, a request, an election timeout or a failed quorum check wakes the replica. The core first
 *    receives the rounds, responses and ticks that it missed.
 *
 * Invariants:
 * - Peers see ordinary Raft heartbeats, one per group, follower and round. They cannot tell that a replica is quiesced.
 * - A woken core is in the same state as if it had exchanged the heartbeats itself.
 * - A lease still runs from the start of a round that a quorum of that group acknowledged.
 * - Nothing is sent while the disk is stalled or full.
 */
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
  /** Lease ends of the latest rounds, oldest first. */
  readonly #leaseEndsMs: number[] = [];
  #roundTick = 0;
  readonly #leaseEndsMax: number;
  /** A reusable heartbeat. It is taken out while in use, because a synchronous transport may re-enter. */
  #scratch: HeartbeatNumbers | undefined;

  /** @param electionTicks the interval of quorum checks, which no lease exceeds */
  constructor(outbox: Outbox, heartbeatTicks: number, electionTicks: number) {
    this.#outbox = outbox;
    this.#heartbeatTicks = heartbeatTicks;
    this.#electionTicks = electionTicks;
    this.#leaseEndsMax = electionTicks + 3;
  }

  /**
   * Registers a replica, initially awake.
   * @returns its slot
   */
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

  /** The first tick at or after `tick` on which rounds start at the ordinary interval. */
  roundTickFrom(tick: number): number {
    return Math.ceil(tick / this.#heartbeatTicks) * this.#heartbeatTicks;
  }

  /**
   * Quiesces a leader, which must be a voter.
   * @param round the last round that it started
   * @returns false if it has too many followers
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
    this.#rows[row + LEASE_PENDING] = lease.pendingLeaseEndMs;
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
    this.#rows[row + PROMISED_UNTIL] = 0;
    this.#states[slot] = FOLLOWS;
  }

  /** The tick at which a quiesced follower last heard from its leader. */
  heardTick(slot: number): number {
    return whole(this.#rows[slot * COLUMNS + HEARD_TICK]!);
  }

  /**
   * Wakes a follower.
   * @returns when it last heard from its leader while quiesced, if at all, and the promise from then on
   */
  wakeFollower(
    slot: number,
  ): { readonly tick: number; readonly nowMs: number; readonly promiseMs: number } | undefined {
    const row = slot * COLUMNS;
    this.#states[slot] = AWAKE;
    const nowMs = this.#rows[row + HEARD_MS]!;
    if (nowMs < 0) return undefined;
    return { tick: whole(this.#rows[row + HEARD_TICK]!), nowMs, promiseMs: this.#rows[row + PROMISED_UNTIL]! - nowMs };
  }

  /** Wakes a leader that was quiesced from `sinceTick` to `tick`. */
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
      startsMs: none(),
      leaseEndsMs: rounds === 0 ? none() : this.#leaseEndsMs.slice(-rounds),
      followers,
    };
  }

  /**
   * Checks that a quiesced leader has heard from a majority, counting itself, since the last check.
   * @returns the tick of the next check; undefined if the check failed and the core must be woken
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

  /** A quiesced leader's lease expiry: from a round acknowledged since quiescing, or else its earlier lease. */
  leaseExpiresAtMs(slot: number): number {
    const before = this.#rows[slot * COLUMNS + LEASE_BEFORE]!;
    return Math.max(before, this.#confirmedEndMs(slot));
  }

  /** The replica has all writes acknowledged before this time on the lease clock. -Infinity: unknown. */
  asOfMs(slot: number): number {
    return this.#rows[slot * COLUMNS + AS_OF]!;
  }

  /** Advances {@link QuiescenceTable.asOfMs}. */
  setAsOf(slot: number, ms: number): void {
    const at = slot * COLUMNS + AS_OF;
    if (ms > this.#rows[at]!) this.#rows[at] = ms;
  }

  /** Lease end of the latest round that a majority has acknowledged since quiescing; 0: none. */
  #confirmedEndMs(slot: number): number {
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
    if (ago < rounds) return this.#leaseEndsMs[this.#leaseEndsMs.length - 1 - ago] ?? 0;
    // A leader quiesces right after it has started a round. The lease before that one does not last until the next.
    return ago === rounds ? this.#rows[row + LEASE_PENDING]! : 0;
  }

  /** Number of other voters that have acknowledged `round` or a later one. */
  #ackCount(slot: number, round: number): number {
    let answered = 0;
    const count = this.#rows[slot * COLUMNS + COUNT]!;
    for (let i = 0, at = slot * FOLLOWERS; i < count; i++, at += FOLLOWER_COLUMNS) {
      if (this.#followers[at + ACKED_ROUND]! >= round && (this.#followers[at + ACTIVITY]! & VOTES) !== 0) answered++;
    }
    return answered;
  }

  /**
   * Starts a round for each quiesced leader.
   * @param canSend false while the disk is stalled or full
   */
  startRounds(tick: number, leaseNowMs: number, leaseEndMs: number, canSend: boolean): void {
    this.#roundTick = tick;
    this.#leaseEndsMs.push(leaseEndMs);
    if (this.#leaseEndsMs.length > this.#leaseEndsMax) this.#leaseEndsMs.shift();
    const rows = this.#rows;
    for (let slot = 0; slot < this.#end; slot++) {
      if (this.#states[slot] !== LEADS) continue;
      const row = slot * COLUMNS;
      rows[row + ROUND]!++;
      rows[row + ROUNDS]!++;
      // A quiesced leader has applied all entries, so only the lease matters.
      const isCurrent = leaseNowMs + WALL_STEP_MS < this.leaseExpiresAtMs(slot);
      if (isCurrent) rows[row + AS_OF] = leaseNowMs;
      if (canSend) this.#sendRound(slot, isCurrent);
    }
  }

  #sendRound(slot: number, isCurrent: boolean): void {
    const rows = this.#rows;
    const row = slot * COLUMNS;
    const sent = this.#takeScratch();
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
    this.#scratch = sent;
  }

  /**
   * Handles a heartbeat or response that has no news for a quiesced replica.
   * @param asOfMs a time on the lease clock before it was sent, if known
   * @returns false if the core must handle it
   */
  take(
    node: NodeId,
    m: Readonly<HeartbeatNumbers>,
    tick: number,
    nowMs: number,
    promiseMs: number,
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
    rows[row + PROMISED_UNTIL] = Math.max(rows[row + PROMISED_UNTIL]!, nowMs + promiseMs);
    if (m.isCurrent && asOfMs !== undefined) this.setAsOf(slot, asOfMs);
    if (canSend) this.#respond(node, m);
    return true;
  }

  #respond(node: NodeId, m: Readonly<HeartbeatNumbers>): void {
    const sent = this.#takeScratch();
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
    this.#scratch = sent;
  }

  #takeScratch(): HeartbeatNumbers {
    const scratch = this.#scratch ?? emptyHeartbeat();
    this.#scratch = undefined;
    return scratch;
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
