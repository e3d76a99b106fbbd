import type { Clock, TimerHandle } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import { groupIdAt } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { AttemptId } from '../../domain/txn/step.js';
import type { Baseline, TxnView } from '../../domain/txn/view.js';
import type { ExtendRequest, RecheckRequest, ViewCalls } from '../../ports/view-calls.js';
import type { Baselines } from './baselines.js';
import type { ViewLeaders } from './view-leaders.js';

const ID_BYTES = 12;
const SWEEP_EVERY_MS = 1_000;
const EXTEND_MS_MAX = 5_000;
/** An older spare would mostly conflict, or lose its anchor during the run. */
const SPARE_MS_MAX = 5_000;
/** Beyond this, the oldest trails are dropped. */
const BYTES_MAX = 32 * 1024 * 1024;
/** A longer trail forgets its reads. */
const TRAIL_BYTES_MAX = 512 * 1024;
const TRAIL_BYTES = 512;
const RANGE_BYTES = 320;
/** No real attempt has this name. With it, a validation counts prepared writes, also on an older release. */
const NO_ATTEMPT: AttemptId = { home: groupIdAt(0), term: 0, counter: 0 };

/** The baseline of another member that arrived before some view was opened. */
type Spares = ReadonlyMap<MemberId, { readonly baseline: Baseline; readonly sinceMs: number }>;

/** What one member knows of a partial view. */
interface Trail {
  readonly sinceMs: number;
  /** Tells this trail from an earlier one of the same view, which was lost with its reads. */
  readonly id: Uint8Array;
  /** Those of the view, as far as they are known here. They are only ever added to. */
  baselines: readonly Baseline[];
  /** What this member has read for the view, or is reading. Undefined: it was too much. */
  ranges: KeyRange[] | undefined;
  bytes: number;
  /** The opener knows this trail. */
  isRegistered: boolean;
  /** The remaining fields are the opener's. The other members' trails, by their IDs. */
  readers: Map<string, { readonly member: MemberId; readonly trail: Uint8Array }> | undefined;
  readonly spares: Spares;
  /** The last extension. They run one at a time. */
  extension: Promise<unknown> | undefined;
}

/** A read that may begin. */
export interface AdmittedRead {
  readonly baselines: readonly Baseline[];
  /** For a scan: it has covered only this part of its range. */
  readonly narrow?: (covered: KeyRange) => void;
}

export interface PartialViewsDependencies {
  readonly member: MemberId;
  readonly clock: Clock;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly baselines: Baselines;
  readonly leaders: ViewLeaders;
  readonly callsOf: (member: MemberId) => ViewCalls;
}

const lacking = (baselines: readonly Baseline[], members: readonly MemberId[]): MemberId[] =>
  members.filter((member) => !baselines.some((baseline) => baseline.member === member));

/** A request's bytes may be part of a large buffer. */
const copyOf = ({ start, end }: KeyRange): KeyRange => ({ start: new Uint8Array(start), end: new Uint8Array(end) });

/**
 * Adds baselines to the views that have begun without those of all leaders (docs/rules.md, 21). A client never replaces
 * its view, so the members keep *trails*: each remembers the reads that it has served, and the *opener* also has the
 * baselines and knows the other trails.
 *
 * A member asks the opener before its first read of a view, and before one that needs a further leader. The opener:
 *
 *  1. Takes the missing baselines.
 *  2. *Rechecks*: has every trail validate its reads again.
 *  3. Adds the baselines if nothing has changed. Otherwise it adds *spares*, which predate the view, or fails the read.
 *
 * Invariants:
 *
 *  - A read is in a registered trail before it begins. So it is either rechecked for a baseline, or begins after that.
 *  - A recheck counts prepared writes, because their transactions may have committed before the new baseline.
 *  - A lost trail fails every later recheck. It never costs more than a rerun, so trails may be dropped at any time.
 */
export class PartialViews {
  readonly #deps: PartialViewsDependencies;
  /** By the view's ID, oldest first. */
  readonly #trails = new Map<string, Trail>();
  /** It is replaced and never changed, so a view keeps the one from its opening. */
  #spares: Spares = new Map();
  #bytes = 0;
  #timer: TimerHandle | undefined;

  constructor(deps: PartialViewsDependencies) {
    this.#deps = deps;
  }

  /** Call it before the view's own baseline is issued. */
  get spares(): Spares {
    return this.#spares;
  }

