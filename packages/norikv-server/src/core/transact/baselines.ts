import type { Clock, TimerHandle } from 'nori-io';
import { mustHold } from 'nori-observe/invariants';
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { nameOf } from '../../domain/txn/step.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { Baseline } from '../../domain/txn/view.js';
import type { Store } from '../store/store.js';
import { RecordedRanges } from './recorded-ranges.js';

/** How long new baselines share an anchor. */
const ANCHOR_EVERY_MS = 5_000;
/** How long a baseline can be used. An anchor that only requests have used ends before a manual compaction gives up. */
const LIFETIMES_MS = { view: LIMITS.txnViewMsMax, request: 1_000 } as const;
const ANCHOR_ID_BYTES = 6;
/** How long new baselines share a sample of the groups' times. */
const SAMPLE_EVERY_MS = 50;
/** After this many samples of an anchor, a conflict with an expiry no longer forces an early sample. */
const EARLY_SAMPLES_MAX = 500;
/** Backdated writes are kept in two maps of this size, and the older map is dropped. A lost one costs only a rerun. */
const BACKDATED_BYTES_MAX = 1024 * 1024;
const BACKDATED_ITEM_BYTES = 128;

interface TimeSample {
  /** The serial number of the first baseline that uses it. */
  readonly serial: number;
  /**
   * By group: the timestamp of its last applied entry. If it has prepared parts, that of the oldest instead, because a
   * locked key does not expire until it is unlocked.
   */
  readonly timesMs: Float64Array;
}

interface Anchor {
  readonly id: number;
  sharedUntilMs: number;
  readonly samples: TimeSample[];
  readonly releases: readonly (() => void)[];
  /** How long it stays open after `sharedUntilMs`. */
  lifetimeMs: number;
  timer: TimerHandle;
}

/** A write that was applied by the resolve of a prepared part. */
interface Backdated {
  /** The storage's sequence number right after the resolve. */
  readonly seq: number;
  /** The serial number of the last baseline before this member learned of the commit. */
  readonly serial: number;
}

export interface BaselinesDependencies {
  readonly member: MemberId;
  readonly groups: readonly GroupId[];
  readonly store: Store;
  readonly clock: Clock;
  readonly randomBytes: (length: number) => Uint8Array;
}

/**
 * Issues this member's baselines, and keeps what is needed to detect the changes since each.
 *
 * A transaction asks whether a range has changed since it began. Comparing versions would not answer that: they miss a
 * key that was inserted and deleted again, and a touch keeps the version. A log of recent writes would cost every write
 * something. The LSM tree already stamps each write with a sequence number, so a *baseline* is in essence the last such
 * number. For example, after a baseline at 100, a key or tombstone with the number 103 is a change.
 *
 * Three things would make that comparison wrong:
 *
 *  - Compaction drops tombstones and expired keys. An *anchor* prevents that: it is an LSM snapshot, together with a
 *    pin of each group's expiry horizon, the time up to which compaction may drop expired keys. The baselines of a few
 *    seconds share one.
 *  - An expiry writes nothing. So a baseline also refers to a *sample* of each group's time, and a key that has expired
 *    after that time is a change.
 *  - A transaction over several groups commits first, and writes its keys later, when its prepared parts are resolved.
 *    The client's next transaction would conflict with that write. So the write is *backdated*: it is no change for the
 *    baselines that were issued after this member learned of the commit. The key was locked in between, so nobody can
 *    have read its old value or written it.
 *
 * Nothing is stored per view, and nothing at all once no view has been opened for 15 s.
 *
 * An older baseline lengthens the interval that is checked, which can add conflicts but hide none. So a member need not
 * prove its leadership to issue one, and the baseline also covers the groups that this member follows and may lead
 * later.
 */
