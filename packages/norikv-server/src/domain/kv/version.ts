/** A key's version: the position of the log entry that wrote it, compared term first. Both are below 2^53. */
export interface Version {
  readonly term: number;
  readonly index: number;
}
