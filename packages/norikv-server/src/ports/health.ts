/** A health problem of a node or its cluster. */
export interface Problem {
  /** Stable across versions, unlike the message. */
  readonly code: string;
  /** True: something is unavailable. False: a warning. */
  readonly isCritical: boolean;
  /** When the problem began, in milliseconds since the epoch. */
  readonly sinceMs: number;
  readonly message: string;
  /** What the operator should do. */
  readonly advice: string;
}
