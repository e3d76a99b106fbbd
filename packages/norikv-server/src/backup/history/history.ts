import { loadKeyHasher } from 'norikv-protocol';
import { Router } from '../../core/requests/router.js';
import { live } from '../../core/state-machine/txn-evaluation.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import type { Backup } from '../repository/backup.js';
import { type Archive, findSegments, timeOf } from './archive.js';
import { ArchiveReplay, type Gap, rolledBack } from './archive-replay.js';
import { type EventContext, type KeyEvent, type KeyState, NO_CONTEXT, type Origin } from './key-event.js';
import type { RangeFinder } from './logged-ranges.js';
import { type ReportedChange, writeOfChange } from './request-writes.js';
import type { ScratchSpace } from './scratch-space.js';
import { isUndo } from './undo-mark.js';
import { type HistoryQuery, WriteRecorder } from './write-recorder.js';

/** A write of a key, or the net effect of a gap on it. The key may be absent both before and after. */
export interface KeyChange {
  /** The same object for all changes of a key. */
  readonly key: Uint8Array;
  readonly kind: 'put' | 'delete' | 'touch' | 'increment';
  readonly before: KeyState | undefined;
  readonly after: KeyState | undefined;
  readonly origin: Origin;
  /** If so, the client and the transaction are unknown, and the time is approximate. */
  readonly isInGap: boolean;
}

export interface HistoryOptions extends HistoryQuery {
  /** Begins with the last backup before the period, if there is one. */
  readonly archive: Archive;
  readonly scratch: ScratchSpace;
  /** @param share from 0 to 1 */
  readonly onProgress?: (stage: 'replay' | 'merge', share: number) => void;
}

export const liveAt = (state: KeyState | undefined, timeMs: number): KeyState | undefined =>
  live(state, timeMs) && state;

const FROM_CLUSTER: EventContext = {
  ...NO_CONTEXT,
  phase: 'after',
  source: 'cluster',
  replay: Number.MAX_SAFE_INTEGER,
};

const DELETE: KeyEvent = { kind: 'delete', value: NO_VALUE, term: 0, index: 0, expiresAtMs: 0, lock: 'no' };

const UNDECIDED: Origin = { ...NO_CONTEXT, phase: 'after' };

/**
 * The changes of some keys in a cluster's backups, key by key.
 *
 * The archived logs have requests in the order of time, and not what they replaced. Looking that up would take a random
 * read for each write, and keeping it per key would take unbounded memory. So:
 *
 *  1. Replay the backups as a restore does ({@link ArchiveReplay}). Record the keys at the start and after each gap,
 *     and every write ({@link WriteRecorder}).
 *  2. Sort these events by key, on disk.
 *  3. Read each key's events in order, which gives the state before and after each write ({@link KeyTimeline}).
 */
export class History {
  readonly gaps: readonly Gap[];
  /** Set if the period begins before the archive does. */
  readonly beginsMs: number | undefined;
  /** Whether a visited change of the period has a client ID that many programs may share. */
  mayShareIds = false;
  readonly #options: HistoryOptions;
  readonly #recorder: WriteRecorder;
  readonly #router: Router;
  readonly #markedSinceMs: number;

  private constructor(
    options: HistoryOptions,
    recorder: WriteRecorder,
    router: Router,
    replay: ArchiveReplay,
    latest: Backup,
  ) {
    this.#markedSinceMs = latest.markedSinceMs ?? Number.POSITIVE_INFINITY;
    this.gaps = replay.gaps;
    this.beginsMs =
      replay.beginsMs > 0 && replay.beginsMs >= timeOf(options.period.since) ? replay.beginsMs : undefined;
    this.#options = options;
    this.#recorder = recorder;
    this.#router = router;
  }

