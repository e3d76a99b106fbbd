import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Sweep } from '../../domain/kv/command.js';
import { asNodeError } from '../../domain/node-error.js';
import { type ExpiryIndex, type IndexEntry, type IndexPage, startOf } from '../../ports/expiry-index.js';
import { SHOW_EXPIRED, type Storage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { GroupClocks } from '../state-machine/group-clocks.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';

/** A sweep examines this many index entries, plus as many as were added since the last one, so that it keeps up. */
const SWEEP_KEYS = 64;
const SWEEP_KEYS_MAX = 1000;
/** Of stored values, which every replica reads when it applies the sweep. */
const SWEEP_BYTES_MAX = 1024 * 1024;
const CONCURRENT_READS = 16;
/** Sweeps that follow each other start on multiples of this, so that the groups of a node share a sync. */
const INTERVAL_MS = 50;
/** The share of the time in which a leader reads a backlog. Applying it costs every replica about as much again. */
const BACKLOG_SHARE = 1 / 4;
const BACKLOG_SHARE_BESIDE_WRITES = 1 / 20;
const BACKLOG_PAUSE_MAX_MS = 200;
/** After so many outdated entries, a sweep without keys raises the horizon past them. */
const OUTDATED_MAX = 1024;
const RETRY_AFTER_MS = 200;
/** A later sweep gets its timer from a later call of `schedule`, because the clock may step meanwhile. */
const TIMER_MAX_MS = 1_500;

export interface SweeperContext {
  readonly index: ExpiryIndex;
  readonly storage: Pick<Storage, 'read'>;
  readonly clock: Clock;
  readonly clocks: Pick<GroupClocks, 'nowMs' | 'cluster'>;
  /** Whether this node leads the group, and has replayed its log. */
  readonly maySweep: (group: GroupId) => boolean;
  /** Resolves once the sweep is applied, in an entry of at least this time. @throws NodeError */
  readonly propose: (group: GroupId, timeMs: number, sweep: Sweep) => Promise<void>;
  /** Shared by the groups of a node. */
  readonly backlog: {
    /** When the next sweep of any backlog may start, on the monotonic clock. */
    nextMs: number;
    /** Whether the node has applied more than a few writes in the last second. */
    hasWrites: boolean;
    /** Whether it has one group, whose sweeps are larger because no others run while one is committed. */
    hasOneGroup: boolean;
  };
}

/**
 * Proposes the due keys of one group while this node leads it (docs/rules.md, 16). Each sweep also raises the group's
 * *expiry horizon*: the time up to which every expired key has had its event, so that compaction may drop it.
 *
 * One sweep runs at a time:
 *
 *  1. Read the index from `#next` up to the present.
 *  2. Look up those keys, and leave out the ones that have another expiry by now.
 *  3. Propose the others with a horizon. Advance `#next` once they are applied.
 *
 * Invariant: no key that still needs its event sorts before `#next`, apart from unreadable ones, those that were
 * written during the running sweep, and locked ones, which their resolve examines. That is a fact about the applied
 * state, so it outlasts changes of leadership.
 */
export class Sweeper {
  readonly #machine: GroupStateMachine;
  readonly #context: SweeperContext;
  #next = startOf(0);
  /** The earliest expiry and the number of the entries that were indexed since the last sweep began. */
  #earliestAddedMs = Number.POSITIVE_INFINITY;
  #added = 0;
  /** The entries that were examined since the last proposal. */
  #outdated = 0;
  /** The first entry that was skipped because its key is corrupt. The horizon stays before it. */
  #unreadable: IndexEntry | undefined;
  #mustPropose = false;
  #notBeforeMs = 0;
  #timer: TimerHandle | undefined;
  #isSweeping = false;
  #isClosed = false;

  constructor(machine: GroupStateMachine, context: SweeperContext) {
    this.#machine = machine;
    this.#context = context;
  }

  /** Every key that expires before this time has had its event, unless it is locked. */
  get pendingFromMs(): number {
    return Math.min(this.nextMs, this.#skippedFromMs);
  }

  get #skippedFromMs(): number {
    return this.#unreadable?.expiresAtMs ?? Number.POSITIVE_INFINITY;
  }

  /** When the next sweep is due. */
  get nextMs(): number {
    return Math.max(this.#machine.horizonMs + 1, Math.min(this.#next.expiresAtMs, this.#earliestAddedMs));
  }

  onIndexed(expiresAtMs: number): void {
    const isFirst = expiresAtMs < this.nextMs;
    this.#added++;
    this.#earliestAddedMs = Math.min(this.#earliestAddedMs, expiresAtMs);
    if (!isFirst) return;
    this.#cancelTimer();
    this.schedule();
  }

  /** Returns to the skipped keys if the first has become readable, as after an overwrite. */
  async retryUnreadable(): Promise<void> {
    const entry = this.#unreadable;
    if (entry === undefined) return;
    await this.#context.storage.read(this.#machine.group, entry.key, SHOW_EXPIRED);
    // A running sweep must not raise the horizon past the entry.
    if (this.#isSweeping || this.#unreadable !== entry) return;
    this.#unreadable = undefined;
    this.onIndexed(entry.expiresAtMs);
  }

  /** Proposes a sweep even if no key is due. It raises the horizon to the applied time. */
  raiseHorizon(): void {
    this.#mustPropose = this.#unreadable === undefined;
    this.schedule();
  }

  /** Sets the timer of the next sweep. To be called about once a second, and when the node may have become leader. */
  schedule(): void {
    const dueMs = this.#mustPropose ? this.#machine.horizonMs + 1 : this.nextMs;
    if (dueMs === Number.POSITIVE_INFINITY || this.#timer !== undefined || this.#isSweeping || this.#isClosed) return;
    const { index, clock, clocks, maySweep } = this.#context;
    const { group } = this.#machine;
    if (!maySweep(group) || dueMs > index.completeToMs(group)) return;
    const delayMs = Math.ceil(Math.max(0, dueMs - clocks.nowMs(group), this.#notBeforeMs - clock.monotonic()));
    if (delayMs <= TIMER_MAX_MS) this.#timer = clock.setTimer(delayMs, () => void this.#run(), { unref: true });
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer();
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async #run(): Promise<void> {
    const { clock, clocks } = this.#context;
    const nowMs = Math.floor(clocks.nowMs(this.#machine.group));
    this.#timer = undefined;
    this.#isSweeping = true;
    try {
      if (this.#mustPropose || this.nextMs <= nowMs) await this.#sweep(nowMs);
    } catch {
      // The log and the storage report their own failures, and the lag shows a lasting one.
      this.#notBeforeMs = clock.monotonic() + RETRY_AFTER_MS;
    }
    this.#isSweeping = false;
    this.schedule();
  }

  async #sweep(nowMs: number): Promise<void> {
    const { index, clock, propose, backlog } = this.#context;
    const { group, timeMs: appliedMs, resolvedToMs } = this.#machine;
    const startMs = clock.monotonic();
    if (this.#earliestAddedMs <= this.#next.expiresAtMs || this.nextMs > this.#next.expiresAtMs) {
      this.#next = startOf(this.nextMs);
    }
    // Only recent writes show the rate to keep up with.
    if (startMs > this.#notBeforeMs + TIMER_MAX_MS) this.#added = 0;
    // Keys up to the applied time need no tombstones, and in a busy group that time is recent.
    const toMs = this.nextMs <= appliedMs && this.#added > 0 && nowMs - appliedMs < INTERVAL_MS ? appliedMs : nowMs;
    const limit = backlog.hasOneGroup ? SWEEP_KEYS_MAX : Math.min(SWEEP_KEYS + this.#added, SWEEP_KEYS_MAX);
    const isBusy = this.#added > SWEEP_KEYS;
    this.#earliestAddedMs = Number.POSITIVE_INFINITY;
    this.#added = 0;
    const { keys, next } = await this.#select(await index.read(group, this.#next, toMs, limit));
    if (this.#isClosed) return;
    if (next.expiresAtMs > toMs) this.#notBeforeMs = (Math.floor(startMs / INTERVAL_MS) + 1) * INTERVAL_MS;
    else if (!isBusy) {
      const share = backlog.hasWrites ? BACKLOG_SHARE_BESIDE_WRITES : BACKLOG_SHARE;
      const pauseMs = Math.min((clock.monotonic() - startMs) / share, BACKLOG_PAUSE_MAX_MS);
      backlog.nextMs = Math.max(backlog.nextMs, startMs) + pauseMs;
      this.#notBeforeMs = backlog.nextMs;
    }
    if (keys.length > 0 || this.#mustPropose || this.#outdated >= OUTDATED_MAX) {
      this.#mustPropose = false;
      this.#outdated = 0;
      const horizonMs = Math.min(resolvedToMs, next.expiresAtMs - 1);
      await propose(group, nowMs, { keys, horizonMs: Math.min(horizonMs, this.#skippedFromMs - 1) });
    }
    this.#next = next;
  }

  /** The keys that still have the expiry of their entry, and the position after the entries that were examined. */
  async #select({ entries, next }: IndexPage): Promise<{ readonly keys: Uint8Array[]; readonly next: IndexEntry }> {
    const keys: Uint8Array[] = [];
    let bytes = 0;
    let at = 0;
    while (at < entries.length && bytes < SWEEP_BYTES_MAX) {
      // The first read shows whether the values are large.
      const count = at === 0 || bytes / at > SWEEP_BYTES_MAX / CONCURRENT_READS ? 1 : CONCURRENT_READS;
      const reads = entries.slice(at, at + count).map((entry) => this.#read(entry));
      for (const stored of await Promise.all(reads)) {
        const { key, expiresAtMs } = entries[at++]!;
        bytes += stored?.value.length ?? 0;
        if (stored?.expiresAtMs === expiresAtMs) keys.push(key);
        else this.#outdated++;
      }
    }
    return { keys, next: entries[at] ?? next };
  }

  async #read(entry: IndexEntry): Promise<StoredValue | undefined> {
    try {
      const stored = this.#context.storage.read(this.#machine.group, entry.key, SHOW_EXPIRED);
      return stored instanceof Promise ? await stored : stored;
    } catch (error) {
      if (asNodeError(error).code !== 'CORRUPTION') throw error;
      if (entry.expiresAtMs < this.#skippedFromMs) this.#unreadable = entry;
      return undefined;
    }
  }
}
