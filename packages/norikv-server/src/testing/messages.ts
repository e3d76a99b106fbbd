// Messages between the test's thread and the node threads.
import type { NodeConfig } from '../config/node-config.js';
import type { SharedState } from './shared-state.js';

/** A node's loopback ports, which do not change when it restarts. */
export interface NodePorts {
  readonly rpc: number;
  readonly http: number;
  readonly peer: number;
  readonly gossip: number;
}

/** The `workerData` of a node thread. */
export interface ThreadData {
  /** In hex. */
  readonly clusterId: string;
  /** The node's index in `ports`. */
  readonly index: number;
  readonly config: NodeConfig;
  /** In base64. Undefined without encryption at rest. */
  readonly encryptionKey: string | undefined;
  readonly ports: readonly NodePorts[];
  readonly shared: SharedState;
  /** The node's files outlive the cluster. Its directory has an identity, and the test's thread holds its lock. */
  readonly isDurable: boolean;
}

/** The `workerData` of the thread that creates certificates. It responds when they are written. */
export interface CertificatesData {
  readonly dir: string;
  readonly nodeIds: readonly string[];
}

/** To the thread. */
export type ThreadCommand =
  /** Apply the shared state and acknowledge, then block if paused. */
  | 'sync'
  /** Exit at once. */
  | 'end';

/** From the thread. */
export type ThreadReport =
  | { readonly type: 'ready' }
  | { readonly type: 'synced' }
  /** The node could not start, or has failed. */
  | { readonly type: 'failed'; readonly code: string | undefined; readonly message: string };
