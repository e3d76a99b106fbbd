import type { Clock } from 'nori-io';
import { mustAscend, mustHold } from 'nori-observe/invariants';
import { type GroupId, groupIdAt, groupIndexOf } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { Claim, Handle, SnapshotMember, SnapshotMembers, SnapshotView } from '../../ports/snapshot-calls.js';
import type { CutCoordinator } from '../cut/cut-coordinator.js';
import type { CutParticipant } from '../cut/cut-participant.js';
import { CutReports } from '../cut/cut-reports.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { Store } from '../store/store.js';
import { sleepUnref } from '../time/waiting.js';
import { type CommitFreezes, STEP_MS_MAX } from './commit-freezes.js';
import type { HeldCuts } from './held-cuts.js';

/** This group's leader takes the cuts of all snapshots. */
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

interface Caller {
  readonly handle: Handle;
  readonly deadlineMs: number;
  readonly resolve: (view: SnapshotView) => void;
  readonly reject: (error: NodeError) => void;
}

type Pinners = Pick<SnapshotView, 'pinners' | 'pinnerOfGroup'>;
/** The groups of each leader. */
type Plan = ReadonlyMap<string, readonly GroupId[]>;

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
  #hasFailed = false;

  constructor(deps: SnapshotCutsDependencies) {
    this.#deps = deps;
  }

  /** Makes one attempt. @throws NodeError, `NOT_LEADER` if this member does not coordinate */
  open(handle: Handle, timeoutMs: number): Promise<SnapshotView> {
    return new Promise<SnapshotView>((resolve, reject) => {
      this.#waiting.push({ handle, deadlineMs: this.#deps.clock.monotonic() + timeoutMs, resolve, reject });
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    const { clock, newId } = this.#deps;
    this.#isRunning = true;
    while (this.#waiting.length > 0) {
      // The callers of one event loop iteration share a cut, and what it has committed is mostly applied by then.
      await new Promise<void>((resolve) => clock.nextTurn(resolve));
      await this.#awaitCooldown();
      const callers = this.#admit(this.#waiting.splice(0));
      if (callers.length === 0) continue;
      const cut = newId();
      try {
        const pinners = await this.#take(
          cut,
          callers.map(({ handle }) => handle),
        );
        for (const { handle, resolve } of callers) resolve({ cut, handle, ...pinners });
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
    const refusalOf = ({ handle: { user }, deadlineMs }: Caller): NodeError | undefined => {
      if (!store.leads(COORDINATING_GROUP)) return store.log.notLeader(COORDINATING_GROUP);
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
    const { leaders, peers, groupCount } = this.#deps;
    const plan = new Map<string, GroupId[]>();
    for (let at = 0; at < groupCount; at++) {
      const leader = leaders.leaderOf(groupIdAt(at))?.nodeId;
      if (leader === undefined) return undefined;
      if (!plan.has(leader)) plan.set(leader, []);
      plan.get(leader)!.push(groupIdAt(at));
    }
    return [...plan.keys()].every((id) => id === peers.nodeId || peers.reachable().includes(id)) ? plan : undefined;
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

  async #take(cut: string, handles: readonly Handle[]): Promise<Pinners> {
    const { clock } = this.#deps;
    const plan = await this.#plan();
    try {
      if (this.#preparesFirst) await this.#round(plan, (member) => member.prepare({ cut }));
      const pinners = await this.#freeze(cut, plan, handles);
      this.#hasFailed = false;
      return pinners;
    } catch (error) {
      this.#hasFailed = true;
      this.#preparesFirst = true;
      // A release without positions aborts the attempt.
      for (const id of plan.keys()) {
        this.#member(id)
          .release({ cut, positions: [], committed: [], handles: [] })
          .then((report) => this.#coolDownUntil(clock.monotonic() + (report.restMs ?? 0)))
          .catch(() => {});
      }
      throw error;
    }
  }

  /** The responses of all leaders, in the order of the plan. @throws NodeError the first failure */
  #round<T>(plan: Plan, step: (member: SnapshotMember) => Promise<T>): Promise<T[]> {
    const { leaders } = this.#deps;
    return Promise.all(Array.from(plan, ([id, groups]) => leaders.unlessReplaced(groups, id, step(this.#member(id)))));
  }

  async #freeze(cut: string, plan: Plan, handles: readonly Handle[]): Promise<Pinners> {
    const { coordinator, freezes, leaders, peers, groupCount, clock } = this.#deps;
    const members = [...plan.keys()];
    const reports = await Promise.race([
      this.#round(plan, (member) => member.freeze({ cut })),
      new Promise<never>((_, reject) => members.length > 1 && freezes.onExpired(cut, reject)),
    ]);
    const gathered = new CutReports(groupCount);
    for (const [at, { positions }] of reports.entries()) gathered.add(members[at]!, positions);
    if (!gathered.isComplete) throw gathered.missingError((group) => peers.membersOf(group));
    const byLeader = gathered.byLeader();
    const ends = [...byLeader.values()].flat();
    const outdated = ends.find(({ group, term }) => (leaders.leaderOf(group)?.term ?? 0) > term);
    if (outdated !== undefined)
      throw new NodeError('UNAVAILABLE', `Raft group ${outdated.group} has changed its leader.`);
    const pinners = [...byLeader.keys()];
    const reportOf = (id: string) => reports[members.indexOf(id)]!;
    const recorded = new Set(pinners.flatMap((id) => reportOf(id).committed));
    this.#preparesFirst = pinners.some((id) => reportOf(id).hasPrepared);
    // The next freeze travels as long as the release, so a cooldown counts from here.
    const releaseMs = clock.monotonic();
    let cooldownEndMs = releaseMs;
    await coordinator.confirm(members, byLeader, async (id, positions) => {
      const committed = reportOf(id).prepared.filter((name) => recorded.has(name));
      const release = this.#member(id).release({ cut, positions, committed, handles });
      const report = await leaders.unlessReplaced(plan.get(id)!, id, release);
      // If the member refused the next freeze, the other leaders would have frozen in vain.
      cooldownEndMs = Math.max(cooldownEndMs, releaseMs + (report.restMs ?? 0));
      return positions.filter(({ group }) => !report.unconfirmed.includes(group));
    });
    this.#coolDownUntil(cooldownEndMs);
    const indexSum = ends.reduce((sum, { index }) => sum + index, 0);
    globalThis.NORI_CHECKS && mustAscend('a cut has all that an earlier cut had', this.#lastIndexSum, indexSum);
    globalThis.NORI_CHECKS && mustHold('a cut has one pinner for each group', ends.length === groupCount, ends.length);
    if (indexSum !== this.#lastIndexSum) this.#coolDownUntil(clock.monotonic() + PACE_MS * handles.length);
    this.#lastIndexSum = indexSum;
    const pinnerOfGroup = new Array<number>(groupCount);
    pinners.forEach((id, at) => {
      for (const { group } of byLeader.get(id)!) pinnerOfGroup[groupIndexOf(group)] = at;
    });
    return { pinners, pinnerOfGroup };
  }

  #member(memberId: string): SnapshotMember {
    return this.#deps.members(memberId, STEP_MS_MAX);
  }
}
