// Whether a running node could start again with the files as they are.

export const RESTART_CAUSES = ['config', 'data-dir', 'credentials', 'keys', 'address'] as const;

export type RestartCause = (typeof RESTART_CAUSES)[number];

export interface RestartObstacle {
  readonly cause: RestartCause;
  /** The error with which the start would fail. Every user may read it. */
  readonly message: string;
  /** The whole error, if `message` leaves out what a key command has printed. Only for admins and the log. */
  readonly adminMessage?: string;
  /** It may pass by itself, as a brief outage of a KMS does, and is no health problem yet. */
  readonly isTentative?: boolean;
}

export interface RestartReport {
  readonly obstacles: readonly RestartObstacle[];
  /** The inputs of the next start that the node cannot see, as sentences. */
  readonly unchecked: readonly string[];
}

export const NOTHING_FOUND: RestartReport = { obstacles: [], unchecked: [] };

export interface RestartCheck {
  /** The result of the last check. */
  readonly report: RestartReport;
  /** The result of a check that begins after this call. */
  refresh(): Promise<RestartReport>;
}
