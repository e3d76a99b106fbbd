import type { Clock, TimerHandle } from 'nori-io';
import { mustHold } from 'nori-observe/invariants';
import { LIMITS } from 'norikv-protocol';
import { groupIdAt } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { ReadConsistency } from '../../domain/kv/read.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import { limitsOf, type MemoryLimited } from '../../domain/memory-limits.js';
import type { AttemptId } from '../../domain/txn/step.js';
import { type Baseline, openingMemberOf, type PartialTxnView } from '../../domain/txn/view.js';
import type { ExtendRequest, RecheckRequest, ViewCalls } from '../../ports/view-calls.js';
import type { Baselines } from './baselines.js';
import type { ViewLeaders } from './view-leaders.js';

const ID_BYTES = 12;
const SWEEP_EVERY_MS = 1_000;
const EXTEND_MS_MAX = 5_000;
/** An older cached baseline is not used: keys have probably changed since, and its anchor may close during the run. */
const CACHED_MS_MAX = 5_000;
/** A larger read set forgets its ranges, and so fails every recheck. */
const READ_SET_BYTES_MAX = 512 * 1024;
/** The estimated overheads in memory. */
const READ_SET_BYTES = 512;
const RANGE_BYTES = 320;
/**
 * A recheck must count prepared writes, which the peer protocol does only for a validation that names a committing
 * attempt. So a recheck names this ID, which no real attempt has. It thereby also gets a commit's limit on keys.
 */
const PLACEHOLDER_ATTEMPT: AttemptId = { home: groupIdAt(0), term: 0, counter: 0 };

/** Baselines of other members, with the time at which each arrived here. */
type CachedBaselines = ReadonlyMap<MemberId, { readonly baseline: Baseline; readonly sinceMs: number }>;

/** What one member has read for a partial view, and what else it knows of that view. */
interface ReadSet {
  readonly sinceMs: number;
  /** Distinguishes this read set from an earlier one of the same view, which was lost with its ranges. */
  readonly id: Uint8Array;
  /** The view's baselines, as far as they are known here. They are only ever added to. */
  baselines: readonly Baseline[];
  /** What this member has read for the view, or is reading. Undefined: it was too much, or was dropped. */
  ranges: KeyRange[] | undefined;
  bytes: number;
  /** The opening member knows this read set, and so will include it in a recheck. */
  isRegistered: boolean;
  /** See {@link RegisteredRead.instant}. */
  instant: number;
  /** Every read here has asked for `lease`, so the rechecks trust leases too. */
  trustsLease: boolean;

  // Only the opening member uses the remaining fields.

  /** The read sets that other members have registered, by their IDs. */
  readers: Map<string, { readonly member: MemberId; readonly readSet: Uint8Array }> | undefined;
  /** The cache as it was before the view was opened. */
  readonly cached: CachedBaselines;
  /** The latest extension. The next one waits for it. */
  extension: Promise<unknown> | undefined;
}

/** A read that may begin. */
export interface RegisteredRead {
  readonly baselines: readonly Baseline[];
  /**
   * A serial number of this member that is no older than the view's last baseline, so that one read barrier after it
   * serves all reads of a group. Undefined: each read needs its own.
   */
  readonly instant?: number | undefined;
  /** A scan is first recorded with its whole range. This shrinks the recorded range to what the page has covered. */
  readonly narrow?: (covered: KeyRange) => void;
}

export interface PartialViewsDependencies extends MemoryLimited {
  readonly member: MemberId;
  readonly clock: Clock;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly baselines: Baselines;
  readonly leaders: ViewLeaders;
  readonly callsOf: (member: MemberId) => ViewCalls;
}

/** The members that have none of the baselines. */
const lacking = (baselines: readonly Baseline[], members: readonly MemberId[]): MemberId[] =>
  members.filter((member) => !baselines.some((baseline) => baseline.member === member));

/** A request's bytes may be part of a large buffer, which a read set must not retain. */
const copyOf = ({ start, end }: KeyRange): KeyRange => ({ start: new Uint8Array(start), end: new Uint8Array(end) });

/** Of two lists of one view's baselines, the shorter is the start of the longer. */
const mustAgree = (known: readonly Baseline[], received: readonly Baseline[]): void => {
  const isKept = ({ member, serial }: Baseline, at: number): boolean =>
    at >= received.length || (received[at]!.member === member && received[at]!.serial === serial);
  mustHold("a view's baselines are never replaced", known.every(isKept), known.length, received.length);
  const members = new Set(received.map(({ member }) => member));
  mustHold('a view has one baseline per member', members.size === received.length, members.size, received.length);
};

