import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { TimedPosition } from '../../domain/kv/timed-position.js';
import type { ChangeFilter, GroupChanges, GroupRead } from '../../domain/peer-calls/read-changes.js';
import { KeyRanges, NO_RANGES } from '../../domain/watch/key-ranges.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import { LeaderConfirmations } from './leader-confirmations.js';
import { isRecent, type LeaderProgress, progressOf } from './leader-progress.js';
import { RangeIndex } from './range-index.js';
import { type EntryWindow, RecentEntries } from './recent-entries.js';
import type { ReplicaClient } from './replica-client.js';

/** An idle poll returns the groups' positions after this time. */
const POLL_WAIT_MS = 500;
/** For a poll that must show at once whether the windows have caught up. 0 would not be a long poll. */
const SHORT_WAIT_MS = 1;
const POLL_BYTES_MAX = 1024 * 1024;
const RETRY_DELAY_MS = 100;
/**
 * After a response with so many entries, the next polls pause. Under load, each batch otherwise has only a few changes,
 * and costs a peer call and a write per watch.
 */
const BUSY_ENTRIES = 3;
const BUSY_PAUSE_MS = 10;
/** After subscribers have left, the filter is narrowed within so many seconds. */
const NARROW_SECONDS = 10;

export interface Subscriber {
  readonly ranges: KeyRanges;
  readonly parts: boolean;
  readonly groups: readonly GroupId[];
  /** There may be work for it. A parked subscriber must call {@link LiveTail.unpark} before it returns. */
  wake(): void;
}

/** A long poll in flight. */
interface Poll {
  readonly filter: ChangeFilter;
  /** Counts the changes of the filter. */
  readonly revision: number;
  readonly groups: readonly GroupRead[];
}

/** What the tail knows about a group with a window. */
export interface FollowedGroup {
  /** For each revision of the filter that has filled the window: the last index up to which it has. Both ascend. */
  readonly fills: { readonly revision: number; readonly index: number }[];
  /** The latest progress that the window has reached. */
  reached: LeaderProgress;
  /** The leader's last response ended before its applied index. */
  hasBacklog: boolean;
  /** Whether the subscribers have been woken because `reached` is too old. */
  isStale: boolean;
}

const covers = (filter: ChangeFilter, other: ChangeFilter): boolean =>
  (filter.parts || !other.parts) && filter.ranges.covers(other.ranges);

/**
 * Follows the ends of the watched groups' logs for all watches of this node, with one long poll per leader node.
 * Followers would not do, because they learn of a commit up to a heartbeat interval late.
 *
 * 1. A subscriber that has caught up with a group opens its window ({@link LiveTail.follow}).
 * 2. The polls extend the windows. They carry one filter: a summary of all subscribers' ranges, of bounded size.
 * 3. Subscribers read the windows at their own pace. One that falls out of a window reads from a replica instead.
 * 4. A subscriber that has read everything parks. An index finds it when one of its keys changes.
 *
 * Invariants:
 * - Every revision of the filter covers the subscribers of its time, but a poll in flight may have an earlier one. So a
 *   subscriber reads a window only after the last entry that an earlier revision has fetched ({@link LiveTail.covers}).
 * - Subscribers are woken when a group becomes stale, but not for a backlog, which any burst of writes causes.
 * - A parked subscriber is woken before a window gains one of its changes or closes. Until then it has implicitly read
 *   up to the ends of the windows, so an idle watch costs nothing while other keys change.
 * - A response is used only if it starts where its window ends. Late and repeated responses are harmless.
 */
export class LiveTail {
  readonly leaders: LeaderConfirmations;
  readonly #client: ReplicaClient;
  readonly #clock: Clock;
  readonly #recent = new RecentEntries();
  /** With the revision of the filter from which each is covered. */
  readonly #subscribers = new Map<Subscriber, number>();
  readonly #parked = new Set<Subscriber>();
  /** The subscribers to wake when a group catches up. */
  readonly #lagging = new Set<Subscriber>();
  /** The subscribers to wake when a window grows. */
  readonly #waiting = new Set<Subscriber>();
  readonly #followed = new Map<GroupId, FollowedGroup>();
  readonly #index = new RangeIndex<Subscriber>();
  /** The current poll of each node. */
  readonly #polls = new Map<string, Poll>();
  /** The nodes whose last poll has failed, or has left a backlog. */
  readonly #unfinished = new Set<string>();
  #filter: ChangeFilter = { ranges: NO_RANGES };
  #revision = 0;
  /** Since the filter was last computed from all subscribers. */
  #departures = 0;
  #seconds = 0;
  #isPollScheduled = false;
  #urgentIndex = 0;

  constructor(client: ReplicaClient, locator: LeaderLocator, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
    this.leaders = new LeaderConfirmations(client, locator, clock, () => {
      this.#schedulePolls();
      this.#wakeAll();
    });
  }

  get windows(): ReadonlyMap<GroupId, Readonly<EntryWindow>> {
    return this.#recent.windows;
  }

  /** Has the same groups as `windows`. */
  get followed(): ReadonlyMap<GroupId, Readonly<FollowedGroup>> {
    return this.#followed;
  }

