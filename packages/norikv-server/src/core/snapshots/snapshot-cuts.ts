import type { Clock } from 'nori-io';
import { mustAscend, mustHold } from 'nori-observe/invariants';
import { type GroupId, groupIdAt, groupIndexOf } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { LogEnd } from '../../domain/peer-calls/cut-step.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type {
  Claim,
  FreezeReport,
  Handle,
  SnapshotMember,
  SnapshotMembers,
  SnapshotView,
  StepRequest,
} from '../../ports/snapshot-calls.js';
import type { CutCoordinator } from '../cut/cut-coordinator.js';
import { type CutParticipant, PAUSE_MS_MAX } from '../cut/cut-participant.js';
import { CutReports } from '../cut/cut-reports.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { Store } from '../store/store.js';
import { patienceMs, sleepUnref } from '../time/waiting.js';
import { type CommitFreezes, FREEZE_MS_MAX, stepMsOf } from './commit-freezes.js';
import { allGroupsOf, groupsIn, type Plan, parsePart, planOf, reachableLeaderOf, withHomes } from './cut-plans.js';
import type { HeldCuts } from './held-cuts.js';

/** This group's leader takes all complete cuts. */
export const COORDINATING_GROUP: GroupId = groupIdAt(0);
/**
 * While there are writes, each caller of a cut delays the next cut by this much. Short reads of snapshots all go to the
 * leaders, so callers that open snapshots in a loop would otherwise take the leaders' time from the writes.
 */
const PACE_MS = 1;

export interface SnapshotCutsDependencies {
  readonly coordinator: CutCoordinator;
  readonly participant: CutParticipant;
  readonly freezes: CommitFreezes;
  readonly held: HeldCuts;
  readonly store: Store;
  readonly peers: GroupPeers;
  readonly leaders: LeaderLocator;
  readonly members: SnapshotMembers;
  readonly groupCount: number;
  readonly clock: Clock;
  readonly newId: () => string;
}

/** What the caller of a partial cut needs. See `SnapshotOptions`. */
export interface Need {
  readonly groups: readonly GroupId[];
  readonly wantsAll: boolean;
}

interface Caller {
  readonly handle: Handle;
  readonly need: Need | undefined;
  readonly deadlineMs: number;
  readonly resolve: (view: SnapshotView) => void;
  readonly reject: (error: NodeError) => void;
}

/** One attempt. */
interface Attempt {
  readonly cut: string;
  readonly plan: Plan;
  /** A caller whose groups are missing is rejected and removed. */
  callers: readonly Caller[];
  /** For a partial cut: whether to give it up for a wide one, if it lacks a home. */
  readonly mayWiden: boolean;
}

const lacksGroup = (group: GroupId): NodeError =>
  new NodeError(
    'QUORUM_UNAVAILABLE',
    `Raft group ${group} has no leader that this node can reach. Retry when more nodes are up.`,
  );

/**
 * Coordinates the cuts of snapshots, one at a time. snapshot-service.ts explains why a snapshot needs one.
 *
 * A backup's cut ({@link CutCoordinator}) would not do. It stops proposals and reports the ends of the logs, which may
 * commit only later. A snapshot could then show a write that a later get still misses. So here the leaders stop
 * *committing*. Each runs these steps ({@link CommitFreezes}):
 *
 *  1. `prepare` does whatever takes a round of replication: it commits the time of the groups that may have expired
 *     keys, and waits for the range validations of transactions to end. It is a call of its own only if the last cut
 *     had something to prepare, so that no leader is frozen while another one waits. Otherwise `freeze` begins with it.
 *  2. `freeze` stops committing and pins the state. It reports the log positions, and for transactions over several
 *     groups the prepared parts and the commit records.
 *  3. `release` ends the freeze, and confirms that nothing was committed meanwhile.
 *
 * At the moment of the last pin, every pin therefore had exactly what its groups had committed.
 *
 * A transaction over several groups may be caught half applied: one group has its commit record, while another still
 * has only its prepared part. The coordinator matches the two reports, and `release` tells the second leader to show
 * that part's writes in the snapshot.
 *
 * A freeze delays writes, so each leader asks for a *cooldown* after it (freeze-budget.ts), and the next cut waits for
 * the longest one. The callers that arrive during a cut or its cooldown share the next cut.
 *
 * An attempt ends as soon as a call fails, a leader that has not responded is replaced, or the coordinator's own freeze
 * expires under writes. The next one then begins by locating the leaders, so that nobody freezes again for a member
 * that does not respond.
 *
 * **A partial cut** serves reads of named keys, and has only their groups. The member that serves the read coordinates
 * it, with a second instance of this class, so that it needs no other. It must also have the home of each transaction
 * that has locked one of the keys. Nobody knows those in advance, so if the leaders report a part whose home is
 * missing, the attempt is repeated *wide*, with all groups that have a leader. A part whose home is still missing is
 * *in doubt*, and its pinner refuses to read the keys that it writes.
 */
