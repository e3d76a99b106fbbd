import type { Wal } from 'nori-wal';
import type { WritePipeline } from '../write/write-pipeline.js';
import type { Engine } from './engine.js';

/** A WAL up to this size is never worth a new segment. */
const SMALL_LOG_BYTES = 4096;
/** The WAL is trimmed once it exceeds this fraction of `memtableBytes`. */
const MEMTABLE_SHARE = 1 / 8;
/** A WAL that is encrypted, or was not closed, gains a segment with each open that writes, however little. */
const SEGMENTS_MAX = 8;

/**
 * Frees the space of a large WAL during a flush, including its spare segment files.
 *
 * It waits for the writes in flight, starts a new segment and seals the memtable. Writes then resume. The flush records
 * the new segment in the manifest and deletes the older ones. A crash before that edit finds the whole WAL. After it,
 * the older segments hold nothing that is needed.
 */
export class WalTrimmer {
  readonly #wal: Wal;
  readonly #pipeline: WritePipeline;
  readonly #engine: Engine;
  readonly #bytesMax: number;
  /** Settles once no segment is being started. */
  #beginning: Promise<unknown> = Promise.resolve();

  constructor(wal: Wal, pipeline: WritePipeline, engine: Engine, memtableBytes: number) {
    this.#wal = wal;
    this.#pipeline = pipeline;
    this.#engine = engine;
    this.#bytesMax = memtableBytes * MEMTABLE_SHARE;
  }

  /** True if the WAL is large enough to be trimmed. */
  get isDue(): boolean {
    return this.#holdsMoreThan(this.#bytesMax);
  }

  /**
   * As `Engine.flush`, and trims the WAL if that is due.
   * @param force trim a smaller WAL too
   */
  async flush(force = false): Promise<void> {
    const isWorthwhile = force ? this.#holdsMoreThan(SMALL_LOG_BYTES) : this.isDue;
    // If flushes are failing, a plain flush reports the error.
    if (!isWorthwhile || this.#engine.background.flushError !== undefined) return this.#engine.flush();
    let flushed: Promise<void> | undefined;
    const begun = this.#pipeline.exclusive(async () => {
      flushed = this.#engine.flush(await this.#wal.beginSegment());
      flushed.catch(() => {});
    });
    this.#beginning = begun.catch(() => {});
    // If no segment can be started, for example on a full disk, flush without trimming.
    await this.#beginning;
    return flushed ?? this.#engine.flush();
  }

  /** Resolves once the trimmer no longer blocks writes. */
  async settled(): Promise<void> {
    await this.#beginning;
  }

  #holdsMoreThan(bytesMax: number): boolean {
    const { bytes, spareBytes, segments } = this.#wal.stats();
    if (segments > SEGMENTS_MAX) return true;
    return bytes + spareBytes > bytesMax;
  }
}