  /** Returns the ID of a view that this member has just opened. */
  open(baselines: readonly Baseline[], ranges: readonly KeyRange[], spares: Spares): Uint8Array {
    const id = this.#deps.randomBytes(ID_BYTES);
    const trail = this.#create(id, id, baselines, spares);
    trail.isRegistered = true;
    this.#record(trail, ranges);
    return id;
  }

  /** Call it before each read. Undefined: the view cannot be extended to the read's leaders. */
  async admit(
    { id, baselines }: Required<TxnView>,
    ranges: readonly KeyRange[],
    deadlineMs: number,
  ): Promise<AdmittedRead | undefined> {
    const { member, leaders, randomBytes } = this.#deps;
    const opener = baselines[0]!.member;
    let trail = this.#trails.get(keyText(id));
    // Without the opener's trail, the view has no further extension.
    if (trail === undefined && opener === member) return { baselines };
    trail ??= this.#create(id, randomBytes(ID_BYTES), baselines, this.#spares);
    const members = lacking(trail.baselines, leaders.membersFor(leaders.groupsOf(ranges)));
    if (!trail.isRegistered || members.length > 0) {
      const reader = {
        member,
        trail: trail.id,
        baseline: members.includes(member) ? this.#deps.baselines.issue() : undefined,
      };
      const extended = await this.#ask(opener, { view: id, members, reader }, deadlineMs);
      if (extended === undefined) return undefined;
      trail.isRegistered = true;
      if (extended.length > trail.baselines.length) trail.baselines = extended;
    }
    const recorded = trail;
    const at = trail.ranges?.length ?? 0;
    this.#record(trail, ranges);
    const narrow = (covered: KeyRange): void => void recorded.ranges?.splice(at, 1, copyOf(covered));
    return { baselines: trail.baselines, narrow };
  }

  /** The baselines for a commit's ranges. One that is missing makes the commit conflict. */
  async baselinesOf(
    { id, baselines }: Required<TxnView>,
    ranges: readonly KeyRange[],
    deadlineMs: number,
  ): Promise<readonly Baseline[]> {
    const known = this.#trails.get(keyText(id))?.baselines ?? baselines;
    const { leaders } = this.#deps;
    const members = lacking(known, leaders.membersFor(leaders.groupsOf(ranges)));
    if (members.length === 0) return known;
    const extended = await this.#ask(baselines[0]!.member, { view: id, members, reader: undefined }, deadlineMs);
    return extended !== undefined && extended.length > known.length ? extended : known;
  }

  /** The view's transaction has ended. */
  forget(id: Uint8Array): void {
    this.#drop(keyText(id));
  }

  /** See `ViewCalls.extend`. */
  async extend(request: ExtendRequest): Promise<readonly Baseline[] | undefined> {
    const trail = this.#trails.get(keyText(request.view));
    if (trail === undefined) return [];
    const deadlineMs = this.#deps.clock.monotonic() + request.timeoutMs;
    const extend = (): Promise<readonly Baseline[] | undefined> => this.#extend(trail, request, deadlineMs);
    const extension = trail.extension?.then(extend, extend) ?? extend();
    trail.extension = extension;
    return extension;
  }

  /** See `ViewCalls.recheck`. */
  async recheck({ view, trail: id, timeoutMs }: RecheckRequest): Promise<boolean> {
    const { leaders, clock } = this.#deps;
    const trail = this.#trails.get(keyText(view));
    if (trail?.ranges === undefined || keyText(trail.id) !== keyText(id)) return false;
    return (
      (await leaders.validate(trail.baselines, trail.ranges, NO_ATTEMPT, clock.monotonic() + timeoutMs)) === undefined
    );
  }

  close(): void {
    this.#timer?.cancel();
  }

