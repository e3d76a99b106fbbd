/** One user's part of a limit. */
export interface Holding {
  /** Its name in memory-limits.ts, possibly of a later release. */
  readonly limit: string;
  readonly user: string;
  readonly held: number;
  readonly max: number;
}