/**
 * Adds baselines to a view while its transaction runs (docs/rules.md, 21). txn-views.ts explains views and baselines.
 *
 * A view needs a baseline of every leader that it reads from, but nobody knows in advance which keys the function will
 * read. Asking all leaders at the start would make every transaction wait for the farthest node. So a *partial* view
 * begins with only the baselines for its first read.
 *
 * It is not enough to take a further baseline when it is needed. Suppose that a transaction reads `a` on member 1.
 * Another one then moves money from `a` to `b`, which member 2 leads. The first now takes a baseline of member 2 and
 * reads `b`. That has not changed since its baseline, yet the transaction has seen the old `a` with the new `b`. So
 * after taking a baseline, all earlier reads must be validated again, which is called a *recheck*. If they still hold,
 * everything that the transaction has read was current at the moment of the new baseline.
 *
 * The client does not resend its earlier reads, and keeps the view as it first received it. Each member therefore
 * remembers the ranges that it has read for the view, in a *read set*. The *opening member*, which served the first
 * read, also keeps the view's baselines and a list of the other members' read sets.
 *
 * A member calls the opening member before its first read in a view, to register its read set, and before a read that
 * needs a further leader. The opening member then *extends* the view:
 *
 *  1. It takes the missing baselines.
 *  2. It has every registered read set rechecked.
 *  3. If nothing has changed, it adds the baselines. Otherwise the read conflicts, and the client starts over.
 *
 * If `a` changes all the time, every rerun would fail in step 3 too. So the opening member *caches* the baselines that
 * it could not add. A view that is opened later may use them without a recheck: they predate all its reads, so they do
 * not move the moment at which those reads hold. They only lengthen the interval that is checked for changes, which can
 * add conflicts but hide none.
 *
 * Invariants:
 *
 *  - A read is in a registered read set before it begins. So it is either rechecked for a new baseline, or begins after
 *    that baseline was taken.
 *  - A recheck counts prepared writes, because their transactions may have committed before the new baseline.
 *  - A lost read set fails every later recheck. That costs only a rerun, so read sets may be dropped at any time.
 */
export class PartialViews {
  readonly #deps: PartialViewsDependencies;
  /** By the view's ID, oldest first. */
  readonly #readSets = new Map<string, ReadSet>();
  /** The map is replaced and never modified, so each view can keep the one from before its opening. */
  #cached: CachedBaselines = new Map();
  #bytes = 0;
  #timer: TimerHandle | undefined;

  constructor(deps: PartialViewsDependencies) {
    this.#deps = deps;
  }

  /** For `open`. Read it before this member issues the view's baseline, so that all of them are older than that. */
  get cachedBaselines(): CachedBaselines {
    return this.#cached;
  }

  /** Returns the ID of a view that this member has just opened. */
  open(
    baselines: readonly Baseline[],
    ranges: readonly KeyRange[],
    cached: CachedBaselines,
    consistency?: ReadConsistency,
  ): Uint8Array {
    const id = this.#deps.randomBytes(ID_BYTES);
    // The opening member's read set has the ID of the view.
    const readSet = this.#create(id, id, baselines, cached);
    readSet.isRegistered = true;
    readSet.instant = baselines[0]!.serial;
    this.#record(readSet, ranges, consistency);
    return id;
  }

  /** Records a read before it begins. Undefined: the view cannot be extended to the read's leaders. */
  async registerRead(
    { id, baselines }: PartialTxnView,
    ranges: readonly KeyRange[],
    deadlineMs: number,
    consistency?: ReadConsistency,
  ): Promise<RegisteredRead | undefined> {
    const { member, leaders, randomBytes } = this.#deps;
    const openingMember = openingMemberOf({ baselines });
    let readSet = this.#readSets.get(keyText(id));
    // The opening member has dropped the view. It can never be extended again, so reads need not be recorded. A read
    // that needs a further leader then conflicts.
    if (readSet === undefined && openingMember === member) return { baselines };
    readSet ??= this.#create(id, randomBytes(ID_BYTES), baselines, this.#cached);
    const members = lacking(readSet.baselines, leaders.membersFor(leaders.groupsOf(ranges)));
    if (!readSet.isRegistered || members.length > 0) {
      const reader = {
        member,
        readSet: readSet.id,
        baseline: members.includes(member) ? this.#deps.baselines.issue() : undefined,
      };
      const extended = await this.#ask(openingMember, { view: id, members, reader }, deadlineMs);
      if (extended === undefined) return undefined;
      globalThis.NORI_CHECKS && mustAgree(readSet.baselines, extended);
      readSet.isRegistered = true;
      readSet.instant = this.#deps.baselines.nextSerial();
      if (extended.length > readSet.baselines.length) readSet.baselines = extended;
    }
    globalThis.NORI_CHECKS && mustHold('a read begins only in a registered read set', readSet.isRegistered);
    const recorded = readSet;
    const at = readSet.ranges?.length ?? 0;
    this.#record(readSet, ranges, consistency);
    const narrow = (covered: KeyRange): void => void recorded.ranges?.splice(at, 1, copyOf(covered));
    return { baselines: readSet.baselines, instant: readSet.instant, narrow };
  }

