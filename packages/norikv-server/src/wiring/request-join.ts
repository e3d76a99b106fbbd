import type { Clock } from 'nori-io';
import { checkOthersReachable } from '../adapters/membership/own-addresses.js';
import type { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import { MetaClient } from '../core/meta/meta-client.js';
import { MetaGroup } from '../core/meta/meta-group.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import type { MetaState } from '../domain/cluster/meta-state.js';
import { StartupError } from '../domain/startup-error.js';
import type { ClusterOptions } from './cluster-options.js';
import { resolveWildcard } from './local-descriptor.js';
import { makeTransport, validAddresses } from './peer-links.js';

const POLL_INTERVAL_MS = 50;
const LOG_INTERVAL_MS = 5_000;
/** The incarnation of a node that has no log yet. */
const NO_LOG = 'blank';

/**
 * Before a blank node writes anything, checks with a member that its id is free and reads the cluster's group count. It
 * then stores the phase `joining`. A node that is refused here keeps its directory blank.
 * @throws StartupError `NODE_ID_KNOWN`, `NODE_REMOVED`, `ADDRESS_UNUSABLE`
 */
export const requestJoin = async (
  options: ClusterOptions,
  directory: ClusterDirectory,
  clusterId: string,
): Promise<void> => {
  const { clock, config, dataDir, logger, signal } = options;
  let loggedMs = clock.monotonic();
  let isRefused = false;
  let groups = SHARD_COUNT;
  const transport = makeTransport(options, clusterId, NO_LOG, {
    accepts: () => true,
    handler: () => Promise.reject(new Error('This node is joining and serves no calls yet.')),
    onEvent: (event) => {
      if (
        event.type === 'refused' &&
        event.by === 'peer' &&
        (event.reason === 'incarnation' || event.reason === 'deferred')
      )
        isRefused = true;
    },
  });
  const client = new MetaClient({
    clock,
    meta: await emptyMeta(clock),
    control: noControl,
    log: noLog,
    calls: transport,
  });
  const idKnown = (): StartupError =>
    new StartupError(
      'NODE_ID_KNOWN',
      `Cluster ${clusterId} already has a node ${config.nodeId}, but ${config.dataDir} is blank. ` +
        'Start the node with its own data directory, or as a new node with another --node-id. ' +
        'After a restore, a node of the former cluster still runs: stop it, and move its data away.',
    );
  try {
    await transport.start({ onFrame: () => {}, onUnreachable: () => {} });
    const peer = config.peerAdvertise || resolveWildcard(transport.address, directory.membership!.address);
    directory.announce({ stores: [{ client: directory.descriptor.stores[0]!.client, peer }] });
    for (;;) {
      const members = [...directory.seen.values()].filter(({ descriptor }) => descriptor?.clusterId === clusterId);
      checkOthersReachable(directory.membership!.address, members);
      transport.setPeers(validAddresses(directory));
      if (isRefused) throw idKnown();
      let state: MetaState | undefined;
      // Try each peer, because some may be joining too and have no meta state.
      for (const nodeId of transport.reachable()) state ??= await client.fetch(nodeId).catch(() => undefined);
      if (state?.nodes.has(config.nodeId)) throw idKnown();
      if (state?.removedNodes.has(config.nodeId)) {
        const why =
          `Node ${config.nodeId} was removed from cluster ${clusterId}, and its ID cannot be reused. ` +
          'Choose another --node-id.';
        throw new StartupError('NODE_REMOVED', why);
      }
      if (state?.settings !== undefined) groups = state.settings.groupCount;
      if (state !== undefined) break;
      if (clock.monotonic() - loggedMs >= LOG_INTERVAL_MS) {
        loggedMs = clock.monotonic();
        const peers = Object.fromEntries(validAddresses(directory));
        logger.info({ peers }, 'Waiting to join the cluster: no member responds at its peer address');
      }
      await pause(clock, signal);
    }
  } finally {
    await transport.close();
  }
  await dataDir.saveIdentity({ clusterId, phase: 'joining', ...(groups === SHARD_COUNT ? {} : { groups }) });
};

const noControl = (): undefined => undefined;
const noLog = (): undefined => undefined;
const emptyMeta = (clock: Clock): Promise<MetaGroup> =>
  MetaGroup.open({ load: async () => undefined, save: async () => {} }, clock);

export const pause = async (clock: Clock, signal: AbortSignal): Promise<void> => {
  signal.throwIfAborted();
  await new Promise<void>((resolve) => clock.setTimer(POLL_INTERVAL_MS, resolve));
  signal.throwIfAborted();
};
