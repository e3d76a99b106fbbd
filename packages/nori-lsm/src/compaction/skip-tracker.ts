import type { TimerHandle } from 'nori-io';
import { hashKey, KeyHash } from 'nori-sstable';
import { compareKeys } from '../base/bytes.js';
import { callbackError } from '../base/errors.js';
import { isPastHorizon } from '../base/expiry-horizon.js';
import { keyCodecOf, keyspaceOf, PLAIN_KEYS } from '../base/key-codec.js';
import { stripeOf } from '../base/snapshot-stripes.js';
import type { BackgroundContext } from '../context/background.js';
import type { ReadState } from '../read/reader.js';
import { SKIPS_PER_SAMPLE, type SkipListener } from '../read/skip-counter.js';
import type { Table } from '../table/table.js';
import { skipsWorth } from './skip-picker.js';

/** Flushes and compactions for the sake of cursors are requested at most this often. */
const DELAY_MS = 1_000;
/** A flush also adds a run to L0, which later costs as much as skipping this many entries. */
const FLUSH_SKIPS = 200_000;

/**
 * Keeps cursors from skipping the same deleted, overwritten or expired entries forever, as at the head of a queue.
 *
 * 1. Cursors report a sample of the entries that they skip (`SkipCounter`).
 * 2. Each is charged to the memtable or table with the newest version of its key, because the garbage goes when that
 *    version is merged down.
 * 3. Once the charges equal the cost of the remedy, the memtable is flushed, or the table compacted (skip-picker.ts).
 *
 * Charges do not decay, so a slow poller is served as well, and a single scan rarely causes any work.
 */
export class SkipTracker implements SkipListener {
  untilSample = SKIPS_PER_SAMPLE;
  readonly #background: BackgroundContext;
  readonly #state: Readonly<ReadState>;
  readonly #requestCompaction: () => void;
  readonly #hash = new KeyHash();
  #requestFlush: (() => void) | undefined;
  #timer: TimerHandle | undefined;

  constructor(background: BackgroundContext, state: Readonly<ReadState>, requestCompaction: () => void) {
    this.#background = background;
    this.#state = state;
    this.#requestCompaction = requestCompaction;
  }

  /**
   * Enables the tracker.
   * @param requestFlush called when a flush is worthwhile
   */
  begin(requestFlush: () => void): void {
    if (this.#background.options.autoCompact) this.#requestFlush = requestFlush;
  }

  stop(): void {
    this.#requestFlush = undefined;
    this.#timer?.cancel();
  }

  /** Charges one sampled entry. It reads nothing, and starts no work during the cursor's move. */
  skipped(key: Uint8Array, seq: number, expiresAtMs: number): void {
    if (this.#requestFlush === undefined) return;
    const background = this.#background;
    const { active, sealed, lastSeq } = this.#state;
    const ranges = background.ranges.set;
    const rangeSeq = ranges.isEmpty ? 0 : ranges.oldestAbove(ranges.intervalOf(key, 0, key.length), seq);
    if (rangeSeq > 0) {
      const snapshots = background.snapshots.sequences();
      if (stripeOf(snapshots, seq) !== stripeOf(snapshots, rangeSeq)) return;
    }
    if (rangeSeq > background.versions.flushedSeq || active.entries.find(key, lastSeq) !== 0) {
      active.skips += SKIPS_PER_SAMPLE;
      if (this.#isFlushDue()) this.#schedule();
      return;
    }
    if (sealed.some(({ entries }) => entries.find(key, lastSeq) !== 0)) return;
    const table = this.#newestTableWith(key);
    if (table === undefined || (rangeSeq === 0 && this.#awaitsHorizon(key, expiresAtMs))) return;
    table.skips += SKIPS_PER_SAMPLE;
    if (table.skips >= skipsWorth(table.meta.entries, table.uncompressedBytes)) this.#schedule();
  }

  /** True for an expired entry that compaction would still keep. */
  #awaitsHorizon(stored: Uint8Array, expiresAtMs: number): boolean {
    const background = this.#background;
    if (expiresAtMs === 0 || expiresAtMs > background.clock.now()) return false;
    const { mappedKeys } = background.versions.manifest.state;
    if (isPastHorizon(stored, 0, stored.length, expiresAtMs, background.horizon(), mappedKeys)) return false;
    const key = keyCodecOf(mappedKeys ? keyspaceOf(stored, 0, stored.length) : PLAIN_KEYS.id).toKey(
      stored,
      stored.length,
    );
    try {
      background.options.expiry.onSkipped?.(key, expiresAtMs, SKIPS_PER_SAMPLE);
    } catch (thrown) {
      background.report(callbackError('expiry.onSkipped', thrown));
    }
    return true;
  }

  /** A false positive of a Bloom filter charges a newer table. */
  #newestTableWith(key: Uint8Array): Table | undefined {
    const { l0Runs, runs } = this.#background.versions.current;
    hashKey(key, this.#hash);
    for (const run of [...l0Runs, ...runs]) {
      const table = run.tableFor(key);
      if (table !== undefined && compareKeys(table.smallestKey, key) <= 0 && table.mayContain(this.#hash)) return table;
    }
    return undefined;
  }

  /** A second sealed memtable would stall writes. */
  #isFlushDue(): boolean {
    const { active, sealed } = this.#state;
    const { count, usedBytes } = active.entries;
    return sealed.length === 0 && active.skips >= FLUSH_SKIPS + skipsWorth(count, usedBytes);
  }

  #schedule(): void {
    const request = (): void => {
      this.#timer = undefined;
      if (this.#isFlushDue()) this.#requestFlush?.();
      this.#requestCompaction();
    };
    this.#timer ??= this.#background.clock.setTimer(DELAY_MS, request, { unref: true });
  }
}
