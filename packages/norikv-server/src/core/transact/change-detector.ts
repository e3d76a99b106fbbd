import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { type AttemptId, nameOf } from '../../domain/txn/step.js';
import type { Baseline } from '../../domain/txn/view.js';
import type { LastWrite } from '../../ports/storage-changes.js';
import type { Conflict, ConflictCause, GroupsRange, ValidateRequest, Validation } from '../../ports/view-calls.js';
import { coverOf } from '../scan/scan-locks.js';
import { ScanSlicer } from '../scan/scan-slicer.js';
import type { Store } from '../store/store.js';
import type { Baselines } from './baselines.js';
import { hashOf, isOneKey, scanRangeOf } from './ranges.js';

/**
 * How long a validation waits for another attempt's prepared write. The wait is bounded, because that attempt may be
 * waiting for the caller's locks.
 */
const RESOLVE_WAIT_MS = 250;

export interface ChangeDetectorDependencies {
  readonly store: Store;
  readonly clock: Clock;
  readonly baselines: Baselines;
}

/** A prepared write of another attempt within a range. */
interface PreparedWrite {
  readonly index: number;
  readonly group: GroupId;
  readonly key: string;
  readonly attempt: AttemptId;
}

/** The progress of one validation. */
interface Walk {
  readonly baseline: Baseline | undefined;
  readonly slicer: ScanSlicer;
  readonly keysMax: number;
  keyCount: number;
}

/** Breaks the tie between attempts that write into each other's ranges. It is a hash, so that no group always wins. */
const rankOf = ({ home, term, counter }: AttemptId): number => hashOf([counter, term, home]);

/**
 * Decides whether keys have changed since a baseline of this member. Every put, touch, delete and expiry is a change,
 * even if a later one undoes it. A validation first proves that this member still leads the groups, and then walks the
 * ranges, tombstones included, in search of a later sequence number or an expiry (see {@link Baselines}).
 *
 * For a commit, the applied state is not enough. Two transactions may each find a range empty, and each prepare an
 * insert into it. Neither insert is applied yet, so both would pass. A commit's validation therefore also looks for the
 * prepared writes of other attempts, and for the start of a range delete.
 */
export class ChangeDetector {
  readonly #deps: ChangeDetectorDependencies;

  constructor(deps: ChangeDetectorDependencies) {
    this.#deps = deps;
  }

  /** See `ViewCalls.validate`. */
  async validate(request: ValidateRequest): Promise<Validation> {
    const { store, clock, baselines } = this.#deps;
    const { baseline, ranges, attempt } = request;
    const deadlineMs = clock.monotonic() + request.timeoutMs;
    const isCurrent = store.reads.withoutBarrier(request.trustsLease ? 'lease' : 'linearizable');
    const needsBarrier = (group: GroupId): boolean => !isCurrent(group) || store.damage.of(group) !== undefined;
    const unconfirmed = [...new Set(ranges.flatMap(({ groups }) => groups))].filter(needsBarrier);
    if (unconfirmed.length > 0) await Promise.all(unconfirmed.map((group) => store.reads.barrier(group)));
    const prepared = attempt ? this.#preparedWritesIn(ranges, attempt) : [];
    let conflict = prepared.length > 0 ? await this.#waitOrConflict(prepared, attempt!, deadlineMs) : undefined;
    const keysMax = attempt ? LIMITS.txnRangeKeysMax : Number.POSITIVE_INFINITY;
    const walk = { baseline, slicer: new ScanSlicer({ deadlineMs, signal: undefined }, clock), keysMax, keyCount: 0 };
    for (let index = 0; index < ranges.length && conflict === undefined; index++) {
      const range = ranges[index]!;
      const isDeleted = attempt && baseline && baselines.recordedRanges.overlaps(range, baseline.serial);
      const cause = isDeleted ? 'written' : await this.#changeIn(range, walk);
      if (cause !== undefined) conflict = { index, cause };
    }
    return { conflict, keyCount: walk.keyCount };
  }

  /** The change of one key in the applied state, if any. The caller has confirmed the leadership. @throws NodeError */
  changeOf(group: GroupId, key: Uint8Array, baseline: Baseline | undefined): ConflictCause | undefined | 'not_cached' {
    const { store, baselines } = this.#deps;
    const timesMs = baseline && baselines.timesAt(baseline, [group]);
    if (baseline === undefined || timesMs === undefined) return 'unknown';
    const write = store.storage.changes.lastWriteOf(group, key);
    if (write === undefined || write === 'not_cached') return write;
    return this.causeOf(group, () => key, write, baseline, timesMs);
  }

