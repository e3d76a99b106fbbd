// Keeps the own log small: once it holds much, a flush lets it begin anew, and all that was in it goes, with the files that it keeps for
// new segments.
//
//   nothing is in flight ─ a segment begins ─ memtable sealed ─ writes go on ─ flushed: the manifest names the segment ─ older ones dropped
//
// A crash before the manifest names the segment finds the whole log; after that, whatever is left of it holds nothing that is needed.
import type { Wal } from 'nori-wal';
import type { WritePipeline } from '../write/write-pipeline.js';
import type { Engine } from './engine.js';

/** A log that holds no more is not worth a new segment. */
const SMALL_LOG_BYTES = 4096;
/** A log is left alone while it holds no more than this part of a memtable's size. */
const MEMTABLE_SHARE = 1 / 8;

/** See the top of the file. */
export class WalTrimmer {
  readonly #wal: Wal;
  readonly #pipeline: WritePipeline;
  readonly #engine: Engine;
  readonly #bytesMax: number;
  /** Settled once no segment is being begun. */
  #beginning: Promise<unknown> = Promise.resolve();

  constructor(wal: Wal, pipeline: WritePipeline, engine: Engine, memtableBytes: number) {
    this.#wal = wal;
    this.#pipeline = pipeline;
    this.#engine = engine;
    this.#bytesMax = memtableBytes * MEMTABLE_SHARE;
  }

  /** True if the log takes so much space that it should begin anew. */
  get isDue(): boolean {
    return this.#holdsMoreThan(this.#bytesMax);
  }

  /** As `Engine.flush`. @param isThorough the log begins anew even if it holds only a little */
  async flush(force = false): Promise<void> {
    const isWorthwhile = force ? this.#holdsMoreThan(SMALL_LOG_BYTES) : this.isDue;
    // What keeps flushes from getting on is told by the flush itself.
    if (!isWorthwhile || this.#engine.background.flushError !== undefined) return this.#engine.flush();
    let flushed: Promise<void> | undefined;
    const begun = this.#pipeline.exclusive(async () => {
      flushed = this.#engine.flush(await this.#wal.beginSegment());
      flushed.catch(() => {});
    });
    this.#beginning = begun.catch(() => {});
    // A log that cannot begin anew, as on a full disk, stays as it is.
    await this.#beginning;
    return flushed ?? this.#engine.flush();
  }

  /** Resolves once writes are not held up by what was begun here. */
  async settled(): Promise<void> {
    await this.#beginning;
  }

  #holdsMoreThan(bytesMax: number): boolean {
    const { bytes, spareBytes } = this.#wal.stats();
    return bytes + spareBytes > bytesMax;
  }
}