export class SnapshotCuts {
  readonly #deps: SnapshotCutsDependencies;
  readonly #waiting: Caller[] = [];
  #isRunning = false;
  #cooldownEndMs = Number.NEGATIVE_INFINITY;
  /** The sum of the last cut's indexes, which shows whether anything was written since. */
  #lastIndexSum = 0;
  /** Whether the next cut has a separate round of `prepare`. */
  #preparesFirst = false;
  /** Whether the last attempt has failed. Of partial cuts, only a wide one counts. */
  #hasFailed = false;
  /** Whether the last partial cut needed a home beyond its callers' groups. */
  #neededHomes = false;
  /** By member: how long its last step took. */
  readonly #stepMs = new Map<string, number>();

  constructor(deps: SnapshotCutsDependencies) {
    this.#deps = deps;
  }

  /**
   * Makes one attempt. Either all callers of an instance have a need, or none has.
   * @throws NodeError, `NOT_LEADER` if this member does not coordinate
   */
  open(handle: Handle, timeoutMs: number, need?: Need): Promise<SnapshotView> {
    return new Promise<SnapshotView>((resolve, reject) => {
      this.#waiting.push({ handle, need, deadlineMs: this.#deps.clock.monotonic() + timeoutMs, resolve, reject });
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    const { clock } = this.#deps;
    this.#isRunning = true;
    while (this.#waiting.length > 0) {
      // The callers of one event loop iteration share a cut, and what it has committed is mostly applied by then.
      await new Promise<void>((resolve) => clock.nextTurn(resolve));
      await this.#awaitCooldown();
      const callers = this.#admit(this.#waiting.splice(0));
      if (callers.length === 0) continue;
      try {
        if (callers[0]!.need === undefined) await this.#takeComplete(callers);
        else await this.#takePartial(callers);
      } catch (error) {
        for (const { reject } of callers) reject(asNodeError(error));
      }
    }
    this.#isRunning = false;
  }

  async #awaitCooldown(): Promise<void> {
    const { clock } = this.#deps;
    while (this.#cooldownEndMs > clock.monotonic())
      await sleepUnref(clock, Math.ceil(this.#cooldownEndMs - clock.monotonic()));
  }

  #coolDownUntil(untilMs: number): void {
    this.#cooldownEndMs = Math.max(this.#cooldownEndMs, untilMs);
  }

  #admit(callers: readonly Caller[]): Caller[] {
    const { clock, store } = this.#deps;
    const admitted = new Map<string, number>();
    const refusalOf = ({ handle: { user }, need, deadlineMs }: Caller): NodeError | undefined => {
      const missing = need?.groups.find((group) => reachableLeaderOf(this.#deps, group) === undefined);
      if (missing !== undefined) return lacksGroup(missing);
      if (need === undefined && !store.leads(COORDINATING_GROUP)) return store.log.notLeader(COORDINATING_GROUP);
      if (clock.monotonic() >= deadlineMs) return new NodeError('UNAVAILABLE', 'Earlier snapshots took too long.');
      return this.makeRoom(user, admitted.get(user) ?? 0);
    };
    return callers.filter((caller) => {
      const refusal = refusalOf(caller);
      if (refusal !== undefined) caller.reject(refusal);
      else admitted.set(caller.handle.user, (admitted.get(caller.handle.user) ?? 0) + 1);
      return refusal === undefined;
    });
  }

  /** See {@link HeldCuts.makeRoom}. */
  makeRoom(user: string, pending: number): NodeError | undefined {
    return this.#deps.held.makeRoom(user, pending, (claim, message) => this.#closeOnOthers(claim, message));
  }

  /** The current leaders are nearly always the pinners. Any other pinner ends the snapshot once it has been idle. */
  #closeOnOthers(claim: Claim, message: string): void {
    for (const id of this.#knownLeaders()?.keys() ?? this.#deps.peers.reachable()) {
      this.#member(id)
        .close({ ...claim, message })
        .catch(() => {});
    }
  }

  /** Undefined unless every group has a known leader that can be reached. */
  #knownLeaders(): Plan | undefined {
    const plan = planOf(this.#deps, allGroupsOf(this.#deps));
    return groupsIn(plan).length === this.#deps.groupCount ? plan : undefined;
  }

  async #plan(): Promise<Plan> {
    const { participant, coordinator, peers, groupCount } = this.#deps;
    const led = participant.ledGroups();
    if (led.length === groupCount) return new Map([[peers.nodeId, led]]);
    const known = this.#hasFailed ? undefined : this.#knownLeaders();
    if (known !== undefined) return known;
    const located = await coordinator.leaders();
    // The leaders' responses to the failed attempt have arrived by now, and may have asked for a cooldown.
    await this.#awaitCooldown();
    return new Map(Array.from(located, ([id, ends]) => [id, ends.map(({ group }) => group)]));
  }

  async #takeComplete(callers: readonly Caller[]): Promise<void> {
    const plan = await this.#plan();
    await this.#take({ cut: this.#deps.newId(), plan, callers, mayWiden: false });
  }

  /** A wide attempt may fail for a leader that no caller needs, so the next one is not wide. */
  async #takePartial(callers: readonly Caller[]): Promise<void> {
    const deps = this.#deps;
    const mayWiden = !this.#hasFailed;
    if (!(mayWiden && this.#neededHomes) && !callers.some(({ need }) => need!.wantsAll)) {
      const plan = planOf(deps, new Set(callers.flatMap(({ need }) => need!.groups)));
      const narrow = this.#take({ cut: deps.newId(), plan, callers, mayWiden });
      if (await narrow.finally(() => (this.#hasFailed = false))) return;
    }
    await this.#take({ cut: deps.newId(), plan: planOf(deps, allGroupsOf(deps)), callers, mayWiden: false });
  }

  /** Resolves the callers. False: the cut must be wide. */
  async #take(attempt: Attempt): Promise<boolean> {
    try {
      if (this.#preparesFirst) await this.#round(attempt, (member, request) => member.prepare(request));
      const isTaken = await this.#freeze(attempt);
      if (isTaken) this.#hasFailed = false;
      else this.#abort(attempt);
      return isTaken;
    } catch (error) {
      this.#hasFailed = true;
      this.#preparesFirst = true;
      this.#abort(attempt);
      throw error;
    }
  }

  #abort({ cut, plan }: Attempt): void {
    for (const id of plan.keys()) {
      this.#member(id)
        .release({ cut, positions: [], committed: [], handles: [] })
        .then((report) => this.#coolDownUntil(this.#deps.clock.monotonic() + (report.restMs ?? 0)))
        .catch(() => {});
    }
  }

  /** The responses of all leaders, in the order of the plan. @throws NodeError the first failure */
  #round<T>(
    { cut, plan, callers }: Attempt,
    step: (member: SnapshotMember, request: StepRequest) => Promise<T>,
  ): Promise<T[]> {
    const { leaders, clock } = this.#deps;
    const isPartial = callers[0]!.need !== undefined;
    const slowestMs = Math.max(...Array.from(plan.keys(), (id) => this.#stepMs.get(id) ?? 0));
    const limitMs = patienceMs(slowestMs, PAUSE_MS_MAX, FREEZE_MS_MAX);
    const sentMs = clock.monotonic();
    const calls = Array.from(plan, ([id, groups]) => {
      const request = isPartial ? { cut, limitMs, groups, isAlone: plan.size === 1 } : { cut, limitMs };
      const call = step(this.#member(id, limitMs), request);
      // A response that is too late for this attempt tells the next one how long the link is.
      call.then(
        () => this.#stepMs.set(id, clock.monotonic() - sentMs),
        () => isPartial && leaders.noteLed(id, []),
      );
      return leaders.unlessReplaced(groups, id, call);
    });
    return Promise.all(calls);
  }

  async #freeze(attempt: Attempt): Promise<boolean> {
    const { coordinator, freezes, leaders, peers, groupCount, clock } = this.#deps;
    const { cut, plan } = attempt;
    const isPartial = attempt.callers[0]!.need !== undefined;
    const members = [...plan.keys()];
    const reports = await Promise.race([
      this.#round(attempt, (member, request) => member.freeze(request)),
      new Promise<never>((_, reject) => members.length > 1 && freezes.onExpired(cut, reject)),
    ]);
    const gathered = new CutReports(groupCount);
    for (const [at, { positions }] of reports.entries()) gathered.add(members[at]!, positions);
    if (!isPartial && !gathered.isComplete) throw gathered.missingError((group) => peers.membersOf(group));
    const reportOf = (id: string): FreezeReport => reports[members.indexOf(id)]!;
    const byLeader = isPartial ? this.#select(attempt, gathered.byLeader(), reportOf) : gathered.byLeader();
    if (byLeader === undefined) return false;
    const ends = [...byLeader.values()].flat();
    const outdated = ends.find(({ group, term }) => (leaders.leaderOf(group)?.term ?? 0) > term);
    if (outdated !== undefined)
      throw new NodeError('UNAVAILABLE', `Raft group ${outdated.group} has changed its leader.`);
    const pinners = [...byLeader.keys()];
    const groups = new Set(ends.map(({ group }) => group));
    const handles = attempt.callers.map(({ handle }) => handle);
    const recorded = new Set(pinners.flatMap((id) => reportOf(id).committed));
    this.#preparesFirst = pinners.some((id) => reportOf(id).hasPrepared);
    // The next freeze travels as long as the release, so a cooldown counts from here.
    const releaseMs = clock.monotonic();
    let cooldownEndMs = releaseMs;
    await coordinator.confirm(members, byLeader, async (id, positions) => {
      const committed = reportOf(id).prepared.filter((name) => recorded.has(name));
      const inDoubt = isPartial ? reportOf(id).prepared.filter((name) => !groups.has(parsePart(name).home)) : [];
      const release = this.#member(id).release({ cut, positions, committed, handles, inDoubt });
      const report = await leaders.unlessReplaced(plan.get(id)!, id, release);
      // If the member refused the next freeze, the other leaders would have frozen in vain.
      cooldownEndMs = Math.max(cooldownEndMs, releaseMs + (report.restMs ?? 0));
      return positions.filter(({ group }) => !report.unconfirmed.includes(group));
    });
    this.#coolDownUntil(cooldownEndMs);
    const indexSum = ends.reduce((sum, { index }) => sum + index, 0);
    if (globalThis.NORI_CHECKS && !isPartial) {
      mustAscend('a cut has all that an earlier cut had', this.#lastIndexSum, indexSum);
      mustHold('a cut has one pinner for each group', ends.length === groupCount, ends.length);
    }
    if (indexSum !== this.#lastIndexSum) this.#coolDownUntil(clock.monotonic() + PACE_MS * handles.length);
    this.#lastIndexSum = indexSum;
    const pinnerOfGroup = new Array<number>(groupCount).fill(0);
    pinners.forEach((id, at) => {
      for (const { group } of byLeader.get(id)!) pinnerOfGroup[groupIndexOf(group)] = at;
    });
    for (const { handle, resolve } of attempt.callers) resolve({ cut, handle, pinners, pinnerOfGroup });
    return true;
  }

  /**
   * The reported groups that a partial cut keeps, by leader. Undefined: it must be wide.
   * @throws NodeError if it can serve no caller
   */
  #select(
    attempt: Attempt,
    reported: ReadonlyMap<string, readonly LogEnd[]>,
    reportOf: (id: string) => FreezeReport,
  ): Map<string, LogEnd[]> | undefined {
    const deps = this.#deps;
    const leaderOf = new Map([...reported].flatMap(([id, ends]) => ends.map(({ group }) => [group, id] as const)));
    for (const [id, groups] of attempt.plan)
      for (const group of groups) if (!leaderOf.has(group)) deps.leaders.forget(group, id);
    const parts = [...reported.keys()].flatMap((id) => reportOf(id).prepared.map(parsePart));
    const planned = groupsIn(attempt.plan);
    const groupsOf = ({ need }: Caller): readonly GroupId[] =>
      need!.wantsAll ? [...need!.groups, ...planned] : need!.groups;
    const wanted = new Set(attempt.callers.flatMap(groupsOf));
    const homes = parts.flatMap(({ group, home }) => (wanted.has(group) && !wanted.has(home) ? home : []));
    const liveHomes = [...new Set(homes)].filter((home) => reachableLeaderOf(deps, home) !== undefined);
    this.#neededHomes = liveHomes.length > 0;
    if (attempt.mayWiden && liveHomes.some((home) => !leaderOf.has(home))) return undefined;
    /** A leader of release 0.8.0 would read a key in doubt as it was before its transaction. */
    const isUnsafe = (group: GroupId): boolean =>
      !reportOf(leaderOf.get(group)!).knowsDoubts &&
      parts.some((part) => part.group === group && !leaderOf.has(part.home));
    const isReported = (group: GroupId): boolean => leaderOf.has(group);
    let failure: NodeError | undefined;
    attempt.callers = attempt.callers.filter((caller) => {
      const needed = withHomes(groupsOf(caller), parts, isReported);
      const missing = needed.values().find((group) => !isReported(group) || isUnsafe(group));
      if (missing === undefined) return true;
      failure = new NodeError(
        'UNAVAILABLE',
        `Raft group ${missing} has changed its leader, or has an undecided transaction.`,
      );
      caller.reject(failure);
      return false;
    });
    if (attempt.callers.length === 0) throw failure;
    const kept = withHomes(attempt.callers.flatMap(groupsOf), parts, isReported);
    const byLeader = Array.from(reported, ([id, ends]) => [id, ends.filter(({ group }) => kept.has(group))] as const);
    return new Map(byLeader.filter(([, ends]) => ends.length > 0));
  }

  #member(memberId: string, limitMs: number = PAUSE_MS_MAX): SnapshotMember {
    return this.#deps.members(memberId, stepMsOf(limitMs));
  }
}
