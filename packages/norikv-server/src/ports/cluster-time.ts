// The port to the time that a store uses for entry timestamps and expiry.

/** Wall-clock time as a majority of the cluster's nodes has it. */
export interface ClusterTime {
  /** Milliseconds since the epoch. While not {@link ClusterTime.isConfirmed} it is a lower bound, possibly 0. */
  now(): number;
  /** False after a start or a clock jump, until other nodes have confirmed the time. */
  isConfirmed(): boolean;
  /**
   * Defined while a confirmation is expected shortly. Resolves when it has arrived or is overdue, and is undefined
   * from then on.
   */
  confirming(): Promise<void> | undefined;
}
