/** Raises the cluster's feature level when a feature is first used (domain/cluster/features.ts). */
export interface FeatureGate {
  /**
   * Undefined if this node already knows that the cluster has the level of transactions and watch. Otherwise resolves
   * once it does.
   * @throws NodeError `UNIMPLEMENTED` while a member is too old or holds the level, `UNAVAILABLE` if the meta group
   *   does not respond
   */
  requireTransactions(): Promise<void> | undefined;
  /** The same without raising the level. A read-only transaction stores nothing, so the members need only allow it. */
  allowReadOnlyTransactions(): Promise<void> | undefined;
  /** Like {@link FeatureGate.requireTransactions}, for expiry events and puts that keep the expiry. */
  requireExpiries(): Promise<void> | undefined;
  /** The same for transactions over several shards. Those without writes need it too, because they log their locks. */
  requireCrossShard(): Promise<void> | undefined;
  /** The same for snapshots and callback transactions. */
  requireViews(): Promise<void> | undefined;
}

/** The cluster's feature level, as one node knows it. */
export interface FeatureLevelStatus {
  readonly current: number;
  /** The highest level that the releases of all members support. */
  readonly supported: number;
  /** The level that the cluster cannot exceed. 0 if this node cannot confirm a hold. */
  readonly heldAt: number;
  /** The members that hold that level. */
  readonly heldBy: readonly string[];
  /** This node's `hold-feature-level`. */
  readonly configuredHold: number;
}
