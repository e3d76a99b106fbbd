// What the parts of a node's cluster runtime are assembled from. cluster.ts describes the steps.

import type { EventEmitter } from 'node:events';
import type { Clock, FileSystem } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { RaftLog } from '../adapters/raft/raft-log.js';
import type { DataDir } from '../adapters/storage/data-dir.js';
import type { NodeConfig } from '../config/node-config.js';
import type { WriteFence } from '../core/backup/write-fence.js';
import type { BootstrapResult } from '../core/cluster/cluster-bootstrap.js';
import type { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import type { IdentityGuard } from '../core/cluster/identity-guard.js';
import type { InitRequests } from '../core/cluster/init-requests.js';
import type { QuorumSignal } from '../core/cluster/quorum-signal.js';
import type { Replacement } from '../core/cluster/replacement.js';
import type { MetaGroup } from '../core/meta/meta-group.js';
import type { MetaState } from '../domain/cluster/meta-state.js';
import type { MemoryLimited } from '../domain/memory-limits.js';
import type { Credentials } from '../ports/credentials.js';
import type { Logger } from '../ports/logger.js';
import type { Membership } from '../ports/membership.js';
import type { NodeHost } from './node-host.js';

/** The dependencies of `openCluster`. */
export interface ClusterOptions extends MemoryLimited {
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
  readonly init: InitRequests;
  /** Called for each new control connection to a peer. */
  readonly onPeerConnected: () => void;
}

/** What a node has once it knows its cluster, and before its Raft log is open. */
export interface FoundCluster {
  readonly options: ClusterOptions;
  readonly meta: MetaGroup;
  readonly directory: ClusterDirectory;
  /** Undefined if the node runs alone. */
  readonly membership: Membership | undefined;
  readonly bootstrap: BootstrapResult;
  readonly guard: IdentityGuard;
  readonly fence: WriteFence;
  readonly replacement: Replacement;
}

/** How a part reaches those that start after it. An event that nobody listens to yet is dropped. */
export interface ClusterEvents {
  /** Gossip or the meta state has changed. */
  changed: [];
  /** The leader of a local replica has changed. */
  leadersChanged: [];
  /** The cluster map has a new revision. */
  mapChanged: [];
  /** The restarted node may send Raft messages again. */
  quarantineEnded: [];
  /** The meta group has registered this start. */
  registered: [];
  /** The node must exit. */
  failed: [error: Error];
}

export interface ClusterContext extends FoundCluster {
  readonly events: EventEmitter<ClusterEvents>;
  readonly state: () => MetaState;
  /** Undefined until the Raft log runs. */
  readonly log: () => RaftLog | undefined;
  /** See `ClusterRuntime.isLayoutOutdated`. */
  readonly isLayoutOutdated: () => boolean;
}
