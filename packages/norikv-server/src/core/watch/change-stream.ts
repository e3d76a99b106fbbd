import type { Clock, TimerHandle } from 'nori-io';
import { type GroupId, groupIndexOf } from '../../domain/cluster/groups.js';
import type { Holder } from '../../domain/holders.js';
import type { TimedPosition } from '../../domain/kv/timed-position.js';
import { NodeError } from '../../domain/node-error.js';
import type { ChangedEntry, GroupChanges, GroupRead } from '../../domain/peer-calls/read-changes.js';
import type { Change } from '../../domain/watch/change.js';
import { type KeyRanges, NO_RANGES } from '../../domain/watch/key-ranges.js';
import { ChangeCollector } from './change-collector.js';
import { DecisionSurvey } from './decision-survey.js';
import { isFresh, type Lag, type LeaderProgress, progressOf } from './leader-progress.js';
import type { LiveTail, Subscriber } from './live-tail.js';
import { PartMerge } from './part-merge.js';
import { ReadAhead } from './read-ahead.js';
import type { QueuedReader, ReplicaClient } from './replica-client.js';
import type { ResponseBudget } from './response-budget.js';

const RETRY_DELAY_MS = 100;
/** How often a group with unresolved parts is confirmed again. */
const RECONFIRM_MS = 250;
/** A follower that fails so often counts as lacking the history. */
const FOLLOWER_ATTEMPTS_MAX = 5;
/** What the next reads of all groups of a merge may add up to, while the node has memory to spare. */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;

export interface StreamContext {
  readonly tail: LiveTail;
  readonly client: ReplicaClient;
  readonly budget: ResponseBudget;
  readonly clock: Clock;
}

export interface StreamPlan extends Omit<Subscriber, 'wake'>, Pick<QueuedReader, 'holder'> {
  /** Those of `groups` that can have a watched key. */
  readonly keyGroups: readonly GroupId[];
}

/** The state of a group that the stream reads from a replica, instead of from the live tail. */
class CatchUp {
  /** The index that a read barrier has returned. Undefined: the leader has yet to confirm the group. */
  target: number | undefined;
  /** From the leader's latest response. Unlike the target, it follows the log. */
  progress: LeaderProgress | undefined;
  /** The node that is being asked. */
  asked: string | undefined;
  readonly fetched = new ReadAhead();
  /**
   * For a group without a watched key. Its first read only finds the end of a long backlog (`probing`). The group is
   * then `held` until a survey has found the entries that matter.
   */
  stage: 'probing' | 'held' | 'reading' = 'probing';
  /** The applied index that its latest response has reported. */
  endIndex = 0;
  /** The survey that knows the entries which matter, up to an index. */
  surveyed: { readonly survey: DecisionSurvey; readonly throughIndex: number } | undefined;
  /** The nodes whose history does not reach back to the position. */
  lacking: readonly string[] = [];
  failures = 0;

  constructor(target?: number) {
    this.target = target;
  }
}

export const compacted = (why: string): NodeError =>
  new NodeError('COMPACTED', `${why} Watch again with the initial state and without a cursor.`);

/**
 * The changes of one watch after its positions, merged over its groups. Merging on the serving node costs a hop for
 * groups that others lead, but an SDK opens one stream and never parses a cursor.
 *
 * 1. The leader of each group confirms it with a read barrier. That sets or checks the position, and sets a target.
 * 2. The stream reads from replicas until the live tail covers its position: from the local one up to the index that
 *    the leader has last reported, and otherwise from the leader. If that lacks the history, it asks the others.
 * 3. It then reads the live tail. It returns to step 2 if it falls behind, and to step 1 if the group is unreachable.
 *
 * A transaction is acknowledged before its participants have written their keys. If a failure delays such a part beyond
 * the barrier, the stream continues, but counts as stale. It repeats step 1 until the leader reports no such part.
 *
 * With `parts`, the stream follows all groups, and a {@link PartMerge} lets an entry of one wait for another. In
 * the groups without a watched key, it skips a long backlog except for what a {@link DecisionSurvey} has found.
 *
 * Invariants:
 * - A position advances only over changes that {@link ChangeStream.take} has returned, or that do not match.
 * - The stream holds at most one response per group, or two with `parts` ({@link ReadAhead}).
 */
