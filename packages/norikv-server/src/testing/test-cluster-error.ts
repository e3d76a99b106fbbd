/** Codes of {@link TestClusterError}. */
export type TestClusterErrorCode =
  | 'INVALID_ARGUMENT'
  /** The operation needs a running node. */
  | 'NODE_NOT_RUNNING'
  /** A node could not start, or exited unexpectedly. */
  | 'NODE_FAILED'
  /** Another cluster or node, in this process or another, has `dataDir` open. */
  | 'DATA_DIR_IN_USE'
  /** The cluster in `dataDir` was created with other `nodes`, `replicationGroups` or `secure`. */
  | 'DATA_DIR_MISMATCH'
  /** `dataDir` holds other files, lacks a node's data, or cannot be read or written. */
  | 'DATA_DIR_UNUSABLE'
  | 'CLOSED';

/** An error of {@link TestCluster} or {@link startTestCluster}. */
export class TestClusterError extends Error {
  override readonly name = 'TestClusterError';

  constructor(
    readonly code: TestClusterErrorCode,
    message: string,
    options: { readonly cause?: unknown } = {},
  ) {
    super(message, options);
  }
}