  /** @throws BackupError */
  static async read(options: HistoryOptions): Promise<History> {
    const { archive, period, scratch, onProgress } = options;
    const segments = await findSegments(archive);
    const unsplit = segments.find(
      ({ backup }, at) =>
        backup.groupCount > 1 && backup.groupCount !== (segments[at + 1]?.backup ?? backup).groupCount,
    );
    if (unsplit !== undefined) throw rolledBack(unsplit);
    const { backup: first } = await archive.read(archive.backups[0]!.id);
    const start = typeof period.since !== 'number' || first.timeMs < period.since ? first : undefined;
    const recorder = new WriteRecorder(options, scratch, await scratch.newSort(), await scratch.newSort());
    const onRead = (doneBytes: number, totalBytes: number): void => onProgress?.('replay', doneBytes / totalBytes);
    const replay = new ArchiveReplay({ archive, period, start, recorder, scratch, onRead });
    const router = new Router(await loadKeyHasher(), segments.at(-1)!.backup.groupOfShard);
    const only = options.isKey ? router.groupOf(options.prefix) : router.groupOfPrefix(options.prefix);
    const hasKeys = ({ groupCount }: Backup, group: GroupId): boolean => groupCount === 1 || group === (only ?? group);
    await replay.run(segments, hasKeys);
    // The other groups have the decisions and the remaining parts.
    if (recorder.hasParts) await replay.run(segments, (layout, group) => !hasKeys(layout, group));
    return new History(options, recorder, router, replay, segments.at(-1)!.backup);
  }

  /** The highest {@link Origin.txn}. */
  get txnCount(): number {
    return this.#recorder.txnCount;
  }

  /** See {@link WriteRecorder.isSetOutside}. */
  isSetOutside(setId: number): boolean {
    return this.#recorder.isSetOutside(setId);
  }

  /** Whether an undo has sent some of its requests for a set, but not the last. */
  isUnfinished(setId: number): boolean {
    return setId !== 0 && !this.#recorder.finishedSets.has(setId);
  }

  /** Whether the client ID may be one that a node of an older release has assigned, and that many programs share. */
  #mayShareId({ origin }: KeyChange): boolean {
    return origin.clientId !== '' && origin.timeMs < this.#markedSinceMs && !isUndo(origin);
  }

  /** Appends a change that a watch has reported after the last backup. */
  addLater(change: ReportedChange): void {
    this.#recorder.add(change.key, writeOfChange(change), FROM_CLUSTER);
  }

  /**
   * Visits the changes in the order of the keys, and each key's in the order in which they were applied.
   * @param countsRange selects range deletes. The last of them while a key is absent is visited as its delete.
   */
  async forEachChange(visit: (change: KeyChange) => void, countsRange?: (origin: Origin) => boolean): Promise<void> {
    const { scratch, onProgress } = this.#options;
    const { events, codec, decisions, ranges } = this.#recorder;
    const rangesOf = countsRange && ranges.sweep(countsRange, (key) => this.#router.groupOf(key));
    let timeline: KeyTimeline | undefined;
    let current: string | undefined;
    let count = 0;
    const onChange = (change: KeyChange): void => {
      this.mayShareIds ||= change.origin.phase === 'within' && this.#mayShareId(change);
      visit(change);
    };
    await scratch.forEach(events.sorted(), ({ key, text, data }) => {
      if (text !== current) {
        timeline?.end();
        timeline = new KeyTimeline(key, this.#gapsOf(key), rangesOf?.(key), onChange);
        current = text;
      }
      const event = codec.decode(data);
      timeline!.add(event, event.part === '' ? event : decisions.originOf(event.part));
      onProgress?.('merge', ++count / events.count);
    });
    timeline?.end();
  }

  #gapsOf(key: Uint8Array): readonly Gap[] {
    if (this.gaps.length === 0) return this.gaps;
    const own = this.#router.groupOf(key);
    return this.gaps.filter(({ group, groupCount }) => groupCount === 1 || group === own);
  }
}

/** Follows the state of one key through its events, its group's gaps, and the range deletes that cover it. */
class KeyTimeline {
  readonly #key: Uint8Array;
  readonly #gaps: readonly Gap[];
  readonly #visit: (change: KeyChange) => void;
  readonly #findRange: RangeFinder | undefined;
  #passedGaps = 0;
  #passedRanges = 0;
  /** The key's latest state, which may have expired. */
  #state: KeyState | undefined;
  #lockIndex = 0;
  /** The last write was prepared at the cut, so the watch reports it again. */
  #awaitsResolve = false;

