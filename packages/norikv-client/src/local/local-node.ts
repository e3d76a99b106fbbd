// What the client needs from a node in its own process, in place of sockets.
//
// Both sides exchange the protocol's messages, so they share no buffer. They may come from two copies of this package,
// so no class crosses this interface.
import type { ErrorCodeName } from 'norikv-protocol';
import type { TimeHolds } from '../common/client-scope.js';

/** An error of the node. */
export interface LocalError {
  readonly code: ErrorCodeName;
  readonly message: string;
}

/** The node's end of a `Kv.Pipeline` call. None of its methods calls back before it returns. */
export interface LocalPipeline {
  /** Takes over an operation frame with its prefix. */
  write(message: Uint8Array): void;
  close(): void;
}

/** The node's end of a `Kv.Watch` call. */
export interface LocalWatch {
  /** Resolves to the next `WatchResponse`. Rejects with a {@link LocalError}. */
  next(): Promise<Uint8Array>;
  close(): void;
}

/**
 * One client's use of a node in this process.
 * @internal
 */
export interface LocalNode {
  readonly timeHolds: TimeHolds;
  readonly isReady: () => boolean;
  /**
   * Reports the cluster map, and then each newer one. Returns the function that ends this.
   * @param onView gets a `ClusterView`. That type would make the client's declarations need protobuf-es
   * @param onEnd the node has stopped, and its pipelines return no further results
   */
  watchCluster(onView: (view: object) => void, onEnd: (error: LocalError) => void): () => void;
  /**
   * @param onMessage gets each result frame without its prefix, which is valid only during the call
   * @param renewsLocks its operations are served even while a lock holds the time back
   */
  openPipeline(onMessage: (message: Uint8Array) => void, renewsLocks: boolean): LocalPipeline;
  /** @param request a `WatchRequest` */
  openWatch(request: Uint8Array): LocalWatch;
  /** The client has closed. Resolves when the node has stopped, if it has no other client. Idempotent. */
  release(): Promise<void>;
}
