import type { Clock, TimerHandle } from 'nori-io';
import { mustAscend } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';
import { LIGHT, type MemoryLimits } from '../../domain/memory-limits.js';
import type { NodeError } from '../../domain/node-error.js';
import { ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { Refusals } from '../admission/refusals.js';
import { inMicrotask } from '../time/waiting.js';

/** A group is stalled once requests have queued for so many ticks without its leader serving one. */
const STALLED_TICKS = 4;
const TICK_MS = ELECTION_TIMEOUT_MS / STALLED_TICKS;

/** A request that is to be forwarded. */
export interface Forwardable {
  readonly group: GroupId;
  /** What it holds of admission's budgets. 0 operations: nothing, as for the poll of a lock. */
  readonly operations: number;
  readonly bytes: number;
  readonly deadlineMs: number;
  /** The ID of its client, if it has one. */
  readonly clientId?: string | undefined;
  fail(error: NodeError): void;
}

/** The room that one request holds. */
export interface Reservation {
  /** Charges the request to another node. Undefined: its group has no known leader. */
  moveTo(nodeId: string | undefined): void;
  /** A node has served it, so its group is not stalled. */
  onServed(): void;
  release(): void;
}

interface Usage {
  operations: number;
  bytes: number;
  /** Of a group: the ticks in which its requests have queued since it last served one. */
  silentTicks: number;
  /** Of a group: the node to which its latest request went, or was to go. */
  leader: string | undefined;
}

type Start = (reservation: Reservation, hasQueued: boolean) => void;

interface Queued {
  readonly request: Forwardable;
  readonly sinceMs: number;
  readonly start: Start;
}

/** The queued requests of one client for one group. Those before `head` have left. */
interface Lane {
  readonly group: GroupId;
  queued: Queued[];
  head: number;
}

const NO_RESERVATION: Reservation = { moveTo: () => {}, onServed: () => {}, release: () => {} };

const noUsage = (): Usage => ({ operations: 0, bytes: 0, silentTicks: 0, leader: undefined });

const usageOf = <Key>(all: Map<Key, Usage>, key: Key): Usage => {
  if (!all.has(key)) all.set(key, noUsage());
  return all.get(key)!;
};

const charge = (usage: Usage, sign: 1 | -1, operations: number, bytes: number): void => {
  usage.operations += sign * operations;
  usage.bytes += sign * bytes;
  globalThis.NORI_CHECKS && mustAscend('0 <= forwarded bytes', 0, usage.bytes);
};

/** Requests without a client ID are told apart only by their size. */
const laneNameOf = ({ group, clientId, bytes }: Forwardable): string =>
  `${group} ${clientId ?? (bytes > LIGHT.bytes ? 'large' : 'small')}`;

/**
 * Keeps the forwarded requests of a stalled group or a frozen node from holding up all others (docs/rules.md, 13).
 *
 * A forwarded request holds its part of admission's budgets until it has a result. For example, a stream sends puts for
 * all groups, and the leader of one never responds. Those puts accumulate until the stream's share is full, and the
 * node stops reading it. Refusing every request above a fixed share would prevent that, but would also refuse a burst
 * for a leader that works. So:
 *
 * 1. A request is sent while the usage of its group plus that of its target node is below what is still free. One
 *    group therefore gets at most a third of the limit and one node at most half, and each leaves room for the next.
 * 2. Any other request queues. Clients take turns, so that a lock's renewal does not wait behind a bulk load.
 * 3. If a group serves no request for an election timeout, its queued requests are refused. They were never sent.
 *    Until it serves one again or has none in flight, those without room are refused at once.
 *
 * A cluster's only group can hold up no other, so only admission limits it.
 */
export class ForwardingBulkhead {
  readonly #limits: MemoryLimits;
  readonly #clock: Clock;
  readonly #refusals: Refusals;
  readonly #hasOneGroup: boolean;
  readonly #total = noUsage();
  readonly #groups = new Map<GroupId, Usage>();
  readonly #nodes = new Map<string | undefined, Usage>();
  /** In the order of their turns. None is empty. */
  readonly #lanes = new Map<string, Lane>();
  #isWakeDue = false;
  #timer: TimerHandle | undefined;

  constructor(limits: MemoryLimits, clock: Clock, refusals: Refusals, hasOneGroup: boolean = false) {
    this.#limits = limits;
    this.#clock = clock;
    this.#refusals = refusals;
    this.#hasOneGroup = hasOneGroup;
  }

  /** Calls either `start` or the request's `fail`, now or later. @param nodeId the expected leader */
  enter(request: Forwardable, nodeId: string | undefined, start: Start): void {
    const { group } = request;
    if (this.#hasOneGroup || request.operations === 0) {
      start(NO_RESERVATION, false);
      return;
    }
    const ofGroup = usageOf(this.#groups, group);
    if (ofGroup.leader !== nodeId) this.#wake();
    ofGroup.leader = nodeId;
    const lane = this.#lanes.size === 0 ? undefined : this.#lanes.get(laneNameOf(request));
    if (lane === undefined && this.#hasRoom(group)) start(this.#reserve(request), false);
    else if (ofGroup.silentTicks >= STALLED_TICKS) this.#refuse(request);
    else {
      const queued = { request, sinceMs: this.#clock.monotonic(), start };
      if (lane === undefined) this.#lanes.set(laneNameOf(request), { group, queued: [queued], head: 0 });
      else lane.queued.push(queued);
      this.#startTimer();
    }
  }

  #hasRoom(group: GroupId): boolean {
    const { forwardedOperations, forwardedBytes } = this.#limits;
    const ofGroup = usageOf(this.#groups, group);
    const ofNode = usageOf(this.#nodes, ofGroup.leader);
    return (
      ofGroup.operations + ofNode.operations < forwardedOperations - this.#total.operations &&
      ofGroup.bytes + ofNode.bytes < forwardedBytes - this.#total.bytes
    );
  }

  #reserve(request: Forwardable): Reservation {
    const { bytes } = request;
    // One batch can exceed the whole limit, and would leave no room for any other group.
    const operations = Math.min(request.operations, Math.ceil(this.#limits.forwardedOperations / 3));
    const ofGroup = usageOf(this.#groups, request.group);
    let ofNode = usageOf(this.#nodes, ofGroup.leader);
    for (const usage of [this.#total, ofGroup, ofNode]) charge(usage, 1, operations, bytes);
    return {
      moveTo: (next) => {
        charge(ofNode, -1, operations, bytes);
        ofNode = usageOf(this.#nodes, next);
        charge(ofNode, 1, operations, bytes);
        ofGroup.leader = next ?? ofGroup.leader;
        this.#wake();
      },
      onServed: () => {
        ofGroup.silentTicks = 0;
      },
      release: () => {
        for (const usage of [this.#total, ofGroup, ofNode]) charge(usage, -1, operations, bytes);
        // Otherwise a group that has recovered unseen would have its next burst refused.
        if (ofGroup.operations === 0) ofGroup.silentTicks = 0;
        this.#wake();
      },
    };
  }

  #refuse(request: Forwardable): void {
    const message =
      `Too many forwarded requests are waiting for Raft group ${request.group} or its leader. ` +
      'The request was not applied. Try again later.';
    request.fail(this.#refusals.full(message));
  }

  /** Starts the queued requests that have room. A microtask runs before any new request can take it. */
  #wake(): void {
    if (this.#isWakeDue || this.#lanes.size === 0) return;
    this.#isWakeDue = true;
    inMicrotask(() => {
      this.#isWakeDue = false;
      // A lane that has had its turn moves to the end, where this loop meets it again.
      for (const [name, lane] of this.#lanes) this.#takeTurn(name, lane);
    });
  }

  #takeTurn(name: string, lane: Lane): void {
    const { request, sinceMs, start } = lane.queued[lane.head]!;
    if (!this.#hasRoom(lane.group)) return;
    if (2 * ++lane.head >= lane.queued.length) {
      lane.queued = lane.queued.slice(lane.head);
      lane.head = 0;
    }
    this.#lanes.delete(name);
    if (lane.queued.length > 0) this.#lanes.set(name, lane);
    const refusal = this.#refusals.ifLate(sinceMs, request.deadlineMs);
    if (refusal === undefined) start(this.#reserve(request), true);
    else request.fail(refusal);
  }

  #startTimer(): void {
    this.#timer ??= this.#clock.setTimer(TICK_MS, () => this.#tick(), { unref: true });
  }

  #tick(): void {
    this.#timer = undefined;
    const lanes = [...this.#lanes];
    for (const group of new Set(lanes.map(([, lane]) => lane.group))) usageOf(this.#groups, group).silentTicks++;
    for (const [name, { group, queued, head }] of lanes) {
      if (usageOf(this.#groups, group).silentTicks < STALLED_TICKS) continue;
      this.#lanes.delete(name);
      for (const { request } of queued.slice(head)) this.#refuse(request);
    }
    // A group that has only lacked room has no request in flight whose end would reset it.
    for (const [, { group }] of lanes) {
      const usage = usageOf(this.#groups, group);
      if (usage.operations === 0 && usage.silentTicks >= STALLED_TICKS) usage.silentTicks = 0;
    }
    if (this.#lanes.size > 0) this.#startTimer();
  }
}
