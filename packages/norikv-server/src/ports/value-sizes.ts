/**
 * What a storage knows about the sizes of its values. A lookup loads a whole value, even for its version alone, so a
 * request of a few bytes can cost a megabyte (docs/rules.md, 24).
 */
export interface ValueSizes {
  /** The largest value that this process has stored or found. 0 while all were small. */
  readonly largestBytes: number;
  /** What to expect of a value that is not cached: the size of the latest ones, but at least half of the largest. */
  readonly expectedBytes: number;
  /** Undefined if lookups may go on. Once they have loaded much, it resolves in the next event loop iteration. */
  readonly pause: Promise<void> | undefined;
}