export class Baselines {
  readonly recordedRanges = new RecordedRanges();
  readonly #deps: BaselinesDependencies;
  /** Oldest first. */
  readonly #anchors: Anchor[] = [];
  /** By group: the serial number of the last baseline before a Raft snapshot or a repair replaced its state. */
  readonly #replacedAfter = new Map<GroupId, number>();
  /** By group: the committed parts that await their resolve, each with the last serial number before the commit. */
  readonly #committed = new Map<GroupId, Map<PreparedPart, number>>();
  /** By group: the last serial number before the start of a read barrier that has passed. */
  readonly #confirmedUpTo = new Map<GroupId, number>();
  #backdated = new Map<string, Backdated>();
  #olderBackdated = new Map<string, Backdated>();
  #backdatedBytes = 0;
  #serial = 0;
  /** A read barrier that began before this serial number confirms nothing. */
  #confirmsFrom = 0;
  #sampleDueMs = Number.NEGATIVE_INFINITY;

  constructor(deps: BaselinesDependencies) {
    this.#deps = deps;
    deps.store.subscribe({
      onEntryApplied: ({ group }, commands) => {
        if (this.#anchors.length === 0) return;
        for (const { range } of commands) if (range !== undefined) this.recordedRanges.add(group, range, this.#serial);
      },
      onTxnState: (group) => this.#backdate(group),
      onStateReplaced: (group) => {
        this.#replacedAfter.set(group, this.#serial);
        // These parts have gone without a resolve. The next prepare or resolve would otherwise take them for just
        // resolved, and hide later writes of their keys.
        this.#committed.delete(group);
      },
    });
  }

  /** @param use a baseline for one request is valid for less long than that of a view */
  issue(use: keyof typeof LIFETIMES_MS = 'view'): Baseline {
    const { member, groups, store, clock } = this.#deps;
    const nowMs = clock.monotonic();
    const last = this.#anchors.at(-1);
    const anchor = last !== undefined && nowMs < last.sharedUntilMs ? last : this.#openAnchor(nowMs);
    anchor.lifetimeMs = Math.max(anchor.lifetimeMs, LIFETIMES_MS[use]);
    const serial = ++this.#serial;
    if (anchor !== last || nowMs >= this.#sampleDueMs) {
      const timesMs = new Float64Array(groups.length + 1);
      for (const group of groups) timesMs[group] = store.settledMachine(group)?.resolvedToMs ?? 0;
      anchor.samples.push({ serial, timesMs });
      this.#sampleDueMs = nowMs + SAMPLE_EVERY_MS;
    }
    return { member, anchor: anchor.id, seq: store.storage.changes.lastSeq(), serial };
  }

  /** The time of each group at the baseline. Undefined: the changes of these groups since then are not known. */
  timesAt({ anchor, serial }: Baseline, groups: readonly GroupId[]): Float64Array | undefined {
    for (const group of groups) {
      // A group has no settled state machine while a Raft snapshot or a repair replaces its state.
      const isReplaced = serial <= (this.#replacedAfter.get(group) ?? 0);
      if (isReplaced || this.#deps.store.settledMachine(group) === undefined) return undefined;
    }
    const samples = this.#anchors.find(({ id }) => id === anchor)?.samples;
    globalThis.NORI_CHECKS &&
      mustHold('a baseline is used only by the process that issued it', !samples || serial <= this.#serial, serial);
    return samples?.findLast((sample) => sample.serial <= serial)?.timesMs;
  }

  /** A serial number for the present moment, without a baseline. */
  nextSerial(): number {
    return ++this.#serial;
  }

  /**
   * Whether a read barrier of the group has begun after this serial number, and passed. The applied state then has
   * every write up to that moment. So a key that is unchanged in it had that value then, whoever leads by now.
   */
  isConfirmed(group: GroupId, serial: number): boolean {
    return serial <= (this.#confirmedUpTo.get(group) ?? 0);
  }

  /** Passes a read barrier, which confirms all serial numbers so far. @throws NodeError */
  async confirm(group: GroupId): Promise<void> {
    const serial = this.#serial;
    await this.#deps.store.reads.barrier(group);
    if (serial < this.#confirmsFrom) return;
    this.#confirmedUpTo.set(group, Math.max(serial, this.#confirmedUpTo.get(group) ?? 0));
  }

  /** Makes every later read pass a barrier that begins after now, for a view whose instant is later than its baselines. */
  forgetConfirmations(): void {
    this.#confirmedUpTo.clear();
    this.#confirmsFrom = this.nextSerial();
  }

  /** Gives the next baseline the current times, so that a rerun does not meet the same expiry. */
  resample(): void {
    if ((this.#anchors.at(-1)?.samples.length ?? 0) < EARLY_SAMPLES_MAX) this.#sampleDueMs = Number.NEGATIVE_INFINITY;
  }

  /** The part's transaction has committed. */
  onCommitted(group: GroupId, part: PreparedPart): void {
    if (this.#anchors.length === 0) return;
    if (!this.#committed.has(group)) this.#committed.set(group, new Map());
    const parts = this.#committed.get(group)!;
    if (!parts.has(part)) parts.set(part, this.#serial);
  }

  /** Whether this member learned of the part's commit before it issued the baseline `serial`. Default: by now. */
  isCommitted(group: GroupId, part: PreparedPart, serial = Number.POSITIVE_INFINITY): boolean {
    return (this.#committed.get(group)?.get(part) ?? serial) < serial;
  }

  /** Whether the key's write at `seq` belongs to a transaction that had committed before the baseline. */
  isBackdated(key: Uint8Array, seq: number, { serial }: Baseline): boolean {
    const text = keyText(key);
    const write = this.#backdated.get(text) ?? this.#olderBackdated.get(text);
    return write !== undefined && seq <= write.seq && serial > write.serial;
  }

  close(): void {
    for (const anchor of [...this.#anchors]) this.#closeAnchor(anchor);
  }

  /** Records the writes of the committed parts that the last entry has resolved. */
  #backdate(group: GroupId): void {
    const { store } = this.#deps;
    const parts = this.#committed.get(group);
    if (parts === undefined || parts.size === 0) return;
    for (const [part, serial] of parts) {
      if (store.tableOf(group)?.parts.get(nameOf(part.attempt)) === part) continue;
      parts.delete(part);
      // No baseline was issued between the commit and the resolve.
      if (serial === this.#serial) continue;
      if (this.#backdatedBytes > BACKDATED_BYTES_MAX) this.#ageBackdated();
      const write = { seq: store.storage.changes.lastSeq(), serial };
      for (const { key } of part.writes) {
        this.#backdated.set(keyText(key), write);
        this.#backdatedBytes += BACKDATED_ITEM_BYTES + key.length;
      }
    }
  }

  #ageBackdated(): void {
    this.#olderBackdated = this.#anchors.length > 0 ? this.#backdated : new Map();
    this.#backdated = new Map();
    this.#backdatedBytes = 0;
  }

  #openAnchor(nowMs: number): Anchor {
    const { groups, store, clock, randomBytes } = this.#deps;
    const closeLater = (): void => {
      anchor.sharedUntilMs = Number.NEGATIVE_INFINITY;
      anchor.timer = clock.setTimer(anchor.lifetimeMs, () => this.#closeAnchor(anchor), { unref: true });
    };
    const anchor: Anchor = {
      // Sequence numbers repeat after a restart, and in other clusters.
      id: randomBytes(ANCHOR_ID_BYTES).reduce((id, byte) => id * 256 + byte, 0),
      sharedUntilMs: nowMs + ANCHOR_EVERY_MS,
      samples: [],
      releases: [store.storage.changes.retain(), ...groups.map((group) => store.snapshots.pinExpiry(group))],
      lifetimeMs: 0,
      timer: clock.setTimer(ANCHOR_EVERY_MS, closeLater, { unref: true }),
    };
    this.#anchors.push(anchor);
    // Start the groups that were never used. Until a group has a leader, a view needs baselines of all its members.
    for (const group of groups) if (!store.isActive(group)) store.awaitLeadership(group).catch(() => {});
    return anchor;
  }

  #closeAnchor(anchor: Anchor): void {
    const { timer, releases } = anchor;
    this.#anchors.splice(this.#anchors.indexOf(anchor), 1);
    timer.cancel();
    for (const release of releases) release();
    if (this.#anchors.length === 0) this.recordedRanges.clear();
    this.#ageBackdated();
  }
}