  /** The baselines for a commit's ranges. One that is missing makes the commit conflict. */
  async baselinesOf(
    { id, baselines }: PartialTxnView,
    ranges: readonly KeyRange[],
    deadlineMs: number,
  ): Promise<readonly Baseline[]> {
    const known = this.#readSets.get(keyText(id))?.baselines ?? baselines;
    const { leaders } = this.#deps;
    const members = lacking(known, leaders.membersFor(leaders.groupsOf(ranges)));
    if (members.length === 0) return known;
    const request = { view: id, members, reader: undefined };
    const extended = await this.#ask(openingMemberOf({ baselines }), request, deadlineMs);
    return extended !== undefined && extended.length > known.length ? extended : known;
  }

  /** The view's transaction has ended. */
  forget(id: Uint8Array): void {
    this.#drop(keyText(id));
  }

  /** See `ViewCalls.extend`. */
  async extend(request: ExtendRequest): Promise<readonly Baseline[] | undefined> {
    const readSet = this.#readSets.get(keyText(request.view));
    if (readSet === undefined) return [];
    const deadlineMs = this.#deps.clock.monotonic() + request.timeoutMs;
    const extend = (): Promise<readonly Baseline[] | undefined> => this.#extend(readSet, request, deadlineMs);
    const extension = readSet.extension?.then(extend, extend) ?? extend();
    readSet.extension = extension;
    return extension;
  }

  /** See `ViewCalls.recheck`. */
  async recheck({ view, readSet: id, timeoutMs }: RecheckRequest): Promise<boolean> {
    const { leaders, clock } = this.#deps;
    const readSet = this.#readSets.get(keyText(view));
    if (readSet?.ranges === undefined || keyText(readSet.id) !== keyText(id)) return false;
    const deadlineMs = clock.monotonic() + timeoutMs;
    // The reads that begin from now on are not rechecked, and must hold until the new baseline.
    readSet.instant = this.#deps.baselines.nextSerial();
    const { baselines, ranges, trustsLease } = readSet;
    const consistency = trustsLease ? 'lease' : 'linearizable';
    const conflict = await leaders.validate(baselines, ranges, PLACEHOLDER_ATTEMPT, deadlineMs, consistency);
    return conflict === undefined;
  }

  close(): void {
    this.#timer?.cancel();
  }

