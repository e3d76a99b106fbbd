// The maintenance that `open` and `close` wait for.
//
// A short-lived program ends before its background work does: `close` cancels it, and `process.exit` abandons it. Every
// run would then leave more WAL and more garbage to the next. So a run does a bounded amount of this work when it
// closes, and the next open makes up for a run that did not close.
//
// 1. Flush and trim the WAL, if that is due.
// 2. Run the compactions that are due, while their inputs fit in a budget.
// 3. If there are new tables, look for the bytes that they hide, and compact those within the same budget.
//
// Failures are ignored. They are reported as background errors, and the work stays due.
import { INLINE_BYTES_MAX } from '../context/background.js';
import type { Engine } from './engine.js';

/** The budget after a flush: about a second of work. Without one, only compactions that need no thread are awaited. */
const COMPACTED_BYTES_MAX = 4 * INLINE_BYTES_MAX;
/** Sampling reads a few blocks of each table. Beside more tables than this, the garbage in L0 matters little. */
const SAMPLED_TABLES_MAX = 128;

export interface CatchUp {
  /** Undefined if no flush is due. */
  readonly flush: (() => Promise<void>) | undefined;
  /** The previous run may have written tables and not examined them. */
  readonly hasUnsampledTables: boolean;
}

/** Never rejects. */
export const catchUp = async (engine: Engine, { flush, hasUnsampledTables }: CatchUp): Promise<void> => {
  const { background, compactor, garbage } = engine;
  const { options, metrics, versions } = background;
  const hasFlushed = flush !== undefined || metrics.counts.flushes > 0;
  const isThrottled = options.paceBackground || options.compactionBytesPerSecond !== undefined;
  background.isAwaited = true;
  compactor.setBudget(isThrottled ? 0 : hasFlushed ? COMPACTED_BYTES_MAX : INLINE_BYTES_MAX);
  try {
    await flush?.();
    await compactor.caughtUp();
    if (isThrottled || !options.autoCompact || !(hasFlushed || hasUnsampledTables)) return;
    if (versions.current.levels.flat().length > SAMPLED_TABLES_MAX) return;
    await garbage.sampleNow();
    await compactor.caughtUp();
  } catch {
    // The flusher and the compactor have reported it.
  } finally {
    background.isAwaited = false;
  }
};
