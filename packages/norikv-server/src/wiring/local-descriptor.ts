// Builds the descriptor that a starting node gossips.

import { X509Certificate } from 'node:crypto';
import { coversHost } from '../adapters/net/covers-host.js';
import { type Address, formatAddress, isIpAddress, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import { MEMBERS_KEY_MAX, membersKey } from '../domain/cluster/bootstrap.js';
import { manyGroupsFor } from '../domain/cluster/default-groups.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import {
  DESCRIPTOR_BYTES_MAX,
  encodeDescriptor,
  type NodeDescriptor,
  PEER_REVISION,
  PROTOCOL_VERSION,
} from '../domain/cluster/node-descriptor.js';
import { limitsOf } from '../domain/memory-limits.js';
import { namesTooLong } from '../domain/startup-error.js';
import type { ClusterOptions } from './cluster-context.js';

const formedMembers = ({ dataDir: { identity } }: ClusterOptions): string =>
  identity?.phase === 'formed' && identity.members !== undefined ? membersKey(identity.members) : '';

/** A member names its cluster from its first packet on, so that it never merges with another one. */
const clusterFields = ({ dataDir: { identity } }: ClusterOptions): Pick<NodeDescriptor, 'phase' | 'clusterId'> =>
  identity === undefined || identity.phase === 'accepted'
    ? { phase: 'blank', clusterId: '' }
    : { phase: identity.phase ?? 'formed', clusterId: identity.clusterId };

/**
 * The name that a port listens on, if clients can verify the node by that name and not by the bound IP address. Wherever
 * the IP address works, it stays: clients may be unable to resolve the name, or match workers by their IP address.
 */
export const certifiedAddress = (given: Address, bound: string, certificate: string | undefined): string => {
  if (certificate === undefined || isIpAddress(given.host)) return bound;
  const leaf = new X509Certificate(certificate);
  const { host, port } = parseAddress(bound)!;
  return coversHost(leaf, given.host) && !coversHost(leaf, host) ? formatAddress({ host: given.host, port }) : bound;
};

const clientAddress = ({ config, rpcAddress, credentials }: ClusterOptions): string =>
  certifiedAddress(config.rpcAddr, rpcAddress, credentials?.current.tls.cert);

const httpAddress = ({ config, httpAddress: bound, credentials }: ClusterOptions): string =>
  certifiedAddress(config.httpAddr, bound, credentials?.current.tls.cert);

/** What a node without an identity proposes for a new cluster. */
export const wantedGroups = ({ config }: ClusterOptions): { groups: number; takesDefaultGroup: boolean } => {
  const { replicationGroups = SHARD_COUNT, hasDefaultGroups } = config;
  if (!hasDefaultGroups || replicationGroups > 1) return { groups: replicationGroups, takesDefaultGroup: false };
  return { groups: manyGroupsFor(1), takesDefaultGroup: true };
};

const groupFields = (options: ClusterOptions): Pick<NodeDescriptor, 'groups' | 'takesDefaultGroup'> => {
  const { identity } = options.dataDir;
  if (identity === undefined) return wantedGroups(options);
  const takesDefaultGroup = identity.phase === 'accepted' && identity.hasDefaultGroup === true;
  return { groups: identity.groups ?? SHARD_COUNT, takesDefaultGroup };
};

export const initialDescriptor = (options: ClusterOptions): NodeDescriptor => ({
  protocolVersion: PROTOCOL_VERSION,
  shardCount: SHARD_COUNT,
  ...groupFields(options),
  ...clusterFields(options),
  members: formedMembers(options),
  version: options.version,
  zone: options.config.zone ?? '',
  revision: PEER_REVISION,
  ...(Number.isFinite(limitsOf(options).dedupBytes) && { dedupBytes: limitsOf(options).dedupBytes }),
  http: options.config.httpAdvertise || httpAddress(options),
  stores: [{ client: options.config.rpcAdvertise || clientAddress(options), peer: '' }],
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
    isInitRequested: descriptor.phase === 'blank',
  });
  if (fullest.length > DESCRIPTOR_BYTES_MAX) throw namesTooLong();
};

/** The addresses to advertise: the configured ones, or else the listen addresses. */
export const advertisedAddresses = (
  options: ClusterOptions,
  gossip: string,
): Pick<NodeDescriptor, 'http' | 'stores'> => {
  const { config } = options;
  const bound = config.peerAddr.port === 0 ? '' : resolveWildcard(formatAddress(config.peerAddr), gossip);
  const client = config.rpcAdvertise || resolveWildcard(clientAddress(options), gossip);
  return {
    http: config.httpAdvertise || resolveWildcard(httpAddress(options), gossip),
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
