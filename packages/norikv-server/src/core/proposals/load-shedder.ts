import type { GroupId } from '../../domain/cluster/groups.js';
import { LIGHT } from '../../domain/memory-limits.js';
import type { NodeError } from '../../domain/node-error.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { Refusals } from '../admission/refusals.js';
import type { GroupQueues } from './group-queues.js';
import { isInternal, type Proposal, proposalBytes } from './proposal.js';
import { failRequest } from './respond.js';

/** A request costs about as much as this many bytes of values. */
const REQUEST_COST = 4 * 1024;
/** A client whose queued writes cost no more is light. */
const LIGHT_COST = LIGHT.bytes + LIGHT.operations * REQUEST_COST;
/** So is one that has no more than this part of an equal share of the queue. */
const LIGHT_PART = 1 / 4;
/** What may overtake at once, so that the busy clients still advance. */
const OVERTAKING_COST_MAX = 128 * REQUEST_COST;
/** A review takes time in proportion to the queue, so it is repeated only after a millisecond for so many requests. */
const REQUESTS_PER_MS = 500;
/** Refusals shorten the queue. The group still counts as overloaded for this long, or it would accept them all again. */
const MEMORY_MS = 1_000;
/** The rate is an average over about this long, and is unknown before a tenth of it. */
const RATE_MS = 2_000;
/** A write is refused early only if even this part of its expected wait is too long. Each review judges it again. */
const WAIT_PART = 0.75;
/** A paced write is refused if it would wait for more than this part of the time to its deadline, or the maximum. */
const PACED_WAIT_PART = 0.75;
const PACED_WAIT_MS_MAX = 10_000;
/** The expected wait is at most this multiple of the backlog's age, or one brief stall would refuse a whole burst. */
const HORIZON_FACTOR = 2;

interface Backlog {
  readonly sinceMs: number;
  /** When the log last left writes in the queue, or one was refused. */
  overloadedMs: number;
  reviewedMs: number;
  /** Since when the queue has waited for the log. Undefined while it is empty. */
  waitingSinceMs: number | undefined;
  /** What has left the queue recently, and how long that took. */
  cost: number;
  elapsedMs: number;
}

const costOf = (request: Proposal): number => REQUEST_COST + proposalBytes(request);

/** Writes without a client ID are told apart only by their size. */
const clientOf = (request: Proposal): string =>
  request.identity?.clientId ?? (proposalBytes(request) > LIGHT.bytes ? 'large' : 'small');

/**
 * Orders and trims the queue of a group that gets more writes than its log takes (docs/rules.md, 24).
 *
 * In a plain queue, a lock's renewal would wait behind a bulk load. And beyond the group's capacity, every write would
 * reach the log just before its deadline, so that all would be applied and none acknowledged in time. So a review:
 *
 * 1. moves the writes of clients that have few to the front;
 * 2. refuses each write whose time would not last for the writes ahead of it and for its commit.
 *
 * The wait follows from the measured rate of the log. While a group is paced, it also follows from the pacer's rate,
 * which is known at once.
 *
 * A group whose log takes all its writes at once has no state here.
 */
export class LoadShedder {
  readonly #queues: GroupQueues;
  readonly #refusals: Refusals;
  readonly #log: Pick<ReplicatedLog, 'commitMs' | 'pacedRate'>;
  readonly #byGroup = new Map<GroupId, Backlog>();

  constructor(queues: GroupQueues, refusals: Refusals, log: Pick<ReplicatedLog, 'commitMs' | 'pacedRate'>) {
    this.#queues = queues;
    this.#refusals = refusals;
    this.#log = log;
  }