export class ChangeStream implements Subscriber, QueuedReader {
  readonly ranges: KeyRanges;
  readonly parts: boolean;
  readonly groups: readonly GroupId[];
  readonly holder: Holder;
  /** One position for each group. Undefined until the group's first confirmation. */
  readonly positions: (TimedPosition | undefined)[];
  /** Why the stream cannot continue. */
  error: NodeError | undefined;
  readonly #context: StreamContext;
  readonly #owner: { onWake(): void };
  /** Undefined if any of its groups can have a watched key. */
  readonly #keyGroups: readonly GroupId[] | undefined;
  /** It ends with the catch-up. */
  #survey: DecisionSurvey | undefined;
  #isSurveying = false;
  /** By offset in `groups`. Undefined instead of empty, which saves an idle watch the memory. */
  #catchUps: Map<number, CatchUp> | undefined;
  /** The offsets of the groups whose latest confirmation has reported unresolved parts. Undefined instead of empty. */
  #unresolved: Set<number> | undefined;
  #reconfirmation: TimerHandle | undefined;
  /** With `parts`, once every group has a position. */
  #merge: PartMerge | undefined;
  /** The group that is read first, so that a busy one cannot starve the others. */
  #first = 0;
  /** The last `take` has left changes behind. */
  #hasMore = false;

  constructor(
    context: StreamContext,
    owner: { onWake(): void },
    { ranges, parts, groups, keyGroups, holder }: StreamPlan,
    positions: readonly (TimedPosition | undefined)[] | undefined,
    starts?: readonly number[],
  ) {
    this.#context = context;
    this.#owner = owner;
    this.ranges = ranges;
    this.parts = parts;
    this.groups = groups;
    this.#keyGroups = parts && keyGroups.length < groups.length ? keyGroups : undefined;
    this.holder = holder;
    this.positions = groups.map((_, at) => positions?.[at]);
    if (starts !== undefined) this.#merge = new PartMerge(this.positions as TimedPosition[], starts);
    this.confirm();
  }

  /** Undefined without `parts`. Every group must have its position. */
  get merge(): PartMerge | undefined {
    if (this.parts) this.#merge ??= new PartMerge(this.positions as TimedPosition[]);
    return this.#merge;
  }

  /** Whether it has returned every change that was acknowledged before its confirmations began. */
  get isCaughtUp(): boolean {
    for (const [at, { target }] of this.#catchUps ?? []) {
      if (target === undefined || this.positions[at]!.index < target) return false;
    }
    return true;
  }

  /** Whether it reads all groups from the live tail, which wakes it when one becomes stale. */
  get isLive(): boolean {
    return this.#catchUps === undefined && !this.#merge?.isWaiting;
  }

