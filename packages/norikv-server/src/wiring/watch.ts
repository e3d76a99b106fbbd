// Assembles both sides of watches: the watches that a node serves, and its replicas' part in those of all nodes.

import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { Router } from '../core/service/router.js';
import { ChangeServer } from '../core/watch/change-server.js';
import { ReplicaClient } from '../core/watch/replica-client.js';
import { WatchService } from '../core/watch/watch-service.js';
import { levelOf, TIMED_CURSORS_LEVEL } from '../domain/cluster/features.js';
import { hexToBytes } from '../domain/codec/hex.js';
import type { KvOperations } from '../ports/kv.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { ClusterRuntime } from './cluster.js';
import type { OpenedStore } from './store.js';

export interface WatchDependencies {
  readonly opened: OpenedStore;
  readonly cluster: ClusterRuntime;
  readonly router: Router;
  readonly forwarder: KvOperations;
  readonly clock: Clock;
  readonly meter: Meter;
}

export interface ServedWatches {
  /** Close it before the listeners drain, which would wait for its streams. */
  readonly service: WatchService;
  /** Close it after the leadership transfers, and before the store. */
  readonly server: ChangeServer;
}

/** Each batch of each watch asks, so the result is kept until the meta state changes. */
const allMembersHave = ({ meta }: ClusterRuntime, level: number): (() => boolean) => {
  let known = { epoch: -1, haveIt: false };
  return () => {
    const { epoch, nodes } = meta.state;
    if (epoch !== known.epoch) {
      known = { epoch, haveIt: [...nodes.values()].every(({ version }) => levelOf(version) >= level) };
    }
    return known.haveIt;
  };
};

/** The node must know the meta state. */
export const serveWatches = ({
  opened,
  cluster,
  router,
  forwarder,
  clock,
  meter,
}: WatchDependencies): ServedWatches => {
  const { store } = opened;
  const { features, peers } = cluster;
  const server = new ChangeServer({ store, history: store.history, log: opened.history, features, clock });
  cluster.serve(PEER_METHOD.readChanges, (body) => server.handle(body));
  const service = new WatchService({
    router,
    clusterId: hexToBytes(cluster.clusterId),
    client: new ReplicaClient({ server, peers, calls: cluster.calls }),
    operations: forwarder,
    features,
    allowsTimedCursors: allMembersHave(cluster, TIMED_CURSORS_LEVEL),
    refusal: () => cluster.refusal,
    clock,
    meter,
  });
  return { service, server };
};
