// Starts gossip, bootstraps, finds or rejoins the cluster, loads the meta state and records this start.
import { baseFileSystem } from 'nori-io';
import { checkReachable } from '../adapters/membership/own-addresses.js';
import { AtomicFile } from '../adapters/storage/atomic-file.js';
import { type DataDir, SUCCESSORS_FILE } from '../adapters/storage/data-dir.js';
import { WriteFence } from '../core/backup/write-fence.js';
import { ClusterBootstrap } from '../core/cluster/cluster-bootstrap.js';
import { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import { IdentityGuard } from '../core/cluster/identity-guard.js';
import { refuseOlderReleases } from '../core/cluster/level-reconciler.js';
import { relocate } from '../core/cluster/relocation.js';
import { Replacement } from '../core/cluster/replacement.js';
import { MetaGroup } from '../core/meta/meta-group.js';
import { BASE_LEVEL } from '../domain/cluster/features.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import { hostOf, isMainWorker } from '../domain/cluster/hosts.js';
import { nextStart } from '../domain/cluster/incarnation.js';
import { StartupError } from '../domain/startup-error.js';
import { ClusterRuntime } from './cluster.js';
import type { ClusterOptions } from './cluster-context.js';
import { advertisedAddresses, checkDescriptorSize, initialDescriptor, wantedGroups } from './local-descriptor.js';
import { openGossip } from './peer-links.js';
import { requestJoin } from './request-join.js';

/** Determines the node's cluster. For a bootstrap it waits for the others and `norikv init`. @throws StartupError */
export const openCluster = async (options: ClusterOptions): Promise<ClusterRuntime> => {
  const { clock, config, dataDir, logger } = options;
  // A blank directory gets its store only once the node has a cluster.
  const isBlank = dataDir.identity === undefined || dataDir.identity.phase === 'accepted';
  const memberNumber = () => dataDir.identity?.memberNumber;
  let meta: MetaGroup | undefined;
  const guard = new IdentityGuard({ nodeId: config.nodeId, clock, state: () => meta?.state, memberNumber });
  if (!isBlank) meta = await openMeta(options, guard);
  const others = [...(meta?.state.nodes.values() ?? [])].filter(({ id }) => id !== config.nodeId);
  const hasPeers = config.join.length > 0 || others.length > 0 || hasUnknownPeers(dataDir, meta);
  if (hasPeers && options.host.refusePeers) throw options.host.refusePeers(others.map(({ id }) => id));
  if (config.join.length === 0 && others.some(({ id }) => hostOf(id) !== hostOf(config.nodeId))) {
    logger.warn(
      {},
      'This node has peers, but no --join. Set it, or a start on an empty volume creates another cluster',
    );
  }
  const isAlone = !hasPeers && options.host.link === undefined;
  const descriptor = { ...initialDescriptor(options), awaitsQuorum: meta?.state.awaitsQuorum ?? false };
  if (!isAlone) checkDescriptorSize(descriptor, config);
  if (isBlank && config.join.length > 0 && isMainWorker(config.nodeId)) {
    options.init.waitFor('no other node in --join has responded yet');
  }
  const gossip = isAlone ? undefined : await openGossip(options, descriptor, guard, others);
  const { membership, isAtPeerHost = false } = gossip ?? {};
  if (membership !== undefined) guard.listensAt(membership.address);
  const directory = new ClusterDirectory({
    nodeId: config.nodeId,
    descriptor,
    membership,
    featureLevel: options.host.featureLevel,
    holdFeatureLevel: config.holdFeatureLevel,
    keyUse: options.fs.encryption && (options.fs.encryption.keys.current ? 'encrypted' : 'plaintext'),
  });
  if (membership !== undefined) directory.announce(advertisedAddresses(options, membership.address));
  try {
    const { isMoved, ignored, storedAddresses } = await relocate({
      settings: config,
      state: meta?.state,
      membership,
      ignored: dataDir.identity?.ignoredAddresses ?? [],
      logger,
    });
    directory.ignoreStored(ignored);
    const join = config.join.length > 0 ? config.join : storedAddresses;
    const { groups, takesDefaultGroup } = wantedGroups(options);
    const bootstrap = new ClusterBootstrap({
      clock: options.clock,
      logger: options.logger,
      dataDir: config.dataDir,
      identityStore: dataDir,
      directory,
      join,
      storedAddresses,
      isSettledMember: others.length > 0 && !isMoved,
      expect: config.expect,
      initialMembers: config.initialMembers ?? [],
      init: options.init,
      groups: groups === SHARD_COUNT ? undefined : groups,
      takesDefaultGroup,
      isGroupsDefault: config.hasDefaultGroups ?? false,
      newClusterId: options.newClusterId,
      checkReachable: async (named) => {
        if (membership !== undefined) await checkReachable(config, membership, named);
      },
      signal: options.signal,
    });
    const result = await bootstrap.run();
    if ((meta?.state.level ?? 0) < BASE_LEVEL) await refuseOlderReleases(directory, clock, options.signal);
    if (result.isJoining && meta?.position() === undefined) await requestJoin(options, directory, result.clusterId);
    meta ??= await openMeta(options, guard);
    const known = meta.state.nodes.get(config.nodeId)?.incarnation;
    await dataDir.recordStart(nextStart(dataDir.identity!.start, known, options.newStartId), isAtPeerHost);
    if (ignored.join() !== (dataDir.identity!.ignoredAddresses ?? []).join()) await dataDir.ignoreAddresses(ignored);
    const fence = await WriteFence.open(new AtomicFile(options.fs, (await dataDir.store()).fence), logger);
    const file = new AtomicFile(baseFileSystem(options.fs), `${config.dataDir}/${SUCCESSORS_FILE}`);
    const replacement = await Replacement.open({ clusterId: result.clusterId, file, fence, logger });
    return new ClusterRuntime({ options, meta, directory, membership, bootstrap: result, guard, fence, replacement });
  } catch (error) {
    directory.close();
    await membership?.leave();
    throw error;
  }
};

const openMeta = async ({ dataDir, fs, clock }: ClusterOptions, guard: IdentityGuard): Promise<MetaGroup> => {
  const { meta } = await dataDir.store();
  try {
    const group = await MetaGroup.open(new AtomicFile(fs, meta), clock);
    group.useOnlyIf((state) => guard.mayUse(state));
    return group;
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const why = `${meta} cannot be decoded: ${cause.message}. Another version wrote it, or this is a bug.`;
    throw new StartupError('DATA_CORRUPT', why, { cause });
  }
};

/** Whether the node has peers, but was stopped before its meta state listed them. */
const hasUnknownPeers = ({ identity }: DataDir, meta: MetaGroup | undefined): boolean =>
  identity?.phase === 'joining' ||
  (identity?.phase === 'formed' && identity.members?.length !== 1 && meta?.state.settings === undefined);
