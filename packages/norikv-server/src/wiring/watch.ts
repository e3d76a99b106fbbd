// Assembles both sides of watches: the watches that a node serves, and its replicas' part in those of all nodes.

import type { Clock } from 'nori-io';
import { relayCaller, relayHandler } from '../adapters/peer/watch-relay.js';
import { ChangeServer } from '../core/watch/change-server.js';
import { RelayedMeta } from '../core/watch/relayed-meta.js';
import { ReplicaClient } from '../core/watch/replica-client.js';
import { WatchService } from '../core/watch/watch-service.js';
import { hexToBytes } from '../domain/codec/hex.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { ClusterRuntime } from './cluster.js';
import type { JoinedNode } from './node-context.js';
import type { Served } from './subsystems.js';

/** Serves the relay, with which watches bypass a link that is down. A node without peers has none. */
const serveRelay = (cluster: ClusterRuntime, clock: Clock): RelayedMeta | undefined => {
  const { calls, peers } = cluster;
  if (calls === undefined) return undefined;
  const usersRevision = (): number => cluster.meta.users.revision;
  cluster.serve(PEER_METHOD.relay, relayHandler({ calls, refusal: () => cluster.refusal, usersRevision }));
  const relay = relayCaller(calls);
  return new RelayedMeta({ relay, peers, usersRevision, clock });
};

export const serveWatches = (node: JoinedNode): Served<{ service: WatchService; server: ChangeServer }> => {
  const { opened, cluster, router, forwarder, clock, meter } = node;
  const { store } = opened;
  const { routes } = cluster;
  const meta = serveRelay(cluster, clock);
  const server = new ChangeServer({ store, history: store.history, log: opened.history, clock });
  cluster.serve(PEER_METHOD.readChanges, (body) => server.handle(body));
  const service = new WatchService({
    router,
    clusterId: hexToBytes(cluster.clusterId),
    boundary: router.groupCount > 1 ? cluster.meta.state.split.boundary : undefined,
    client: new ReplicaClient({ server, clock, peers: cluster.peers, routes }),
    routes,
    leaders: cluster.leaders,
    operations: forwarder,
    refusal: () => cluster.refusal,
    quorum: node.quorum,
    confirmUsers: () => meta?.confirmUsers() ?? false,
    hasOutdatedUsers: () => meta?.hasOutdatedUsers ?? false,
    clock,
    meter,
    memoryLimits: node.memoryLimits,
    holders: node.holders,
  });
  return { part: { service, server }, close: { streams: () => service.close(), readers: () => server.close() } };
};
