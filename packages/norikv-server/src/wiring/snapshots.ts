// Connects clients' snapshots to a node's store, its cuts and its peers.
import { snapshotCaller, snapshotHandler, snapshotViewCodec } from '../adapters/peer/snapshot-calls.js';
import { relayCaller } from '../adapters/peer/watch-relay.js';
import type { NodeConfig } from '../config/node-config.js';
import { SnapshotService, type SnapshotServiceDependencies } from '../core/snapshots/snapshot-service.js';
import { routedCalls } from '../core/watch/peer-routes.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { ServedBackups } from './backup.js';
import type { ClusterRuntime } from './cluster.js';
import type { OpenedStore } from './store.js';
import { NO_PEERS } from './transactions.js';

const PER_USER_DEFAULT = 256;
const PINNED_BYTES_DEFAULT = 4096 * 1024 * 1024;

export interface SnapshotParts
  extends Pick<SnapshotServiceDependencies, 'router' | 'clock' | 'nowMs' | 'newId' | 'meter' | 'logger'> {
  readonly config: NodeConfig;
  readonly opened: OpenedStore;
  readonly cluster: ClusterRuntime;
  readonly cuts: ServedBackups['cuts'];
}

export const serveSnapshots = ({ config, opened, cluster, cuts, ...rest }: SnapshotParts): SnapshotService => {
  const { peers, meta, calls = NO_PEERS } = cluster;
  const service = new SnapshotService({
    ...rest,
    ...cuts,
    nodeId: peers.nodeId,
    store: opened.store,
    history: opened.history,
    peers,
    remote: snapshotCaller(routedCalls(calls, relayCaller(calls), rest.clock)),
    isMember: (memberId) => meta.state.nodes.has(memberId) || calls.reachable().includes(memberId),
    leaderOf: (group) => opened.log.leaderOf(group)?.nodeId,
    codec: snapshotViewCodec,
    perUserMax: config.maxSnapshotsPerUser ?? PER_USER_DEFAULT,
    pinnedBytesMax: config.maxPinnedBytes ?? PINNED_BYTES_DEFAULT,
  });
  cluster.serve(PEER_METHOD.snapshots, snapshotHandler(service.member));
  return service;
};
