/** Codes of {@link TestClusterError}. */
export type TestClusterErrorCode =
  | 'INVALID_ARGUMENT'
  /** The operation needs a running node. */
  | 'NODE_NOT_RUNNING'
  /** A node could not start, or exited unexpectedly. */
  | 'NODE_FAILED'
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
