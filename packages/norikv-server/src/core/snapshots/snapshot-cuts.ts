import type { Clock } from 'nori-io';
import { type GroupId, groupIdAt, groupIndexOf } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { ELECTION_MS } from '../../domain/timing.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type {
  Claim,
  FreezeReport,
  Handle,
  SnapshotMember,
  SnapshotMembers,
  SnapshotView,
} from '../../ports/snapshot-calls.js';
import type { CutCoordinator } from '../cut/cut-coordinator.js';
import { type CutParticipant, PAUSE_MS_MAX } from '../cut/cut-participant.js';
import type { Store } from '../store/store.js';
import { sleepUnref, within } from '../time/waiting.js';
import { type CommitFreezes, REST_FACTOR, STEP_MS_MAX } from './commit-freezes.js';
import type { HeldCuts } from './held-cuts.js';

/** Its leader takes the cuts of all snapshots. */
export const COORDINATING_GROUP: GroupId = groupIdAt(0);
/** For so long after a cut, the next one goes to the same leaders without locating them. */
const LEADERS_KNOWN_MS = ELECTION_MS;
const OPENED_MAX = 1024;
/** Short reads of snapshots all go to the leaders. Under writes, each caller therefore delays the next cut so long. */
const PACE_MS = 1;

export interface SnapshotCutsDependencies {
  readonly coordinator: CutCoordinator;
  readonly participant: CutParticipant;
  readonly freezes: CommitFreezes;
  readonly held: HeldCuts;
  readonly store: Store;
  readonly peers: GroupPeers;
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

/**
 * Takes the cuts of snapshots through the {@link CutCoordinator}, one at a time. The callers that arrive during a cut
 * or the rest after it share the next one. Each leader runs these steps ({@link CommitFreezes}):
 *
 *  1. `prepare` commits the time of the groups that may have expired keys, and lets range validations end. It has its
 *     own round only if the last cut had something to prepare, so that no leader freezes while another one waits.
 *  2. `freeze` stops committing, pins the state, and reports positions, prepared parts and commit records.
 *  3. `release` ends the freeze, confirms the positions, and overlays the parts whose home had a commit record.
 *
 * At the last pin, every pin had exactly what its groups had committed. A backup's pause would not do: it ends before
 * its positions commit, so a snapshot could have a write that a later get still misses.
 */
export class SnapshotCuts {
  readonly #deps: SnapshotCutsDependencies;
  readonly #waiting: Caller[] = [];
  /** By handle: the latest views, so that a retry after a lost response does not open a second snapshot. */
  readonly #opened = new Map<string, Promise<SnapshotView>>();
  #isRunning = false;
  #restUntilMs = Number.NEGATIVE_INFINITY;
  /** The sum of the last cut's indexes. */
  #lastIndexSum = 0;
  #preparesFirst = false;
  #last: { readonly leaders: readonly string[]; readonly atMs: number } | undefined;

  constructor(deps: SnapshotCutsDependencies) {
    this.#deps = deps;
  }

