import type { Clock } from 'nori-io';
import { checkOthersReachable } from '../adapters/membership/own-addresses.js';
import type { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import { type JoinPermit, JoinRequest } from '../core/cluster/join-request.js';
import { LeaderLocator } from '../core/leaders/leader-locator.js';
import { MetaClient } from '../core/meta/meta-client.js';
import { MetaGroup } from '../core/meta/meta-group.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import { applicantIncarnation } from '../domain/cluster/incarnation.js';
import type { ClusterOptions } from './cluster-context.js';
import { resolveWildcard } from './local-descriptor.js';
import { makeTransport, validAddresses } from './peer-links.js';

const POLL_INTERVAL_MS = 50;
const GOSSIP_JOIN_INTERVAL_MS = 1_000;

/**
 * Runs a {@link JoinRequest} over a temporary transport, and then stores the phase `joining`. A blank node that waits
 * or is refused here keeps its directory blank.
 * @throws StartupError `NODE_ID_IN_USE`, `PROTOCOL_MISMATCH`, `ADDRESS_UNUSABLE`
 */
export const requestJoin = async (
  options: ClusterOptions,
  directory: ClusterDirectory,
  clusterId: string,
): Promise<void> => {
  const { clock, config, dataDir, logger, signal } = options;
  const membership = directory.membership!;
  const incarnation = applicantIncarnation(options.newStartId());
  let conflict: unknown;
  const onConflict = (error: unknown): void => {
    conflict = error;
  };
  void membership.failed.then(onConflict);
  const transport = makeTransport(options, clusterId, incarnation, {
    accepts: () => true,
    handler: () => Promise.reject(new Error('This node is joining and serves no calls yet.')),
    onEvent: () => {},
  });
  const leaders = new LeaderLocator({
    nodeId: config.nodeId,
    clock,
    log: none,
    calls: () => transport,
    membersOf: () => [],
  });
  const request = new JoinRequest({
    clock,
    logger,
    clusterId,
    directory,
    client: new MetaClient({
      clock,
      meta: await emptyMeta(clock),
      leaders,
      control: none,
      log: none,
      calls: transport,
    }),
    reachable: () => transport.reachable(),
    incarnation,
    stored: dataDir.identity,
  });
  let permit: JoinPermit | undefined;
  try {
    await transport.start({ onFrame: () => {}, onUnreachable: () => {} });
    const peer = config.peerAdvertise || resolveWildcard(transport.address, membership.address);
    directory.announce({ stores: [{ client: directory.descriptor.stores[0]!.client, peer }] });
    for (let joinedMs = clock.monotonic(); permit === undefined; await pause(clock, signal)) {
      const members = [...directory.seen.values()].filter(({ descriptor }) => descriptor?.clusterId === clusterId);
      checkOthersReachable(membership.address, members);
      transport.setPeers(validAddresses(directory, config));
      if (conflict !== undefined) throw conflict;
      // A seed refuses the join if the member with this id has returned meanwhile.
      if (clock.monotonic() - joinedMs >= GOSSIP_JOIN_INTERVAL_MS) {
        joinedMs = clock.monotonic();
        void membership.join(config.join).catch(onConflict);
      }
      permit = await request.poll();
    }
  } finally {
    await transport.close();
  }
  const { groupCount: groups, memberNumber } = permit;
  await dataDir.saveIdentity({
    clusterId,
    phase: 'joining',
    ...(groups === SHARD_COUNT ? {} : { groups }),
    ...(memberNumber === undefined ? {} : { memberNumber }),
  });
  directory.announce({ phase: 'joining' });
  if (memberNumber !== undefined) {
    logger.info({ memberNumber }, `Admitted in place of the previous ${config.nodeId}. Copying data from other nodes`);
  }
};

const none = (): undefined => undefined;
const emptyMeta = (clock: Clock): Promise<MetaGroup> =>
  MetaGroup.open({ load: async () => undefined, save: async () => {} }, clock);

const pause = async (clock: Clock, signal: AbortSignal): Promise<void> => {
  signal.throwIfAborted();
  await new Promise<void>((resolve) => clock.setTimer(POLL_INTERVAL_MS, resolve));
  signal.throwIfAborted();
};