  /** Call when the log does not take the queued writes. */
  onHeld(nowMs: number): void {
    for (const group of this.#queues.byGroup.keys()) this.onWaiting(group, nowMs);
  }

  /** Call when a group's writes must wait, even if the log takes those of other groups. */
  onWaiting(group: GroupId, nowMs: number): void {
    let backlog = this.#byGroup.get(group);
    if (backlog === undefined) {
      backlog = { sinceMs: nowMs, overloadedMs: nowMs, reviewedMs: 0, waitingSinceMs: nowMs, cost: 0, elapsedMs: 0 };
      this.#byGroup.set(group, backlog);
    }
    backlog.overloadedMs = nowMs;
    backlog.waitingSinceMs ??= nowMs;
  }

  /** Call when writes have left a group's queue for the log. */
  onTaken(group: GroupId, requests: number, bytes: number, nowMs: number): void {
    const backlog = this.#byGroup.size === 0 ? undefined : this.#byGroup.get(group);
    if (backlog?.waitingSinceMs === undefined) return;
    // A longer wait is a stall, which says nothing about the rate after it.
    const elapsedMs = Math.min(nowMs - backlog.waitingSinceMs, RATE_MS / 4);
    const kept = 1 - elapsedMs / RATE_MS;
    backlog.cost = backlog.cost * kept + requests * REQUEST_COST + bytes;
    backlog.elapsedMs = backlog.elapsedMs * kept + elapsedMs;
    backlog.waitingSinceMs = this.#queues.byGroup.has(group) ? nowMs : undefined;
  }

  /** Call before a batch is packed. */
  review(nowMs: number): void {
    if (this.#byGroup.size === 0) return;
    for (const [group, backlog] of this.#byGroup) {
      const queue = this.#queues.byGroup.get(group);
      if (queue === undefined) backlog.waitingSinceMs = undefined;
      if (backlog.waitingSinceMs === undefined && nowMs - backlog.overloadedMs > MEMORY_MS) this.#byGroup.delete(group);
      else if (queue !== undefined && nowMs - backlog.reviewedMs >= Math.floor(queue.length / REQUESTS_PER_MS)) {
        this.#review(group, queue, backlog, nowMs);
      }
    }
  }

  #review(group: GroupId, queue: readonly Proposal[], backlog: Backlog, nowMs: number): void {
    backlog.reviewedMs = nowMs;
    const costs = new Map<string, number>();
    for (const request of queue) {
      const client = clientOf(request);
      costs.set(client, (costs.get(client) ?? 0) + costOf(request));
    }
    let totalCost = 0;
    for (const cost of costs.values()) totalCost += cost;
    const lightCost = Math.max(LIGHT_COST, (LIGHT_PART * totalCost) / costs.size);
    const msPerCost = backlog.elapsedMs < RATE_MS / 10 ? 0 : backlog.elapsedMs / backlog.cost;
    // Doubled, because commits vary, and a result is useless unless it also reaches the client before the deadline.
    const commitMs = Math.min(2 * this.#log.commitMs(group), MEMORY_MS);
    const horizonMs = HORIZON_FACTOR * (nowMs - backlog.sinceMs);
    const pacedMsPerByte = 1000 / this.#log.pacedRate(group);
    const otherBytes = this.#queues.bytes - (totalCost - queue.length * REQUEST_COST);
    const first: Proposal[] = [];
    const others: Proposal[] = [];
    const refused = new Map<Proposal, NodeError>();
    let overtaking = 0;
    let ahead = 0;
    let aheadBytes = 0;
    for (const request of queue) {
      const overtakes = overtaking < OVERTAKING_COST_MAX && costs.get(clientOf(request))! <= lightCost;
      const waitMs = Math.min(WAIT_PART * (overtakes ? overtaking : ahead) * msPerCost, horizonMs);
      // A light write adds little load, and may renew a lock. So a slow recent commit is no reason to refuse it.
      const neededMs = overtakes ? waitMs : waitMs + commitMs;
      // The groups take turns, so each of the others sends as many bytes first, if it has them.
      const pacedBytes = aheadBytes + Math.min(otherBytes, aheadBytes * (this.#queues.byGroup.size - 1));
      const pacedMs = overtakes ? 0 : pacedBytes * pacedMsPerByte;
      const leftMs = request.deadlineMs - nowMs;
      // The packer fails a write whose deadline has passed already, and needs no allowance for that.
      if (isInternal(request) || leftMs <= 0) first.push(request);
      else if (pacedMs > Math.min(PACED_WAIT_MS_MAX, PACED_WAIT_PART * leftMs)) {
        refused.set(request, this.#refusals.paced(group, pacedMs));
      } else if (leftMs < neededMs) refused.set(request, this.#refusals.late(neededMs));
      else {
        aheadBytes += proposalBytes(request);
        ahead += costOf(request);
        if (overtakes) overtaking += costOf(request);
        (overtakes ? first : others).push(request);
      }
    }
    this.#queues.replace(group, first.concat(others), refused.keys());
    if (refused.size > 0) backlog.overloadedMs = nowMs;
    for (const [request, error] of refused) failRequest(request, error);
  }
}