  /** Calls `extend` on the opening member, which may be this one. A failed call counts as a failed recheck. */
  #ask(
    openingMember: MemberId,
    request: Omit<ExtendRequest, 'timeoutMs'>,
    deadlineMs: number,
  ): Promise<readonly Baseline[] | undefined> {
    const call = this.#deps.callsOf(openingMember).extend({ ...request, timeoutMs: this.#timeLeft(deadlineMs) });
    return this.#deps.leaders.unlessDeposed(openingMember, call).catch(() => undefined);
  }

  async #extend(
    readSet: ReadSet,
    { view, members, reader }: ExtendRequest,
    deadlineMs: number,
  ): Promise<readonly Baseline[] | undefined> {
    const { member, leaders } = this.#deps;
    const missing = lacking(readSet.baselines, members);
    // The caller sends its own baseline along if that is missing, which saves a call back to it.
    const offered = reader?.baseline;
    const taken = await Promise.all(
      missing.map((each) => (each === offered?.member ? offered : leaders.baselineOf(each))),
    );
    let added = taken.filter((baseline) => baseline !== undefined);
    // A request without a reader is a commit's. Its ranges were read earlier, so a baseline that is taken now would
    // miss their changes. It can use only cached ones, like a read whose recheck has failed.
    if (added.length > 0 && (reader === undefined || !(await this.#recheckAll(view, readSet, deadlineMs)))) {
      this.#cache(added);
      const cached = added.map((baseline) => readSet.cached.get(baseline.member));
      if (cached.some((each) => each === undefined || readSet.sinceMs - each.sinceMs > CACHED_MS_MAX)) {
        // Cache the baselines of all leaders. Each further leader would otherwise cost the transaction another rerun.
        void leaders.baselinesFor()?.then((all) => this.#cache(all));
        return undefined;
      }
      added = cached.map((each) => each!.baseline);
    }
    if (added.length > 0) readSet.baselines = [...readSet.baselines, ...added];
    if (reader !== undefined && reader.member !== member) {
      (readSet.readers ??= new Map()).set(keyText(reader.readSet), {
        member: reader.member,
        readSet: new Uint8Array(reader.readSet),
      });
    }
    return readSet.baselines;
  }

  async #recheckAll(view: Uint8Array, { id, readers }: ReadSet, deadlineMs: number): Promise<boolean> {
    const { member, leaders, callsOf } = this.#deps;
    const timeoutMs = this.#timeLeft(deadlineMs);
    const calls = [{ member, readSet: id }, ...(readers?.values() ?? [])].map((each) =>
      leaders
        .unlessDeposed(each.member, callsOf(each.member).recheck({ view, readSet: each.readSet, timeoutMs }))
        .catch(() => false),
    );
    return !(await Promise.all(calls)).includes(false);
  }

  #cache(baselines: readonly Baseline[]): void {
    const sinceMs = this.#deps.clock.monotonic();
    const cached = new Map([...this.#cached].filter(([, each]) => sinceMs - each.sinceMs <= CACHED_MS_MAX));
    for (const baseline of baselines) cached.set(baseline.member, { baseline, sinceMs });
    this.#cached = cached;
  }

  #timeLeft(deadlineMs: number): number {
    return Math.max(1, Math.ceil(Math.min(EXTEND_MS_MAX, deadlineMs - this.#deps.clock.monotonic())));
  }

  #create(view: Uint8Array, id: Uint8Array, baselines: readonly Baseline[], cached: CachedBaselines): ReadSet {
    const sinceMs = this.#deps.clock.monotonic();
    const readSet: ReadSet = {
      sinceMs,
      id,
      baselines,
      ranges: [],
      bytes: READ_SET_BYTES,
      isRegistered: false,
      instant: Number.POSITIVE_INFINITY,
      trustsLease: true,
      readers: undefined,
      cached,
      extension: undefined,
    };
    this.#readSets.set(keyText(view), readSet);
    this.#bytes += READ_SET_BYTES;
    this.#sweep();
    return readSet;
  }

  #record(readSet: ReadSet, ranges: readonly KeyRange[], consistency: ReadConsistency | undefined): void {
    readSet.trustsLease &&= consistency === 'lease';
    if (readSet.ranges === undefined) return;
    const bytes = ranges.reduce((sum, { start, end }) => sum + RANGE_BYTES + start.length + end.length, 0);
    if (readSet.bytes + bytes > READ_SET_BYTES_MAX) {
      readSet.ranges = undefined;
      return;
    }
    for (const range of ranges) readSet.ranges.push(copyOf(range));
    readSet.bytes += bytes;
    this.#bytes += bytes;
    this.#sweep();
  }

  #drop(key: string): void {
    const readSet = this.#readSets.get(key);
    if (readSet === undefined) return;
    this.#readSets.delete(key);
    this.#bytes -= readSet.bytes;
    readSet.ranges = undefined;
  }

  /** Drops the read sets that have outlived their views, and the oldest ones while there are too many. */
  #sweep(): void {
    const { clock } = this.#deps;
    const { readSetBytes } = limitsOf(this.#deps);
    if (this.#timer !== undefined && this.#bytes <= readSetBytes) return;
    const dueMs = clock.monotonic() - LIMITS.txnViewMsMax;
    for (const [key, { sinceMs }] of this.#readSets) {
      if (sinceMs > dueMs && this.#bytes <= readSetBytes - READ_SET_BYTES_MAX) break;
      this.#drop(key);
    }
    if (this.#readSets.size === 0) return;
    const again = (): void => {
      this.#timer = undefined;
      this.#sweep();
    };
    this.#timer ??= clock.setTimer(SWEEP_EVERY_MS, again, { unref: true });
  }
}
