// Connects clients' snapshots to a node's store, its cuts and its peers.

import type { TimerHandle } from 'nori-io';
import { snapshotCaller, snapshotHandler, snapshotViewCodec } from '../adapters/peer/snapshot-calls.js';
import { readDiskSpace } from '../adapters/telemetry/monitoring-input.js';
import { SnapshotService } from '../core/snapshots/snapshot-service.js';
import { toHex } from '../domain/codec/hex.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { SnapshotHealth } from '../ports/resource-health.js';
import type { Cuts } from './cuts.js';
import type { JoinedNode } from './node-context.js';
import { isDiskFull } from './store.js';
import type { Served } from './subsystems.js';
import { NO_PEERS } from './transactions.js';

const PER_USER_DEFAULT = 4096;
const PINNED_BYTES_DEFAULT = 4096 * 1024 * 1024;
/** How often idle snapshots and those that exceed a limit are ended. */
const SWEEP_INTERVAL_MS = 2_000;

export const serveSnapshots = (node: JoinedNode, cuts: Cuts): Served<SnapshotService> => {
  const { config, opened, cluster, router, clock, nowMs, meter, logger } = node;
  const { peers, meta, calls = NO_PEERS } = cluster;
  const service = new SnapshotService({
    router,
    clock,
    nowMs,
    meter,
    logger,
    ...cuts,
    nodeId: peers.nodeId,
    store: opened.store,
    history: opened.history,
    peers,
    remote: snapshotCaller(cluster.routes ?? NO_PEERS),
    isMember: (memberId) => meta.state.nodes.has(memberId) || calls.reachable().includes(memberId),
    leaders: cluster.leaders,
    newId: () => toHex(node.randomBytes(12)),
    codec: snapshotViewCodec,
    memoryLimits: node.memoryLimits,
    holders: node.holders,
    perUserMax: config.maxSnapshotsPerUser ?? PER_USER_DEFAULT,
    pinnedBytesMax: config.maxPinnedBytes ?? PINNED_BYTES_DEFAULT,
  });
  cluster.serve(PEER_METHOD.snapshots, snapshotHandler(service.member));
  // Only a user that this node has known counts as removed. Any other may just be new.
  let known = node.users.table.users;
  node.users.onChange(() => {
    const { users } = node.users.table;
    service.endAllOf(new Set([...known.keys()].filter((name) => !users.has(name))));
    known = users;
  });
  let health: SnapshotHealth;
  let timer: TimerHandle;
  const sweep = (): void => {
    health = service.sweep(readDiskSpace(node.registry), isDiskFull(opened));
    timer = clock.setTimer(SWEEP_INTERVAL_MS, sweep, { unref: true });
  };
  sweep();
  return {
    part: service,
    sample: () => ({ snapshots: health }),
    close: { sampling: () => timer.cancel(), readers: () => service.stop() },
  };
};
