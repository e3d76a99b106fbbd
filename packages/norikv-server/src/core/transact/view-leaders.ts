import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { ReadConsistency } from '../../domain/kv/read.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { AttemptId } from '../../domain/txn/step.js';
import type { Baseline } from '../../domain/txn/view.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { Conflict, GroupsRange, ValidateRequest, Validation, ViewCalls } from '../../ports/view-calls.js';
import { type LeaderLocator, LeaderReplaced } from '../leaders/leader-locator.js';
import type { Router } from '../requests/router.js';
import type { Store } from '../store/store.js';
import { within } from '../time/waiting.js';
import { groupsOf, withoutOverlaps } from './ranges.js';

/** How long views wait for a member's baseline. After one such timeout, none waits for it until it responds again. */
const BASELINE_TIMEOUT_MS = 500;
/** The timeout of a validation, during which a commit holds its locks. */
const VALIDATE_MS_MAX = SLOW_FAILOVER_MS;
const REROUTES_MAX = 2;
const RETRY_AFTER_MS = 50;

export interface ViewLeadersDependencies {
  readonly leaders: LeaderLocator;
  readonly router: Router;
  readonly store: Store;
  readonly clock: Clock;
  readonly groups: readonly GroupId[];
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable' | 'membersOf'>;
  /** The calls of a member, which may be this one. */
  readonly callsOf: (member: MemberId) => ViewCalls;
}

interface Peer {
  /** The last baseline that it has sent. Undefined after a failed call. */
  baseline?: Baseline | undefined;
  hasCallInFlight: boolean;
  isUnresponsive: boolean;
  /** The wait for the call in flight, or the last one. */
  round: Promise<unknown>;
  /** The wait for the call that follows it, which new callers share. */
  nextRound?: Promise<Baseline | undefined> | undefined;
}

/** One member's share of a validation, by the position of each range. */
type Share = Map<number, GroupsRange & { readonly groups: GroupId[] }>;

const notValidated = (cause: NodeError): NodeError =>
  new NodeError('UNAVAILABLE', `A leader did not validate the transaction's reads. ${cause.message}`, {
    cause,
    retryAfterMs: cause instanceof LeaderReplaced ? cause.retryAfterMs : RETRY_AFTER_MS,
  });

/**
 * The calls of a view to the leaders of its groups: it collects their baselines, and splits each validation among them.
 *
 * Leaders move and fail while a transaction runs. Neither can make a result wrong, because a leader for which the view
 * has no baseline reports a conflict. So this class only has to keep such conflicts rare, and to avoid waiting for a
 * member that hangs.
 */
export class ViewLeaders {
  readonly #deps: ViewLeadersDependencies;
  readonly #peers = new Map<MemberId, Peer>();

  constructor(deps: ViewLeadersDependencies) {
    this.#deps = deps;
  }

  /** The groups that can have keys in the ranges. */
  groupsOf(ranges: readonly KeyRange[]): readonly GroupId[] {
    const { router, groups } = this.#deps;
    if (ranges.length === 1) return groupsOf(ranges[0]!, router, groups);
    return [...new Set(ranges.map((range) => groupsOf(range, router, groups)))].flat();
  }

  /** The leaders of the groups. Any member of a group whose leader is not known may become it. */
  membersFor(groups: readonly GroupId[]): MemberId[] {
    const { store, peers, leaders } = this.#deps;
    const members = new Set<MemberId>();
    for (const group of groups) {
      const leader = store.log.mayLead(group) ? peers.nodeId : leaders.leaderOf(group)?.nodeId;
      if (leader !== undefined) members.add(leader);
      else for (const member of peers.membersOf(group)) members.add(member);
    }
    return [...members];
  }

  /** Whether the baselines include those of all leaders. */
  areComplete(baselines: readonly Baseline[]): boolean {
    const { groups, store, leaders } = this.#deps;
    return groups.every(
      (group) => store.log.mayLead(group) || baselines.some(({ member }) => member === leaders.leaderOf(group)?.nodeId),
    );
  }

