import type { Clock, FileSystem } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { DataDir } from '../adapters/storage/data-dir.js';
import type { NodeConfig } from '../config/node-config.js';
import type { QuorumSignal } from '../core/cluster/quorum-signal.js';
import type { Credentials } from '../ports/credentials.js';
import type { Logger } from '../ports/logger.js';
import type { NodeHost } from './node-host.js';

/** The dependencies of `ClusterRuntime`. */
export interface ClusterOptions {
  readonly host: NodeHost;
  readonly config: NodeConfig;
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly random: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
  readonly dataDir: DataDir;
  /** Undefined with `tls=off`. */
  readonly credentials?: Credentials | undefined;
  readonly rpcAddress: string;
  readonly httpAddress: string;
  readonly version: string;
  readonly newClusterId: () => string;
  readonly newStartId: () => string;
  readonly signal: AbortSignal;
  /** The process starts again after a split, so its log is certainly the one that it has just closed. */
  readonly isRestart: boolean;
  readonly quorum: QuorumSignal;
  /** Called for each new control connection to a peer. */
  readonly onPeerConnected: () => void;
}
