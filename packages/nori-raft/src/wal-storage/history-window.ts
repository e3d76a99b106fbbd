import type { GroupMemory } from './group-memory.js';
import type { FoundSpan } from './recovery.js';

/**
 * The history also ends at one entry per this many of its bytes. The position of an entry takes about 40 bytes of
 * memory, so tiny entries would otherwise need almost as much memory as disk.
 */
const BYTES_PER_ENTRY = 512;

/**
 * The newest spans of the log, whose entries are retained for readers although no replica needs them.
 *
 *     span 3      4          5          6
 *     |···········|··········|··········|····     the window starts at the newest span
 *                 └ from  |<-- historyBytes -->|  that has at least `historyBytes` from its start on
 *
 * It is measured in bytes of the shared log, so an idle group's entries leave it as other groups write. It moves only
 * forward, in whole spans, and never causes a write.
 */
export class HistoryWindow {
  readonly #bytes: number;
  readonly #groups: ReadonlyMap<number, GroupMemory>;
  #from: number;

  constructor(bytes: number, groups: ReadonlyMap<number, GroupMemory>) {
    this.#bytes = bytes;
    this.#groups = groups;
    this.#from = bytes === 0 ? Number.POSITIVE_INFINITY : 0;
  }

  /** The first span of the window; Infinity if there is no history. */
  get from(): number {
    return this.#from;
  }

  /** Moves the window after the log has grown to `end`. */
  advance(spans: readonly FoundSpan[], end: number): void {
    for (const { span, position } of spans) {
      if (span <= this.#from) continue;
      if (end - position < this.#bytes && this.#entriesFrom(span) * BYTES_PER_ENTRY < this.#bytes) return;
      this.#from = span;
    }
  }

  /** Gives up the history through `span`, because the log needs space. */
  dropThrough(span: number): void {
    this.#from = Math.max(this.#from, span + 1);
  }

  #entriesFrom(span: number): number {
    let count = 0;
    for (const group of this.#groups.values()) count += group.lastIndex() + 1 - group.firstIndexFrom(span);
    return count;
  }
}