  /** Makes one attempt. @throws NodeError, `NOT_LEADER` if this member does not coordinate */
  open(handle: Handle, timeoutMs: number): Promise<SnapshotView> {
    const earlier = this.#opened.get(handle.id);
    if (earlier !== undefined) return earlier;
    const opening = new Promise<SnapshotView>((resolve, reject) => {
      this.#waiting.push({ handle, deadlineMs: this.#deps.clock.monotonic() + timeoutMs, resolve, reject });
      if (!this.#isRunning) void this.#run();
    });
    if (this.#opened.set(handle.id, opening).size > OPENED_MAX) this.#opened.delete(this.#opened.keys().next().value!);
    opening.catch(() => this.#opened.delete(handle.id));
    return opening;
  }

  async #run(): Promise<void> {
    const { clock, freezes, newId } = this.#deps;
    const restMs = (): number => Math.max(this.#restUntilMs, freezes.restUntilMs) - clock.monotonic();
    this.#isRunning = true;
    while (this.#waiting.length > 0) {
      // The callers of one event loop iteration share a cut, and what it has committed is mostly applied by then.
      await new Promise<void>((resolve) => clock.nextTurn(resolve));
      while (restMs() > 0) await sleepUnref(clock, Math.ceil(restMs()));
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

  #admit(callers: readonly Caller[]): Caller[] {
    const { clock, held, store } = this.#deps;
    const admitted = new Map<string, number>();
    const refusalOf = ({ handle: { user }, deadlineMs }: Caller): NodeError | undefined => {
      if (!store.leads(COORDINATING_GROUP)) return store.log.notLeader(COORDINATING_GROUP);
      if (clock.monotonic() >= deadlineMs) return new NodeError('UNAVAILABLE', 'Earlier snapshots took too long.');
      return held.makeRoom(user, admitted.get(user) ?? 0, (claim, message) => this.#closeOnOthers(claim, message));
    };
    return callers.filter((caller) => {
      const refusal = refusalOf(caller);
      if (refusal !== undefined) caller.reject(refusal);
      else admitted.set(caller.handle.user, (admitted.get(caller.handle.user) ?? 0) + 1);
      return refusal === undefined;
    });
  }

  /** The latest leaders are nearly always the pinners. Any other one ends the snapshot as an abandoned one. */
  #closeOnOthers(claim: Claim, message: string): void {
    for (const id of this.#last?.leaders ?? this.#deps.peers.reachable()) {
      this.#member(id)
        .close({ ...claim, message })
        .catch(() => {});
    }
  }

  async #leaders(): Promise<readonly string[]> {
    const { participant, coordinator, peers, groupCount, clock } = this.#deps;
    if (participant.ledGroups().length === groupCount) return [peers.nodeId];
    const last = this.#last;
    const connected = [peers.nodeId, ...peers.reachable()];
    const isRecent = last !== undefined && clock.monotonic() - last.atMs < LEADERS_KNOWN_MS;
    if (isRecent && last.leaders.every((id) => connected.includes(id))) return last.leaders;
    return [...(await coordinator.leaders()).keys()];
  }

  async #take(cut: string, handles: readonly Handle[]): Promise<Pinners> {
    const { clock } = this.#deps;
    const leaders = await this.#leaders();
    const startMs = clock.monotonic();
    this.#last = undefined;
    let freezeMs: number | undefined;
    let preparedMs = 0;
    try {
      if (this.#preparesFirst) await Promise.all(leaders.map((id) => this.#member(id).prepare({ cut })));
      // Range validations get at least as much time as they have waited.
      if (this.#preparesFirst) preparedMs = clock.monotonic() - startMs;
      freezeMs = clock.monotonic();
      const pinners = await this.#freeze(cut, leaders, handles);
      this.#last = { leaders: pinners.pinners, atMs: clock.monotonic() };
      return pinners;
    } catch (error) {
      this.#preparesFirst = true;
      const abort = { cut, positions: [], committed: [], handles: [] };
      await within(clock, PAUSE_MS_MAX, Promise.allSettled(leaders.map((id) => this.#member(id).release(abort))));
      throw error;
    } finally {
      // This rest outlasts every leader's own. Otherwise one would refuse the next cut while the others freeze for it,
      // and those would refuse the cut after that.
      const endMs = clock.monotonic();
      const frozenMs = leaders.length === 1 ? 0 : Math.min(PAUSE_MS_MAX, endMs - (freezeMs ?? endMs));
      this.#restUntilMs = Math.max(this.#restUntilMs, endMs + REST_FACTOR * frozenMs, endMs + preparedMs);
    }
  }

  async #freeze(cut: string, leaders: readonly string[], handles: readonly Handle[]): Promise<Pinners> {
    const { coordinator, peers, groupCount, clock } = this.#deps;
    const reports = new Map<string, FreezeReport>();
    const gathered = await coordinator.gather(leaders, async (id) => {
      const report = await this.#member(id).freeze({ cut });
      reports.set(id, report);
      return report.positions;
    });
    if (!gathered.isComplete) throw gathered.missingError((group) => peers.membersOf(group));
    const byLeader = gathered.byLeader();
    const pinners = [...byLeader.keys()];
    const recorded = new Set(pinners.flatMap((id) => reports.get(id)!.committed));
    this.#preparesFirst = pinners.some((id) => reports.get(id)!.hasPrepared);
    await coordinator.confirm(leaders, byLeader, async (id, positions) => {
      const committed = reports.get(id)?.prepared.filter((name) => recorded.has(name)) ?? [];
      const { unconfirmed } = await this.#member(id).release({ cut, positions, committed, handles });
      return positions.filter(({ group }) => !unconfirmed.includes(group));
    });
    const indexSum = [...byLeader.values()].flat().reduce((sum, { index }) => sum + index, 0);
    if (indexSum !== this.#lastIndexSum) this.#restUntilMs = clock.monotonic() + PACE_MS * handles.length;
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