  #ask(
    opener: MemberId,
    request: Omit<ExtendRequest, 'timeoutMs'>,
    deadlineMs: number,
  ): Promise<readonly Baseline[] | undefined> {
    const call = this.#deps.callsOf(opener).extend({ ...request, timeoutMs: this.#timeLeft(deadlineMs) });
    return this.#deps.leaders.unlessDeposed(opener, call).catch(() => undefined);
  }

  async #extend(
    trail: Trail,
    { view, members, reader }: ExtendRequest,
    deadlineMs: number,
  ): Promise<readonly Baseline[] | undefined> {
    const { member, leaders } = this.#deps;
    const missing = lacking(trail.baselines, members);
    const offered = reader?.baseline;
    const taken = await Promise.all(
      missing.map((each) => (each === offered?.member ? offered : leaders.baselineOf(each))),
    );
    let added = taken.filter((baseline) => baseline !== undefined);
    // A commit reads nothing more, so a baseline that is taken now says nothing about its ranges.
    if (added.length > 0 && (reader === undefined || !(await this.#recheckAll(view, trail, deadlineMs)))) {
      this.#keepAsSpares(added);
      const spares = added.map((baseline) => trail.spares.get(baseline.member));
      if (spares.some((spare) => spare === undefined || trail.sinceMs - spare.sinceMs > SPARE_MS_MAX)) {
        // Each further leader would otherwise cost the transaction another rerun.
        void leaders.baselinesFor()?.then((all) => this.#keepAsSpares(all));
        return undefined;
      }
      added = spares.map((spare) => spare!.baseline);
    }
    if (added.length > 0) trail.baselines = [...trail.baselines, ...added];
    if (reader !== undefined && reader.member !== member) {
      (trail.readers ??= new Map()).set(keyText(reader.trail), {
        member: reader.member,
        trail: new Uint8Array(reader.trail),
      });
    }
    return trail.baselines;
  }

  async #recheckAll(view: Uint8Array, { id, readers }: Trail, deadlineMs: number): Promise<boolean> {
    const { member, leaders, callsOf } = this.#deps;
    const timeoutMs = this.#timeLeft(deadlineMs);
    const calls = [{ member, trail: id }, ...(readers?.values() ?? [])].map((each) =>
      leaders
        .unlessDeposed(each.member, callsOf(each.member).recheck({ view, trail: each.trail, timeoutMs }))
        .catch(() => false),
    );
    return !(await Promise.all(calls)).includes(false);
  }

  #keepAsSpares(baselines: readonly Baseline[]): void {
    const sinceMs = this.#deps.clock.monotonic();
    const spares = new Map([...this.#spares].filter(([, spare]) => sinceMs - spare.sinceMs <= SPARE_MS_MAX));
    for (const baseline of baselines) spares.set(baseline.member, { baseline, sinceMs });
    this.#spares = spares;
  }

  #timeLeft(deadlineMs: number): number {
    return Math.max(1, Math.ceil(Math.min(EXTEND_MS_MAX, deadlineMs - this.#deps.clock.monotonic())));
  }

  #create(view: Uint8Array, id: Uint8Array, baselines: readonly Baseline[], spares: Spares): Trail {
    const sinceMs = this.#deps.clock.monotonic();
    const trail: Trail = {
      sinceMs,
      id,
      baselines,
      ranges: [],
      bytes: TRAIL_BYTES,
      isRegistered: false,
      readers: undefined,
      spares,
      extension: undefined,
    };
    this.#trails.set(keyText(view), trail);
    this.#bytes += TRAIL_BYTES;
    this.#sweep();
    return trail;
  }

  #record(trail: Trail, ranges: readonly KeyRange[]): void {
    if (trail.ranges === undefined) return;
    const bytes = ranges.reduce((sum, { start, end }) => sum + RANGE_BYTES + start.length + end.length, 0);
    if (trail.bytes + bytes > TRAIL_BYTES_MAX) {
      trail.ranges = undefined;
      return;
    }
    for (const range of ranges) trail.ranges.push(copyOf(range));
    trail.bytes += bytes;
    this.#bytes += bytes;
    this.#sweep();
  }

  #drop(key: string): void {
    const trail = this.#trails.get(key);
    if (trail === undefined) return;
    this.#trails.delete(key);
    this.#bytes -= trail.bytes;
    trail.ranges = undefined;
  }

  #sweep(): void {
    const { clock } = this.#deps;
    if (this.#timer !== undefined && this.#bytes <= BYTES_MAX) return;
    const dueMs = clock.monotonic() - LIMITS.txnViewMsMax;
    for (const [key, { sinceMs }] of this.#trails) {
      if (sinceMs > dueMs && this.#bytes <= BYTES_MAX - TRAIL_BYTES_MAX) break;
      this.#drop(key);
    }
    if (this.#trails.size === 0) return;
    const again = (): void => {
      this.#timer = undefined;
      this.#sweep();
    };
    this.#timer ??= clock.setTimer(SWEEP_EVERY_MS, again, { unref: true });
  }
}