  /** Whether the range has changed in this member's replicas, which need not lead. @throws NodeError */
  async hasChanged(range: GroupsRange, baseline: Baseline, deadlineMs: number): Promise<boolean> {
    const { store, clock, baselines } = this.#deps;
    const sinceMs = baselines.timesAt(baseline, range.groups);
    if (sinceMs === undefined) return true;
    const mayExpire = (group: GroupId): boolean =>
      store.storage.mayExpire(group, sinceMs[group]!, store.reads.groupNowMs(group));
    if (store.storage.changes.lastSeq() === baseline.seq && !range.groups.some(mayExpire)) return false;
    const slicer = new ScanSlicer({ deadlineMs, signal: undefined }, clock);
    const walk = { baseline, slicer, keysMax: Number.POSITIVE_INFINITY, keyCount: 0 };
    return (await this.#changeIn(range, walk)) !== undefined;
  }

  async #changeIn(range: GroupsRange, walk: Walk): Promise<ConflictCause | undefined> {
    const { store, baselines } = this.#deps;
    const { groups } = range;
    const { baseline, slicer } = walk;
    if (groups.length === 1 && isOneKey(range)) {
      const cause = this.changeOf(groups[0]!, range.start, baseline);
      if (cause !== 'not_cached') return cause;
    }
    const timesMs = baseline && baselines.timesAt(baseline, groups);
    if (baseline === undefined || timesMs === undefined) return 'unknown';
    const cursor = store.storage.changes.cursor(groups, scanRangeOf(range), baseline.seq);
    const key = (): Uint8Array => cursor.key();
    try {
      do {
        cursor.advance();
        if (cursor.valid) {
          const group = groups[cursor.groupAt]!;
          const cause = this.causeOf(group, key, cursor, baseline, timesMs);
          if (cause !== undefined) return cause;
          if (cursor.expiresAtMs === 0 || cursor.expiresAtMs > timesMs[group]!) walk.keyCount++;
        }
        const pause = cursor.valid ? slicer.pause() : slicer.pauseAfterRead(cursor.pendingRead);
        if (pause !== undefined) await pause;
      } while ((cursor.valid || cursor.isSuspended) && walk.keyCount <= walk.keysMax);
      return undefined;
    } finally {
      cursor.close();
    }
  }

  /** Whether a key's last write is a change. @param timesMs see {@link Baselines.timesAt} */
  causeOf(
    group: GroupId,
    key: () => Uint8Array,
    { seq, expiresAtMs }: LastWrite,
    baseline: Baseline,
    timesMs: Float64Array,
  ): ConflictCause | undefined {
    const { store, baselines } = this.#deps;
    if (seq > baseline.seq && !baselines.isBackdated(key(), seq, baseline)) return 'written';
    if (expiresAtMs <= timesMs[group]! || !store.hasReached(group, expiresAtMs)) return undefined;
    // Give later baselines a time after this expiry. In an idle group, every rerun would otherwise meet it again.
    if (expiresAtMs <= store.groupTimeMs(group)) baselines.resample();
    else store.writes.advanceTime(group, expiresAtMs, Number.POSITIVE_INFINITY, () => baselines.resample());
    return 'expired';
  }

  /** One write for each prepared part of another attempt. Keys that are locked for a check or a read do not count. */
  #preparedWritesIn(ranges: readonly GroupsRange[], own: AttemptId): PreparedWrite[] {
    const ownName = nameOf(own);
    const prepared: PreparedWrite[] = [];
    const wide: { readonly index: number; readonly isCovered: (key: string) => boolean }[] = [];
    for (const [index, range] of ranges.entries()) {
      if (!isOneKey(range)) {
        wide.push({ index, isCovered: coverOf(scanRangeOf(range)) });
        continue;
      }
      // Only the locker can write a key, so a commit with hundreds of these ranges looks at no other part.
      const group = range.groups[0]!;
      const key = keyText(range.start);
      const part = this.#deps.store.tableOf(group)?.locks.get(key);
      if (part && nameOf(part.attempt) !== ownName && part.writes.some((write) => keyText(write.key) === key))
        prepared.push({ index, group, key, attempt: part.attempt });
    }
    for (const group of new Set(wide.flatMap(({ index }) => ranges[index]!.groups))) {
      for (const [name, { attempt, writes }] of this.#deps.store.tableOf(group)?.parts ?? []) {
        if (name === ownName) continue;
        for (const write of writes) {
          const key = keyText(write.key);
          const index = wide.find(({ isCovered }) => isCovered(key))?.index;
          if (index === undefined) continue;
          prepared.push({ index, group, key, attempt });
          break;
        }
      }
    }
    return prepared;
  }

  /**
   * Reports a conflict at once if one of the writes belongs to an undecided attempt of higher rank. Otherwise it waits
   * until they are resolved, after which those that committed show as changes. Of attempts that write into each other's
   * ranges, one therefore commits, unless its wait times out. The caller already holds all its locks, so it is ordered
   * before any part that is prepared from now on.
   */
  async #waitOrConflict(
    prepared: readonly PreparedWrite[],
    own: AttemptId,
    deadlineMs: number,
  ): Promise<Conflict | undefined> {
    const { store, baselines } = this.#deps;
    const partOf = ({ group, attempt }: PreparedWrite) => store.tableOf(group)?.parts.get(nameOf(attempt));
    const isUndecided = (write: PreparedWrite): boolean => !baselines.isCommitted(write.group, partOf(write)!);
    let blocker = prepared.find((write) => rankOf(write.attempt) > rankOf(own) && isUndecided(write));
    if (blocker === undefined) {
      const limits = { deadlineMs, waitMsMax: RESOLVE_WAIT_MS };
      await Promise.allSettled(
        prepared.map(({ group, key }) => store.waits.read({ group, keys: [key], ...limits }, () => {})),
      );
      blocker = prepared.find(partOf);
    }
    return blocker && { index: blocker.index, cause: 'prepared' };
  }
}