  /** Idempotent. */
  subscribe(subscriber: Subscriber): void {
    if (this.#subscribers.has(subscriber)) return;
    this.#index.add(subscriber);
    this.leaders.retain(subscriber.groups);
    if (!covers(this.#filter, subscriber)) this.#setFilter([this.#filter, subscriber]);
    this.#subscribers.set(subscriber, this.#revision);
  }

  /** Whether the group's window has all changes for the subscriber after this index. */
  covers(subscriber: Subscriber, group: GroupId, index: number): boolean {
    const window = this.windows.get(group);
    if (window === undefined || index < window.start.index) return false;
    const own = this.#subscribers.get(subscriber)!;
    for (const fill of this.#followed.get(group)!.fills) if (fill.revision < own && fill.index > index) return false;
    return true;
  }

  /** Idempotent. */
  unsubscribe(subscriber: Subscriber): void {
    if (!this.#subscribers.delete(subscriber)) return;
    this.#parked.delete(subscriber);
    this.#lagging.delete(subscriber);
    this.#waiting.delete(subscriber);
    this.#index.delete(subscriber);
    this.leaders.release(subscriber.groups);
    this.#departures++;
    for (const group of subscriber.groups) if (!this.leaders.isRetained(group)) this.#close(group);
  }

  #close(group: GroupId): void {
    this.#recent.close(group);
    this.#followed.delete(group);
  }

  /** Wakes the subscriber once, when any group has caught up. */
  awaitProgress(subscriber: Subscriber): void {
    if (this.#subscribers.has(subscriber)) this.#lagging.add(subscriber);
  }

  /** Wakes the subscriber once, when any window grows. Unlike a parked one, it keeps its positions. */
  awaitGrowth(subscriber: Subscriber): void {
    this.#waiting.add(subscriber);
  }

  park(subscriber: Subscriber): void {
    this.#parked.add(subscriber);
  }

  /** Returns whether it was parked. If so, none of its changes has entered a window since. */
  unpark(subscriber: Subscriber): boolean {
    return this.#parked.delete(subscriber);
  }

  /** Opens a window at a position that the group's leader has just reached, unless the group has one. */
  follow(group: GroupId, position: TimedPosition, reached: LeaderProgress): void {
    this.#noteProgress(group, reached, this.#clock.monotonic());
    if (this.windows.has(group) || !this.leaders.isRetained(group)) return;
    this.#recent.open(group, position);
    this.#followed.set(group, { fills: [], reached, hasBacklog: false, isStale: false });
    this.#schedulePolls();
  }

  /** For the only group: reads up to an applied index without long polls, and then wakes all subscribers. */
  hurryTo(index: number): void {
    this.#urgentIndex = index;
    this.#polls.clear();
    this.#schedulePolls();
  }

  /** Call every 100 ms. Returns whether any group is still tracked. */
  tick(): boolean {
    const nowMs = this.#clock.monotonic();
    let hasNewStale = false;
    for (const followed of this.#followed.values()) {
      if (followed.isStale || isRecent(followed.reached, nowMs)) continue;
      followed.isStale = true;
      hasNewStale = true;
    }
    if (hasNewStale) this.#wakeAll();
    return this.leaders.tick();
  }

  /** Call about once a second. */
  everySecond(): void {
    this.#recent.age();
    for (const [group, { fills }] of this.#followed) {
      while (fills.length > 0 && fills[0]!.index <= this.windows.get(group)!.start.index) fills.shift();
    }
    if (this.#departures === 0) return;
    if (4 * this.#departures < this.#subscribers.size && ++this.#seconds < NARROW_SECONDS) return;
    this.#departures = this.#seconds = 0;
    this.#setFilter([...this.#subscribers.keys()]);
  }

  #setFilter(all: readonly ChangeFilter[]): void {
    const ranges = KeyRanges.union(all.map((each) => each.ranges)).summary();
    const filter = { ranges, parts: all.some((each) => each.parts) };
    if (covers(filter, this.#filter) && covers(this.#filter, filter)) return;
    this.#filter = filter;
    this.#revision++;
    this.#schedulePolls();
  }

  #wakeAll(): void {
    for (const subscriber of this.#subscribers.keys()) subscriber.wake();
  }

  #schedulePolls(pauseMs = 0): void {
    if (this.#isPollScheduled) return;
    this.#isPollScheduled = true;
    const start = (): void => {
      this.#isPollScheduled = false;
      this.#startPolls();
    };
    if (pauseMs > 0) this.#clock.setTimer(pauseMs, start, { unref: true });
    else this.#clock.nextTurn(start);
  }

  /** Polls each leader node, unless its poll in flight already asks for the same. */
  #startPolls(): void {
    const byNode = new Map<string, GroupRead[]>();
    for (const [group, { end }] of this.windows) {
      const nodeId = this.leaders.leaderOf(group);
      if (nodeId === undefined) continue;
      if (!byNode.has(nodeId)) byNode.set(nodeId, []);
      byNode.get(nodeId)!.push({ group, after: end, confirm: false });
    }
    for (const [nodeId, groups] of byNode) {
      const poll = this.#polls.get(nodeId);
      const isSame =
        poll?.filter === this.#filter &&
        poll.groups.length === groups.length &&
        poll.groups.every(({ group, after }, at) => group === groups[at]!.group && after === groups[at]!.after);
      if (!isSame) void this.#poll(nodeId, { filter: this.#filter, revision: this.#revision, groups });
    }
  }

  async #poll(nodeId: string, poll: Poll): Promise<void> {
    const isUrgent = poll.groups[0]!.after!.index < this.#urgentIndex;
    const waitMs = this.#unfinished.delete(nodeId) || isUrgent ? SHORT_WAIT_MS : POLL_WAIT_MS;
    this.#polls.set(nodeId, poll);
    const { filter, groups } = poll;
    const sentMs = this.#clock.monotonic();
    const confirmedMs = new Map(groups.map(({ group }) => [group, this.leaders.confirmedMs(group, nodeId)]));
    const results = await this.#client
      .read(nodeId, { waitMs, bytesMax: POLL_BYTES_MAX, ...filter, groups }, Infinity)
      .catch(() => undefined);
    if (results === undefined) this.#unfinished.add(nodeId);
    else this.#accept(poll, results);
    const nowMs = this.#clock.monotonic();
    for (const result of results ?? []) {
      if (result.status !== 'ok') continue;
      const progress = progressOf(result, sentMs, confirmedMs.get(result.group)!);
      if (!this.#noteProgress(result.group, progress, nowMs)) this.#unfinished.add(nodeId);
    }
    const again = (): void => {
      if (this.#polls.get(nodeId) !== poll) return;
      this.#polls.delete(nodeId);
      this.#schedulePolls();
    };
    if (results?.some(({ status }) => status !== 'unavailable')) again();
    else this.#clock.setTimer(RETRY_DELAY_MS, again, { unref: true });
  }

  #accept({ groups, revision }: Poll, results: readonly GroupChanges[]): void {
    const count = results.reduce((sum, { entries }) => sum + entries.length, 0);
    if (count >= BUSY_ENTRIES) this.#schedulePolls(BUSY_PAUSE_MS);
    const starts = new Map(groups.map(({ group, after }) => [group, after!.index]));
    for (const { group, status, position, appliedIndex, entries } of results) {
      const window = this.windows.get(group);
      if (window === undefined || window.end.index !== starts.get(group)) continue;
      if (position.index < appliedIndex) this.#followed.get(group)!.hasBacklog = true;
      if (position.index > window.end.index) {
        this.#noteFill(group, revision, position.index);
        for (const { changes } of entries) {
          for (const { key, part } of changes) {
            if (this.#parked.size === 0) break;
            this.#index.visit(key, part?.isCopy ? wakeForCopy : wake);
          }
        }
        if (this.#waiting.size > 0) {
          this.#waiting.forEach(wake);
          this.#waiting.clear();
        }
        if (window.end.index < this.#urgentIndex && position.index >= this.#urgentIndex) this.#wakeAll();
        this.#recent.append(group, entries, position);
        // The window has moved, so a newer poll in flight starts before its end, and must be sent again.
        this.#schedulePolls();
      } else if (status === 'missing') {
        // The subscribers ask the other replicas, and open the window again when they have caught up.
        this.#wakeAll();
        this.#close(group);
      } else if (window.end.timeMs === undefined && position.timeMs !== undefined) {
        // The window's end came from a saved cursor without a time. No entry will add one while the group is idle.
        this.#recent.append(group, [], position);
      }
    }
  }

  /** Wakes the subscribers that came after this revision, because the window is about to lack their changes. */
  #noteFill(group: GroupId, revision: number, index: number): void {
    if (revision < this.#revision) for (const [each, own] of this.#subscribers) if (own > revision) each.wake();
    const { fills } = this.#followed.get(group)!;
    while (fills.length > 0 && fills.at(-1)!.revision >= revision) fills.pop();
    fills.push({ revision, index });
  }

  /** Returns false if the window ends before the progress. Otherwise even an unused response proves it current. */
  #noteProgress(group: GroupId, progress: LeaderProgress, nowMs: number): boolean {
    const followed = this.#followed.get(group);
    if (followed === undefined) return true;
    if (this.windows.get(group)!.end.index < progress.index) return false;
    const { reached, hasBacklog } = followed;
    if (!isRecent(progress, nowMs)) return true;
    const latest = progress.asOfMs < reached.asOfMs ? reached : progress;
    followed.reached = { ...latest, areExpiriesLate: progress.areExpiriesLate };
    followed.hasBacklog = false;
    followed.isStale = false;
    if (progress.areExpiriesLate !== reached.areExpiriesLate) this.#wakeAll();
    if (hasBacklog || !isRecent(reached, nowMs)) {
      this.#lagging.forEach(wake);
      this.#lagging.clear();
    }
    return true;
  }
}

const wake = (subscriber: Subscriber): void => subscriber.wake();

const wakeForCopy = (subscriber: Subscriber): void => {
  if (subscriber.parts) subscriber.wake();
};
