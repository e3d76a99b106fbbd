// Assembles both sides of watches: the watches that a node serves, and its replicas' part in those of all nodes.

import type { Clock } from 'nori-io';
import { relayCaller, relayHandler } from '../adapters/peer/watch-relay.js';
import { ChangeServer } from '../core/watch/change-server.js';
import { RelayedMeta } from '../core/watch/relayed-meta.js';
import { ReplicaClient } from '../core/watch/replica-client.js';
import { WatchService } from '../core/watch/watch-service.js';
import { TIMED_CURSORS_LEVEL } from '../domain/cluster/features.js';
import { hexToBytes } from '../domain/codec/hex.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { ClusterRuntime } from './cluster.js';
import type { JoinedNode } from './node-context.js';
import type { Served } from './subsystems.js';

/** Each batch of each watch asks, so the result is kept until the meta state changes. */
const allMembersHave = ({ meta }: ClusterRuntime, level: number): (() => boolean) => {
  let known = { epoch: -1, haveIt: false };
  return () => {
    const { epoch, nodes } = meta.state;
    if (epoch !== known.epoch) {
      known = { epoch, haveIt: [...nodes.values()].every(({ capabilities }) => capabilities.level >= level) };
    }
    return known.haveIt;
  };
};

/** Serves the relay, with which watches bypass a link that is down. A node without peers has none. */
const serveRelay = (cluster: ClusterRuntime, clock: Clock): RelayedMeta | undefined => {
  const { calls, features, peers } = cluster;
  if (calls === undefined) return undefined;
  const usersRevision = (): number => cluster.meta.users.revision;
  cluster.serve(PEER_METHOD.relay, relayHandler({ calls, features, refusal: () => cluster.refusal, usersRevision }));
  const relay = relayCaller(calls);
  const onLevel = (level: number): void => cluster.learnLevel(level);
  return new RelayedMeta({ features, relay, peers, usersRevision, onLevel, clock });
};

export const serveWatches = (node: JoinedNode): Served<{ service: WatchService; server: ChangeServer }> => {
  const { opened, cluster, router, forwarder, clock, meter } = node;
  const { store } = opened;
  const { routes } = cluster;
  const meta = serveRelay(cluster, clock);
  const features = meta ?? cluster.features;
  const server = new ChangeServer({ store, history: store.history, log: opened.history, features, clock });
  cluster.serve(PEER_METHOD.readChanges, (body) => server.handle(body));
  const service = new WatchService({
    router,
    clusterId: hexToBytes(cluster.clusterId),
    boundary: router.groupCount > 1 ? cluster.meta.state.split.boundary : undefined,
    client: new ReplicaClient({ server, clock, peers: cluster.peers, routes }),
    routes,
    leaders: cluster.leaders,
    operations: forwarder,
    features,
    allowsTimedCursors: allMembersHave(cluster, TIMED_CURSORS_LEVEL),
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