  constructor(
    key: Uint8Array,
    gaps: readonly Gap[],
    findRange: RangeFinder | undefined,
    visit: (change: KeyChange) => void,
  ) {
    this.#findRange = findRange;
    this.#key = key;
    this.#gaps = gaps;
    this.#visit = visit;
  }

  /** @param origin undefined for a part whose decision is unknown */
  add(event: KeyEvent & EventContext, origin: Origin | undefined): void {
    const { kind, source } = event;
    this.#passRanges(event.ranges);
    if (kind === 'lock') this.#lockIndex = event.index;
    else if (kind === 'state')
      this.#addState(event.index === this.#lockIndex ? { ...event, lock: 'yes' } : event, event.replay);
    else if (source === 'cluster' && this.#awaitsResolve) this.#awaitsResolve = false;
    else if (source !== 'prepared' || origin !== undefined || this.#deletesAbsentKey(event)) {
      this.#passGaps(event.replay);
      let before = liveAt(this.#state, event.timeMs);
      let after: KeyState | undefined = kind === 'delete' ? undefined : event;
      if (kind === 'touch') {
        // The key may have expired while it was locked. The touch of a prepared part has the value for that reason.
        const { value, lock } = this.#state ?? event;
        after = { ...event, value, lock: event.lock === 'yes' ? 'yes' : lock };
      }
      // A renewal or a release shows that the key was a lock already.
      const wasLock = kind === 'touch' ? event.lock === 'yes' : event.lock === 'maybe' && before?.lock === 'maybe';
      if (wasLock && before?.expiresAtMs) before = { ...before, lock: 'yes' };
      this.#state = after;
      this.#awaitsResolve = source === 'prepared' && before !== after;
      const known = origin ?? (source === 'prepared' ? UNDECIDED : undefined);
      this.#visit({ key: this.#key, kind, before, after, origin: known ?? event, isInGap: known === undefined });
    }
  }

  /**
   * No watch reports the commit of a part that deletes an absent key. The delete therefore counts as a later write,
   * even while the decision is unknown.
   */
  #deletesAbsentKey({ kind, replay, timeMs }: KeyEvent & EventContext): boolean {
    this.#passGaps(replay);
    return kind === 'delete' && liveAt(this.#state, timeMs) === undefined;
  }

  #passRanges(end: number): void {
    const from = this.#passedRanges;
    this.#passedRanges = end;
    const range = end > from ? this.#findRange?.(end) : undefined;
    if (range === undefined || range.ranges < from) return;
    const event = { ...range, ...DELETE, ranges: end };
    if (this.#deletesAbsentKey(event)) this.add(event, range);
  }

  end(): void {
    this.#passRanges(Number.POSITIVE_INFINITY);
    this.#passGaps(Number.POSITIVE_INFINITY);
  }

  #addState(state: KeyState, replay: number): void {
    this.#passGaps(replay - 1);
    if (this.#gaps[this.#passedGaps]?.replay === replay) this.#passGap(state);
    else this.#state = state;
  }

  /** The snapshots after these gaps lack the key, or it would have had an event. */
  #passGaps(replay: number): void {
    while (this.#passedGaps < this.#gaps.length && this.#gaps[this.#passedGaps]!.replay <= replay)
      this.#passGap(undefined);
  }

  #passGap(found: KeyState | undefined): void {
    const { fromMs, toMs, phase } = this.#gaps[this.#passedGaps++]!;
    const state = this.#state;
    const hasSameVersion = state !== undefined && state.term === found?.term && state.index === found.index;
    if (hasSameVersion && state.expiresAtMs === found.expiresAtMs) return;
    const kind = found === undefined ? 'delete' : hasSameVersion ? 'touch' : 'put';
    const before = liveAt(state, found === undefined ? toMs : fromMs);
    const after = hasSameVersion ? { ...found, lock: state.lock } : found;
    this.#state = after;
    this.#visit({ key: this.#key, kind, before, after, origin: { ...NO_CONTEXT, timeMs: toMs, phase }, isInGap: true });
  }
}
