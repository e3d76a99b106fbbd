import { type FollowerProgress, isResponding } from '../../core/progress.js';
import type { PeerLags } from '../flow-control/peer-lag.js';
import type { GroupDriver } from '../group-driver.js';
import type { DriverClock, NodeId } from '../ports.js';

/** A replica that lacks more committed bytes than this is not a target. */
const REPLICA_DEBT_BYTES_MAX = 512 * 1024;
/** A node that lacks more than this over all groups would be a slow leader, even of a group that is up to date. */
const NODE_DEBT_BYTES_MAX = 8 * 1024 * 1024;
/** Node debts are measured at most this often. */
const DEBTS_REFRESH_MS = 20;
const BACKOFF_MIN_MS = 500;
const BACKOFF_MAX_MS = 8_000;

/** The delay before the next offer to a target that has not taken over, given the previous delay. */
export const nextBackoffMs = (previousMs: number | undefined): number =>
  previousMs === undefined ? BACKOFF_MIN_MS : Math.min(2 * previousMs, BACKOFF_MAX_MS);

interface Backoff {
  delayMs: number;
  untilMs: number;
  /** The group whose transfer tests whether the node accepts leadership again. */
  trial: GroupDriver | undefined;
}

/**
 * Chooses the targets of the leadership transfers that a node starts by itself.
 *
 * A group rejects proposals from the start of a transfer until the target has all entries and is elected. So a target
 * must be nearly up to date. A node that declined or ignored a transfer from {@link LeaderTransfers.start} is retried
 * with exponential backoff, one group at a time.
 */
export class LeaderTransfers {
  readonly #clock: DriverClock;
  readonly #lags: PeerLags;
  /** Transfers in progress, with the node of the target. */
  readonly #pending = new Map<GroupDriver, NodeId>();
  readonly #backoffs = new Map<NodeId, Backoff>();
  #debts: ReadonlyMap<NodeId, number> = new Map();
  #debtsAtMs = Number.NEGATIVE_INFINITY;
  /** See `MultiRaft.setLeaderPenalties`. */
  penalties: ReadonlyMap<NodeId, number> = new Map();

  constructor(clock: DriverClock, lags: PeerLags) {
    this.#clock = clock;
    this.#lags = lags;
  }

  /** Ids of the voters that can take over promptly: by lowest penalty, nodes that keep up, and greatest match. */
  candidates(group: GroupDriver): number[] {
    const close = group.quiescence.peek.progress.filter((follower) => isClose(group, follower));
    // Rotate by group, so that equally good candidates get equal shares.
    close.push(...close.splice(0, group.groupId % Math.max(1, close.length)));
    const lags = ({ id }: FollowerProgress): number => Number(this.#isLagging(group.nodeOf(id)));
    const penalty = ({ id }: FollowerProgress): number => this.penaltyOf(group.nodeOf(id));
    return close.sort((a, b) => penalty(a) - penalty(b) || lags(a) - lags(b) || b.match - a.match).map(({ id }) => id);
  }

  penaltyOf(node: NodeId | undefined): number {
    return node === undefined ? 0 : (this.penalties.get(node) ?? 0);
  }

  /** Whether the node of a replica has no penalty, keeps up and is not being backed off from. */
  acceptsTransfers(group: GroupDriver, replicaId: number): boolean {
    const node = group.nodeOf(replicaId);
    return this.penaltyOf(node) === 0 && !this.#isBackedOff(node) && !this.#isLagging(node);
  }

  start(group: GroupDriver, replicaId: number): void {
    const node = group.nodeOf(replicaId);
    group.transferLeader(replicaId);
    if (node === undefined) return;
    this.#pending.set(group, node);
    const backoff = this.#backoffs.get(node);
    if (backoff !== undefined) backoff.trial = group;
  }

  /** Records the outcome of transfers that have ended. Called each tick, before new transfers start. */
  tick(): void {
    for (const [group, node] of this.#pending) {
      const isLeader = group.role === 'leader' && group.failure === undefined;
      if (isLeader && group.quiescence.peek.transferee !== 0) continue;
      this.#pending.delete(group);
      if (isLeader) this.#backOff(node, group);
      else this.#backoffs.delete(node);
    }
  }

  #backOff(node: NodeId, group: GroupDriver): void {
    const backoff = this.#backoffs.get(node);
    // Transfers that started together count as one failure.
    if (backoff !== undefined && backoff.trial !== group) return;
    const delayMs = nextBackoffMs(backoff?.delayMs);
    this.#backoffs.set(node, { delayMs, untilMs: this.#clock.monotonic() + delayMs, trial: undefined });
  }