  /** The baselines of the groups' leaders, except this member's. Undefined: it leads all the groups. */
  baselinesFor(groups: readonly GroupId[] = this.#deps.groups): Promise<readonly Baseline[]> | undefined {
    return groups.every((group) => this.#deps.store.log.mayLead(group)) ? undefined : this.#collect(groups);
  }

  /**
   * Callers that arrive during a call share the next one, so that their baseline is taken after they asked. While a
   * call to the member hangs, it returns the last baseline, if any. That is safe, because an older one only lengthens
   * the interval that is checked.
   */
  baselineOf(member: MemberId): Promise<Baseline | undefined> {
    const { clock, leaders } = this.#deps;
    const peer = this.#peers.get(member) ?? { hasCallInFlight: false, isUnresponsive: false, round: Promise.resolve() };
    this.#peers.set(member, peer);
    peer.nextRound ??= peer.round.then(async () => {
      // The queued round becomes the current one, so later callers queue another behind it.
      peer.round = peer.nextRound!;
      peer.nextRound = undefined;
      const response = peer.hasCallInFlight ? undefined : this.#ask(member, peer);
      if (response !== undefined && !peer.isUnresponsive) {
        await within(clock, BASELINE_TIMEOUT_MS, this.unlessDeposed(member, response)).catch(() => {});
      }
      peer.isUnresponsive ||= peer.hasCallInFlight;
      // Forget which groups it leads, so that their leaders are searched again.
      if (peer.isUnresponsive) leaders.noteLed(member, []);
      return peer.baseline;
    });
    return peer.nextRound;
  }

  /** Fails once a group that the member leads has another leader, because the member may hang. */
  unlessDeposed<T>(member: MemberId, call: Promise<T>): Promise<T> {
    const { groups, peers, leaders } = this.#deps;
    if (member === peers.nodeId) return call;
    const led = groups.find((group) => leaders.leaderOf(group)?.nodeId === member);
    return led === undefined ? call : leaders.unlessReplaced(led, member, call);
  }

  async #collect(groups: readonly GroupId[]): Promise<readonly Baseline[]> {
    const asked = [this.#deps.peers.nodeId];
    const baselines: (Baseline | undefined)[] = [];
    // The responses may show that a leader was outdated. The second pass then finds its successor.
    for (let pass = 0; pass < 2; pass++) {
      const members = this.membersFor(groups).filter((member) => !asked.includes(member));
      if (members.length === 0) break;
      asked.push(...members);
      baselines.push(...(await Promise.all(members.map((member) => this.baselineOf(member)))));
    }
    return baselines.filter((baseline) => baseline !== undefined);
  }

  async #ask(member: MemberId, peer: Peer): Promise<void> {
    peer.hasCallInFlight = true;
    const response = await this.#deps
      .callsOf(member)
      .baseline()
      .catch(() => undefined);
    peer.hasCallInFlight = false;
    peer.isUnresponsive = response === undefined;
    peer.baseline = response?.baseline;
    this.#deps.leaders.noteLed(member, response?.led ?? []);
  }

  /**
   * Returns a conflict unless the ranges have stayed unchanged from the baselines until after this call began.
   * @throws NodeError, but never `NOT_LEADER`
   */
  async validate(
    baselines: readonly Baseline[],
    given: readonly KeyRange[],
    attempt: AttemptId | undefined,
    deadlineMs: number,
    consistency?: ReadConsistency,
  ): Promise<Conflict | undefined> {
    const { clock } = this.#deps;
    const ranges = withoutOverlaps(given).map((range) => ({ ...range, groups: this.groupsOf([range]) }));
    for (let reroutes = 0; ; reroutes++) {
      const timeoutMs = Math.max(1, Math.ceil(Math.min(VALIDATE_MS_MAX, deadlineMs - clock.monotonic())));
      const calls = Array.from(this.#sharesOf(ranges), async ([member, share]): Promise<Validation> => {
        const baseline = baselines.find((each) => each.member === member);
        const request = {
          attempt,
          baseline,
          ranges: [...share.values()],
          timeoutMs,
          trustsLease: consistency === 'lease',
        };
        const { conflict, keyCount } = await this.#call(member, request);
        return { conflict: conflict && { ...conflict, index: [...share.keys()][conflict.index]! }, keyCount };
      });
      try {
        return conflictOf(await Promise.all(calls), attempt !== undefined);
      } catch (cause) {
        const error = asNodeError(cause);
        // A damaged replica hands over its leadership.
        if (error.code !== 'NOT_LEADER' && error.code !== 'UNAVAILABLE' && error.code !== 'CORRUPTION') throw error;
        if (reroutes === REROUTES_MAX || clock.monotonic() >= deadlineMs) throw notValidated(error);
        // The responses tell who leads now.
        if (!(cause instanceof LeaderReplaced)) await this.baselinesFor(this.groupsOf(given));
      }
    }
  }

  #sharesOf(ranges: readonly GroupsRange[]): Map<MemberId, Share> {
    const shares = new Map<MemberId, Share>();
    for (const [index, { groups, start, end }] of ranges.entries()) {
      for (const group of groups) {
        const member = this.#deps.leaders.targetOf(group);
        const share: Share = shares.get(member) ?? new Map();
        shares.set(member, share);
        if (share.get(index)?.groups.push(group) === undefined) share.set(index, { groups: [group], start, end });
      }
    }
    return shares;
  }

  #call(member: MemberId, request: ValidateRequest): Promise<Validation> {
    const { callsOf, leaders } = this.#deps;
    const groups = request.ranges.length === 1 ? request.ranges[0]!.groups : request.ranges.flatMap((it) => it.groups);
    return leaders.unlessReplaced(groups, member, callsOf(member).validate(request));
  }
}

/** @throws NodeError `INVALID_ARGUMENT` */
const conflictOf = (all: readonly Validation[], isCommit: boolean): Conflict | undefined => {
  if (isCommit && all.reduce((sum, { keyCount }) => sum + keyCount, 0) > LIMITS.txnRangeKeysMax) {
    throw new NodeError(
      'INVALID_ARGUMENT',
      `The ranges that the transaction has scanned or counted have more than ${LIMITS.txnRangeKeysMax} keys, ` +
        'which is the limit. Nothing was written. Narrow the ranges, or keep a counter in a key.',
    );
  }
  return all.find(({ conflict }) => conflict !== undefined)?.conflict;
};