  /** How far the changes that it has returned are behind the leaders. If they are, it is woken when that may end. */
  checkLag(): Lag {
    const { tail, clock } = this.#context;
    const nowMs = clock.monotonic();
    let lag: Lag = this.#unresolved ? 'stale' : this.#hasMore ? 'backlog' : 'none';
    for (let at = 0; at < this.groups.length && lag !== 'stale'; at++) {
      const group = this.groups[at]!;
      const index = this.positions[at]?.index ?? -1;
      const own = this.#catchUps?.get(at)?.progress;
      const followed = tail.followed.get(group);
      if (isFresh(own, index, nowMs)) {
        if (index < (tail.windows.get(group)?.start.index ?? 0)) lag = 'backlog';
      } else if (!isFresh(followed && this.#reached(at, followed.reached), index, nowMs)) lag = 'stale';
      else if (followed?.hasBacklog || index < (own?.index ?? 0)) lag = 'backlog';
    }
    if (lag !== 'none') tail.awaitProgress(this);
    return lag;
  }

  /** The progress by which to judge a group. @param latest what its window has reached */
  #reached(at: number, latest: LeaderProgress): LeaderProgress | undefined {
    const isMerged = this.#merge !== undefined && !this.#catchUps?.has(at) && !latest.areExpiriesLate;
    return isMerged ? this.#merge!.reached(at, latest) : latest;
  }

  get unreachableGroups(): number {
    const { leaders } = this.#context.tail;
    return this.groups.reduce((count, group) => count + (leaders.isUnreachable(group) ? 1 : 0), 0);
  }

  /** Has all groups confirmed again. */
  confirm(): void {
    for (let at = 0; at < this.groups.length; at++) this.#setCatchUp(at, new CatchUp());
  }

  /** Starts the reads that are due. */
  request(): void {
    const { tail, client } = this.#context;
    tail.subscribe(this);
    if (this.#catchUps === undefined) return;
    if (this.#keyGroups !== undefined && !this.#isSurveying) this.#surveyHeld(this.#keyGroups);
    const nodes = new Set([...this.#catchUps].map(([at, catchUp]) => this.#nodeToAsk(at, catchUp)));
    for (const nodeId of nodes) if (nodeId !== undefined) client.enqueue(nodeId, this);
  }

  /** Starts a survey for the held groups, unless their logs are shorter than those that the survey would read. */
  #surveyHeld(keyGroups: readonly GroupId[]): void {
    const held = [...this.#catchUps!].filter(([, { stage }]) => stage === 'held');
    if (held.length === 0) return;
    const backlogAt = (at: number): number =>
      Math.max(0, (this.#catchUps!.get(at)?.endIndex ?? 0) - (this.positions[at]?.index ?? 0));
    const heldEntries = held.reduce((sum, [at]) => sum + backlogAt(at), 0);
    const keyEntries = keyGroups.reduce((sum, group) => sum + backlogAt(groupIndexOf(group)), 0);
    const ends = held.map(([, catchUp]) => [catchUp, catchUp.endIndex] as const);
    const release = (survey?: DecisionSurvey): void => {
      for (const [catchUp, throughIndex] of ends) {
        catchUp.stage = 'reading';
        catchUp.surveyed = survey && { survey, throughIndex };
      }
    };
    if (heldEntries <= keyEntries || this.positions.includes(undefined)) {
      release();
      return;
    }
    const positions = new Map(keyGroups.map((group) => [group, this.positions[groupIndexOf(group)]!]));
    const survey = (this.#survey ??= new DecisionSurvey(this.#context, this.ranges, this.holder, positions));
    this.#isSurveying = true;
    void survey.run().then((isComplete) => {
      this.#isSurveying = false;
      release(isComplete ? survey : undefined);
      this.wake();
    });
  }

  /** Returns the changes that are at hand, and moves the positions past them. If there are none, it may park. */
  take(): Change[] {
    const { tail, budget } = this.#context;
    tail.subscribe(this);
    this.#unpark();
    const { merge } = this;
    merge?.forgetWaits();
    const collector = new ChangeCollector(this, budget.bytesMax(this.holder), merge);
    const selected: ChangedEntry[] = [];
    const count = this.groups.length;
    for (let i = 0; i < count && !collector.isFull; i++)
      this.#takeGroup((this.#first + i) % count, collector, selected);
    for (let group = merge?.takeReady(); group !== undefined && !collector.isFull; group = merge!.takeReady()) {
      this.#takeGroup(groupIndexOf(group), collector, selected);
    }
    this.#first = (this.#first + 1) % count;
    this.#hasMore = collector.isFull;
    this.request();
    const changes: Change[] = [];
    for (const entry of selected) for (const change of entry.changes) changes.push(change);
    return changes;
  }

  #takeGroup(at: number, collector: ChangeCollector, selected: ChangedEntry[]): void {
    const { tail } = this.#context;
    const group = this.groups[at]!;
    const catchUp = this.#catchUps?.get(at);
    while (catchUp?.fetched.first !== undefined) {
      const { entries, position } = catchUp.fetched.first;
      this.positions[at] = collector.collect(entries, this.positions[at]!, position, selected);
      if (collector.isFull || this.positions[at].index < position.index) return;
      this.#context.budget.release(this.holder, catchUp.fetched.shift());
    }
    if (catchUp !== undefined && catchUp.target === undefined) return;
    const position = this.positions[at]!;
    const window = tail.windows.get(group);
    if (tail.leaders.isUnreachable(group)) this.#setCatchUp(at, new CatchUp());
    else if (window !== undefined && tail.covers(this, group, position.index) && this.#mayJoin(at, window.end)) {
      if (catchUp !== undefined) this.#setCatchUp(at, undefined);
      this.positions[at] = collector.collect(window.entries, position, window.end, selected);
    } else if (catchUp === undefined) this.#setCatchUp(at, new CatchUp(0));
  }

  /** Whether the stream has reached its target, and the live tail is not behind what the stream knows of the leader. */
  #mayJoin(at: number, end: TimedPosition): boolean {
    const catchUp = this.#catchUps?.get(at);
    if (catchUp === undefined) return true;
    const { index } = this.positions[at]!;
    return index >= catchUp.target! && Math.max(index, end.index) >= (catchUp.progress?.index ?? 0);
  }

  /** Call right after a {@link ChangeStream.take} that returned nothing, to be woken by the next change. */
  park(): void {
    // The positions of a parked stream move with the windows, which would skip the entry that waits.
    if (this.#merge?.isWaiting) this.#context.tail.awaitGrowth(this);
    else this.#context.tail.park(this);
  }

  wake(): void {
    this.#unpark();
    this.#owner.onWake();
  }

  #unpark(): void {
    const { tail } = this.#context;
    if (!tail.unpark(this)) return;
    for (let at = 0; at < this.groups.length; at++) {
      if (this.#catchUps?.has(at)) continue;
      const { end } = tail.windows.get(this.groups[at]!)!;
      // Replace an equal position too, so that idle streams share one object.
      if (end.index >= this.positions[at]!.index) this.positions[at] = end;
      this.#merge?.reached(at, tail.followed.get(this.groups[at]!)!.reached);
    }
  }

  /** Releases everything but the positions. The next `take` or `request` continues from there. */
  suspend(): void {
    this.#unpark();
    this.#context.tail.unsubscribe(this);
    // The filter may stop covering this stream, so it has to join the windows again.
    for (let at = 0; at < this.groups.length; at++) {
      const catchUp = this.#catchUps?.get(at);
      this.#setCatchUp(at, new CatchUp(catchUp === undefined ? 0 : catchUp.target));
    }
  }

  /** Like `suspend`, but final. */
  close(): void {
    this.#context.tail.unsubscribe(this);
    for (const catchUp of this.#catchUps?.values() ?? []) this.#dropFetched(catchUp);
    this.#catchUps = undefined;
    this.#reconfirmation?.cancel();
  }

  /** A read in flight for the previous state of the group is ignored. */
  #setCatchUp(at: number, catchUp: CatchUp | undefined): void {
    this.#catchUps ??= new Map();
    const previous = this.#catchUps.get(at);
    if (previous !== undefined) this.#dropFetched(previous);
    if (catchUp !== undefined) this.#catchUps.set(at, catchUp);
    else if (this.#catchUps.delete(at) && this.#catchUps.size === 0) this.#catchUps = this.#survey = undefined;
  }

  #dropFetched({ fetched }: CatchUp): void {
    while (fetched.first !== undefined) this.#context.budget.release(this.holder, fetched.shift());
  }

  /** Where the group's next read starts. */
  #readPosition(at: number, { fetched }: CatchUp): TimedPosition | undefined {
    return fetched.last?.position ?? this.positions[at];
  }

  /** Undefined: the group needs no read now, or has no known leader. */
  #nodeToAsk(at: number, catchUp: CatchUp): string | undefined {
    const { fetched, stage, asked, lacking, progress } = catchUp;
    const { tail, client } = this.#context;
    const group = this.groups[at]!;
    const leader = tail.leaders.leaderOf(group);
    const hasRoom = fetched.first === undefined || (this.parts && fetched.wantsSecond);
    if (!hasRoom || stage === 'held' || leader === undefined) return undefined;
    const local = client.nodeId;
    if (progress !== undefined && (asked ?? local) === local && !lacking.includes(local)) {
      const isAhead = this.#readPosition(at, catchUp)!.index < Math.min(progress.index, client.appliedIndex(group));
      if (isAhead) return asked === undefined ? local : undefined;
    }
    const other = lacking.includes(leader)
      ? client.membersOf(group).find((host) => !lacking.includes(host))
      : undefined;
    // If the remaining replicas have been removed, the leader's next refusal ends the stream.
    const nodeId = other ?? leader;
    return nodeId === asked ? undefined : nodeId;
  }

  async readFrom(nodeId: string): Promise<void> {
    const { tail, client, budget, clock } = this.#context;
    const due = [...(this.#catchUps ?? [])].filter(([at, catchUp]) => this.#nodeToAsk(at, catchUp) === nodeId);
    const readsChanges = due.some(([at]) => this.positions[at] !== undefined);
    if (due.length === 0 || (readsChanges && !budget.mayRead(this))) return;
    const limitBytes = budget.bytesMax(this.holder);
    const groups = this.#groupReads(due, limitBytes);
    const hasRest = due.splice(groups.length).length > 0;
    for (const [, catchUp] of due) catchUp.asked = nodeId;
    if (hasRest) client.enqueue(nodeId, this);
    const ranges = readsChanges ? this.ranges : NO_RANGES;
    const sentMs = clock.monotonic();
    const confirmedMs = groups.map(({ group, confirm }) =>
      confirm ? sentMs : tail.leaders.confirmedMs(group, nodeId),
    );
    const sharedBytes = (this.parts && groups.reduce((sum, { share }) => sum + share!, 0)) || limitBytes;
    const request = { waitMs: 0, bytesMax: Math.min(limitBytes, sharedBytes), ranges, parts: this.parts, groups };
    const fairBytes = Math.floor((AHEAD_BYTES_MAX * due.length) / this.groups.length);
    const read = client.read(nodeId, request, readsChanges && budget.isAmple ? Math.max(sharedBytes, fairBytes) : 0);
    const results = await read.catch(() => []);
    const byGroup = new Map(results.map((result) => [result.group, result]));
    const failed: CatchUp[] = [];
    for (const [i, [at, catchUp]] of due.entries()) {
      const isCurrent = this.#catchUps?.get(at) === catchUp && catchUp.asked === nodeId;
      if (!isCurrent) continue;
      const { group, after } = groups[i]!;
      const result = byGroup.get(group);
      if (result?.status === 'ok' && nodeId === tail.leaders.leaderOf(group)) {
        catchUp.progress = progressOf(result, sentMs, confirmedMs[i]!);
      }
      if (after !== this.#readPosition(at, catchUp) || this.#accept(at, catchUp, nodeId, result)) {
        catchUp.asked = undefined;
      } else failed.push(catchUp);
    }
    this.wake();
    if (failed.length === 0) return;
    const retry = (): void => {
      for (const catchUp of failed) if (catchUp.asked === nodeId) catchUp.asked = undefined;
      this.wake();
    };
    clock.setTimer(RETRY_DELAY_MS, retry, { unref: true });
  }

  /** For the first of the due groups. A merge that needs more than one response reads the rest at the same time. */
  #groupReads(due: readonly (readonly [number, CatchUp])[], limitBytes: number): GroupRead[] {
    const readOf = (at: number, catchUp: CatchUp): GroupRead => ({
      group: this.groups[at]!,
      after: this.#readPosition(at, catchUp),
      confirm: catchUp.target === undefined,
    });
    if (!this.parts) return due.map(([at, catchUp]) => readOf(at, catchUp));
    const wantedBytes = this.#catchUps!.values().reduce((sum, { fetched }) => sum + fetched.nextBytes, 1);
    const scale = Math.min(1, (this.#context.budget.isAmple ? AHEAD_BYTES_MAX : limitBytes) / wantedBytes);
    const reads: GroupRead[] = [];
    let bytes = 0;
    for (const [at, catchUp] of due) {
      const { fetched, surveyed } = catchUp;
      const read = readOf(at, catchUp);
      // The responses of all groups may wait in the merge, so they begin with equal shares of one batch.
      const equalBytes = limitBytes / (this.#keyGroups?.includes(read.group) ? this.#keyGroups : this.groups).length;
      const share = this.#isProbing(at, catchUp) ? 0 : Math.floor(Math.max(1, equalBytes, scale * fetched.nextBytes));
      if (bytes > 0 && bytes + share > limitBytes) break;
      bytes += share;
      reads.push({
        ...read,
        share,
        skip: surveyed?.survey.skipOf(read.group, read.after!.index, surveyed.throughIndex),
      });
    }
    return reads;
  }

  #isProbing(at: number, { stage }: CatchUp): boolean {
    return stage === 'probing' && this.#keyGroups?.includes(this.groups[at]!) === false;
  }

  #noteConfirmation(at: number, { hasUnresolvedParts }: GroupChanges): void {
    if (!hasUnresolvedParts) {
      if (this.#unresolved?.delete(at) && this.#unresolved.size === 0) this.#unresolved = undefined;
      return;
    }
    (this.#unresolved ??= new Set()).add(at);
    const reconfirm = (): void => {
      this.#reconfirmation = undefined;
      this.wake();
      for (const each of this.#unresolved ?? []) {
        const catchUp = this.#catchUps?.get(each);
        if (catchUp === undefined || catchUp.target !== undefined) this.#setCatchUp(each, new CatchUp());
      }
    };
    this.#reconfirmation ??= this.#context.clock.setTimer(RECONFIRM_MS, reconfirm, { unref: true });
  }

  /** Returns false if the next read should wait a moment. */
  #accept(at: number, catchUp: CatchUp, nodeId: string, result: GroupChanges | undefined): boolean {
    const { tail, budget, client } = this.#context;
    const group = this.groups[at]!;
    const isLeader = nodeId === tail.leaders.leaderOf(group);
    if (result?.status === 'diverged') {
      this.error = compacted(`The cursor does not match the log of Raft group ${group}, as after a rollback.`);
      return true;
    }
    if (result?.status === 'before-expiries') {
      this.error = compacted(`The cursor is from before Raft group ${group} began to log expiry events.`);
      return true;
    }
    if (result !== undefined && result.status !== 'unavailable') {
      const { status, position, appliedIndex } = result;
      if (catchUp.target === undefined) this.#noteConfirmation(at, result);
      catchUp.target ??= appliedIndex;
      this.positions[at] ??= position;
      const { index } = this.#readPosition(at, catchUp)!;
      catchUp.endIndex = appliedIndex;
      if (status === 'ok' && position.index < appliedIndex && this.#isProbing(at, catchUp)) catchUp.stage = 'held';
      if (position.index > index || (status === 'ok' && isLeader && position.index >= appliedIndex)) {
        const bytes = catchUp.fetched.push(result);
        budget.hold(this.holder, bytes);
        budget.countRead(this.holder, bytes);
        catchUp.lacking = [];
        catchUp.failures = 0;
        if (status === 'ok' && isLeader && position.index >= appliedIndex)
          tail.follow(group, position, catchUp.progress!);
        return true;
      }
      // Other groups have filled the response.
      if (status === 'ok' && index < appliedIndex) return true;
    }
    const isFallback = (catchUp.lacking.length > 0 || nodeId === client.nodeId) && !isLeader;
    if (result?.status !== 'missing' && !(isFallback && ++catchUp.failures >= FOLLOWER_ATTEMPTS_MAX)) return false;
    catchUp.lacking = [...catchUp.lacking, nodeId];
    catchUp.failures = 0;
    if (client.membersOf(group).every((host) => catchUp.lacking.includes(host))) {
      this.error = compacted(`No reachable replica of Raft group ${group} has the changes after the cursor any more.`);
    }
    return true;
  }
}