  #isBackedOff(node: NodeId | undefined): boolean {
    const backoff = node === undefined ? undefined : this.#backoffs.get(node);
    return backoff !== undefined && (backoff.trial !== undefined || this.#clock.monotonic() < backoff.untilMs);
  }

  #isLagging(node: NodeId | undefined): boolean {
    const nowMs = this.#clock.monotonic();
    if (nowMs - this.#debtsAtMs >= DEBTS_REFRESH_MS) {
      this.#debtsAtMs = nowMs;
      this.#debts = this.#lags.respondingDebts();
    }
    return node !== undefined && (this.#debts.get(node) ?? 0) > NODE_DEBT_BYTES_MAX;
  }
}

/** Whether a replica is a voter that responds and receives entries, however far behind it is. */
function isReplicatingVoter(group: GroupDriver, follower: FollowerProgress): boolean {
  const { id, learner, state } = follower;
  return id !== group.replicaId && !learner && state === 'replicate' && isResponding(follower);
}

function isClose(group: GroupDriver, follower: FollowerProgress): boolean {
  return isReplicatingVoter(group, follower) && group.followers.replayBytes(follower) <= REPLICA_DEBT_BYTES_MAX;
}

const POLL_MS = 20;
/** A target that has not taken over within this time is skipped for the next candidate. */
const OFFER_MS = 250;

/** Offers each leadership once, to its best candidate. */
export const transferLeaderships = (groups: Iterable<GroupDriver>, transfers: LeaderTransfers): void => {
  for (const group of groups) {
    if (group.role !== 'leader') continue;
    const [target] = transfers.candidates(group);
    if (target !== undefined) group.transferLeader(target);
  }
};

/**
 * Transfers the leaderships of a node that is about to close, so that no group waits for an election. Tries each
 * group's candidates, best first, until no leadership is left that another replica could take. After the first round
 * it states its unfitness, so that ineligible replicas accept too.
 * @param groups the groups of this node; called on each poll
 * @returns how many are still led here: they have no follower, or none took over within `timeoutMs`
 */
export const handOver = async (
  groups: () => Iterable<GroupDriver>,
  transfers: LeaderTransfers,
  clock: DriverClock,
  timeoutMs: number,
): Promise<number> => {
  const startMs = clock.monotonic();
  const offers = new Map<GroupDriver, { readonly tried: readonly number[]; readonly atMs: number }>();
  const repeated = new Set<GroupDriver>();
  for (;;) {
    let led = 0;
    let waiting = 0;
    const nowMs = clock.monotonic();
    for (const group of groups()) {
      if (group.failure !== undefined || group.role !== 'leader' || group.isSoleVoter) continue;
      led++;
      const { progress, transferee } = group.core;
      // A voter that lags is worth waiting for: it may catch up in time.
      if (!progress.some((follower) => isReplicatingVoter(group, follower))) continue;
      waiting++;
      const { tried = [], atMs = Number.NEGATIVE_INFINITY } = offers.get(group) ?? {};
      const isRecent = nowMs - atMs < OFFER_MS;
      if (transferee !== 0 && isRecent) continue;
      const candidates = transfers.candidates(group);
      const untried = candidates.find((id) => !tried.includes(id));
      // Once all have been tried, start over after a pause.
      const target = untried ?? (transferee === 0 && !isRecent ? candidates[0] : undefined);
      if (target === undefined) continue;
      offers.set(group, { tried: untried === undefined ? [target] : [...tried, target], atMs: nowMs });
      if (untried === undefined) repeated.add(group);
      group.offerLeadership(target, repeated.has(group) ? group.candidacy.unfitness : 0);
    }
    if (waiting === 0 || nowMs - startMs >= timeoutMs) return led;
    await new Promise<void>((resolve) => clock.setTimer(POLL_MS, resolve));
  }
};
