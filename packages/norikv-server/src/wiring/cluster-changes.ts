// Keeps a node's metrics, transport and cluster map in step with gossip and the meta state, and keeps it in gossip.
import type { ClusterMapBuilder } from '../core/cluster/cluster-map.js';
import { GossipRejoin } from '../core/cluster/gossip-rejoin.js';
import { logPresence } from '../core/cluster/presence-log.js';
import { releaseIgnoredAddresses } from '../core/cluster/relocation.js';
import { LevelReporter } from '../core/meta/level-reporter.js';
import { META_GROUP } from '../domain/cluster/groups.js';
import type { ClusterContext } from './cluster-context.js';
import type { PeerNetwork } from './peer-network.js';

export interface ClusterFollowers {
  readonly levels: LevelReporter;
  /** Undefined if the node runs alone. */
  readonly rejoin: GossipRejoin | undefined;
  /** Resolves when the identity file is no longer being written. Undefined if it ignores no addresses. */
  readonly whenIgnoredSaved: (() => Promise<void>) | undefined;
}

/** Call it once the Raft log runs, and before the join, which needs gossip to find the members. */
export const followCluster = (
  cluster: ClusterContext,
  network: PeerNetwork,
  map: ClusterMapBuilder,
): ClusterFollowers => {
  const { meta, directory, guard, state, log, events } = cluster;
  const { clock, config, dataDir, logger, meter } = cluster.options;
  const epochGauge = meter.gauge(
    'cluster_epoch',
    {},
    { help: 'Meta group log index of the last change to members or replica placement.' },
  );
  const levels = new LevelReporter({
    meter,
    logger,
    config,
    state,
    self: () => directory.describe(network.incarnation),
    hasMetaLeader: () => log()?.control(META_GROUP)?.leaderNode !== undefined,
  });
  let epoch = 0;
  const update = (): void => {
    levels.sample();
    if (meta.state.epoch !== epoch) {
      epoch = meta.state.epoch;
      epochGauge.set(epoch);
      meter.event({ type: 'node.epoch_changed', atMs: clock.now(), epoch });
    }
    network.updatePeers();
    map.changed();
    events.emit('changed');
  };
  directory.onChange(update);
  logPresence(directory, logger);
  meta.onChange(update);
  meta.onChange(() => network.succession?.onMetaChange());
  network.succession?.onMetaChange();
  meta.onUsersChange(() => levels.sample());
  update();
  if (cluster.membership === undefined) return { levels, rejoin: undefined, whenIgnoredSaved: undefined };

  const fail = (error: Error): void => void events.emit('failed', error);
  const rejoin = new GossipRejoin({ clock, logger, directory, guard, state, seeds: config.join, fail });
  rejoin.wake();
  const ignored = dataDir.identity?.ignoredAddresses;
  const whenIgnoredSaved =
    ignored &&
    releaseIgnoredAddresses(ignored, { directory, save: (addresses) => dataDir.ignoreAddresses(addresses), logger });
  return { levels, rejoin, whenIgnoredSaved };
};
