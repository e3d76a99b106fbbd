// Builds the descriptor that a starting node gossips.

import { namesTooLong } from '../adapters/membership/swim-membership.js';
import { formatAddress, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import { MEMBERS_KEY_MAX, membersKey } from '../domain/cluster/bootstrap.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import {
  DESCRIPTOR_BYTES_MAX,
  encodeDescriptor,
  type NodeDescriptor,
  PEER_REVISION,
  PROTOCOL_VERSION,
} from '../domain/cluster/node-descriptor.js';
import type { ClusterOptions } from './cluster-options.js';

const formedMembers = ({ dataDir: { identity } }: ClusterOptions): string =>
  identity?.phase === 'formed' && identity.members !== undefined ? membersKey(identity.members) : '';

/** A member names its cluster from its first packet on, so that it never merges with another one. */
const clusterFields = ({ dataDir: { identity } }: ClusterOptions): Pick<NodeDescriptor, 'phase' | 'clusterId'> =>
  identity === undefined || identity.phase === 'accepted'
    ? { phase: 'blank', clusterId: '' }
    : { phase: identity.phase ?? 'formed', clusterId: identity.clusterId };

export const initialDescriptor = (options: ClusterOptions): NodeDescriptor => ({
  protocolVersion: PROTOCOL_VERSION,
  shardCount: SHARD_COUNT,
  groups: (options.dataDir.identity ?? { groups: options.config.replicationGroups }).groups ?? SHARD_COUNT,
  ...clusterFields(options),
  members: formedMembers(options),
  version: options.version,
  zone: options.config.zone ?? '',
  revision: PEER_REVISION,
  http: options.config.httpAdvertise || options.httpAddress,
  stores: [{ client: options.config.rpcAdvertise || options.rpcAddress, peer: '' }],
});

/**
 * Checks now that the descriptor will still fit once it names a cluster, when it is too late to refuse the start.
 * @throws StartupError
 */
export const checkDescriptorSize = (descriptor: NodeDescriptor, { peerAddr, peerAdvertise }: NodeConfig): void => {
  const stores = descriptor.stores.map(({ client }) => ({ client, peer: peerAdvertise || formatAddress(peerAddr) }));
  const fullest = encodeDescriptor({
    ...descriptor,
    stores,
    clusterId: '0'.repeat(32),
    members: '0'.repeat(MEMBERS_KEY_MAX),
  });
  if (fullest.length > DESCRIPTOR_BYTES_MAX) throw namesTooLong();
};

/** The addresses to advertise: the configured ones, or else the listen addresses. */
export const advertisedAddresses = (
  { rpcAddress, httpAddress, config }: ClusterOptions,
  gossip: string,
): Pick<NodeDescriptor, 'http' | 'stores'> => {
  const bound = config.peerAddr.port === 0 ? '' : resolveWildcard(formatAddress(config.peerAddr), gossip);
  const client = config.rpcAdvertise || resolveWildcard(rpcAddress, gossip);
  return {
    http: config.httpAdvertise || resolveWildcard(httpAddress, gossip),
    stores: [{ client, peer: config.peerAdvertise || bound }],
  };
};

/** Replaces a wildcard host with the host of the gossip address. */
export const resolveWildcard = (text: string, gossip: string): string => {
  const address = parseAddress(text);
  const host = parseAddress(gossip)?.host;
  if (address === undefined || host === undefined) return text;
  return /^(0\.0\.0\.0|::|0:0:0:0:0:0:0:0)$/.test(address.host) ? formatAddress({ ...address, host }) : text;
};
