import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { AttemptId } from '../../domain/txn/step.js';
import type { Baseline } from '../../domain/txn/view.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { Conflict, GroupsRange, ValidateRequest, Validation, ViewCalls } from '../../ports/view-calls.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { Store } from '../store/store.js';
import { within } from '../time/waiting.js';

/** How long views wait for a member, once. After that it is silent until it responds. */
const SILENT_AFTER_MS = 500;
/** A commit holds its locks meanwhile. */
const VALIDATE_MS_MAX = SLOW_FAILOVER_MS;
const REROUTES_MAX = 2;
const RETRY_AFTER_MS = 50;

export interface ViewLeadersDependencies {
  readonly leaders: LeaderLocator;
  readonly store: Store;
  readonly clock: Clock;
  readonly groups: readonly GroupId[];
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable' | 'membersOf'>;
  /** The calls of a member, which may be this one. */
  readonly callsOf: (member: MemberId) => ViewCalls;
}

interface Peer {
  /** The last one that it has sent. */
  baseline: Baseline | undefined;
  isAsked: boolean;
  isSilent: boolean;
}

/** One member's share of a validation, by the position of each range. */
type Share = Map<number, GroupsRange & { readonly groups: GroupId[] }>;

const notValidated = (cause: NodeError): NodeError =>
  new NodeError('UNAVAILABLE', `A leader did not validate the transaction's reads. ${cause.message}`, {
    cause,
    retryAfterMs: RETRY_AFTER_MS,
  });

/** Collects baselines from the other leaders, and takes each validation to the leaders of its groups. */
export class ViewLeaders {
  readonly #deps: ViewLeadersDependencies;
  readonly #peers = new Map<MemberId, Peer>();
  #round: Promise<unknown> = Promise.resolve();
  #nextRound: Promise<readonly Baseline[]> | undefined;

  constructor(deps: ViewLeadersDependencies) {
    this.#deps = deps;
  }

  /** Undefined: this member leads all groups. Callers that arrive during a round share the next one. */
  remoteBaselines(): Promise<readonly Baseline[]> | undefined {
    const { groups, store } = this.#deps;
    if (groups.every((group) => store.log.mayLead(group))) return undefined;
    this.#nextRound ??= this.#round.then(() => {
      this.#round = this.#nextRound!;
      this.#nextRound = undefined;
      return this.#collect();
    });
    return this.#nextRound;
  }

  async #collect(): Promise<readonly Baseline[]> {
    const { groups, peers, leaders, clock } = this.#deps;
    const asked = new Map<MemberId, Peer>();
    // The responses may show that a hint was outdated. The second pass then finds that group's leader.
    for (let pass = 0; pass < 2; pass++) {
      const responses: Promise<void>[] = [];
      for (const member of groups.flatMap((group) => leaders.leaderOf(group)?.nodeId ?? peers.membersOf(group))) {
        if (member === peers.nodeId || asked.has(member)) continue;
        const peer = this.#peers.get(member) ?? { baseline: undefined, isAsked: false, isSilent: false };
        this.#peers.set(member, peer);
        asked.set(member, peer);
        const response = peer.isAsked ? undefined : this.#ask(member, peer);
        if (response !== undefined && !peer.isSilent) responses.push(response);
      }
      if (responses.length === 0) break;
      await within(clock, SILENT_AFTER_MS, Promise.all(responses));
      for (const [member, peer] of asked) {
        peer.isSilent ||= peer.isAsked;
        if (peer.isSilent) leaders.noteLed(member, []);
      }
    }
    return [...asked.values()].flatMap(({ baseline }) => baseline ?? []);
  }

  async #ask(member: MemberId, peer: Peer): Promise<void> {
    peer.isAsked = true;
    const response = await this.#deps
      .callsOf(member)
      .baseline()
      .catch(() => undefined);
    peer.isAsked = false;
    peer.isSilent = response === undefined;
    peer.baseline = response?.baseline;
    this.#deps.leaders.noteLed(member, response?.led ?? []);
  }

  /**
   * Returns a conflict unless the ranges have stayed unchanged from the baselines until after this call began.
   * @throws NodeError, but never `NOT_LEADER`
   */
  async validate(
    baselines: readonly Baseline[],
    ranges: readonly GroupsRange[],
    attempt: AttemptId | undefined,
    deadlineMs: number,
  ): Promise<Conflict | undefined> {
    const { clock } = this.#deps;
    for (let reroutes = 0; ; reroutes++) {
      const timeoutMs = Math.max(1, Math.ceil(Math.min(VALIDATE_MS_MAX, deadlineMs - clock.monotonic())));
      const calls = Array.from(this.#sharesOf(ranges), async ([member, share]): Promise<Validation> => {
        const baseline = baselines.find((each) => each.member === member);
        const request = { attempt, baseline, ranges: [...share.values()], timeoutMs };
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
        await this.remoteBaselines();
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
