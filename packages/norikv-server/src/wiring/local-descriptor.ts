// What a node tells others of itself when it comes: who it is, and where it can be reached.

import { namesTooLong } from '../adapters/membership/swim-membership.js';
import { formatAddress, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import { MEMBERS_KEY_MAX, membersKey } from '../domain/cluster/bootstrap.js';
import { CARD_BYTES_MAX, encodeCard, type NodeCard, PROTOCOL_VERSION } from '../domain/cluster/node-descriptor.js';
import { SHARD_COUNT } from '../domain/cluster/placement.js';
import type { ClusterPartsOptions } from './cluster-options.js';

const formedMembers = ({ dataDir: { identity } }: ClusterPartsOptions): string =>
  identity?.phase === 'formed' && identity.members !== undefined ? membersKey(identity.members) : '';

/** A member names its cluster from its first packet on, so that it never merges with another one. */
const clusterOnCard = ({ dataDir: { identity } }: ClusterPartsOptions): Pick<NodeCard, 'phase' | 'clusterId'> =>
  identity === undefined || identity.phase === 'accepted'
    ? { phase: 'blank', clusterId: '' }
    : { phase: identity.phase ?? 'formed', clusterId: identity.clusterId };

export const firstCard = (options: ClusterPartsOptions): NodeCard => ({
  protocolVersion: PROTOCOL_VERSION,
  shardCount: SHARD_COUNT,
  groups: (options.dataDir.identity ?? { groups: options.config.replicationGroups }).groups ?? SHARD_COUNT,
  ...clusterOnCard(options),
  members: formedMembers(options),
  version: options.version,
  http: options.config.httpAdvertise || options.httpAddress,
  stores: [{ client: options.config.rpcAdvertise || options.rpcAddress, peer: '' }],
});

/** What is told once the node belongs to a cluster must fit as well: by then it has made promises. @throws StartupError */
export const checkRoom = (card: NodeCard, { peerAddr, peerAdvertise }: NodeConfig): void => {
  const stores = card.stores.map(({ client }) => ({ client, peer: peerAdvertise || formatAddress(peerAddr) }));
  const fullest = encodeCard({ ...card, stores, clusterId: '0'.repeat(32), members: '0'.repeat(MEMBERS_KEY_MAX) });
  if (fullest.length > CARD_BYTES_MAX) throw namesTooLong();
};

/**
 * This node's addresses as others can use them: those that were given for them, else those listened on, where those that stand for
 * all addresses become the one that gossip has.
 */
export const addresses = (
  { rpcAddress, httpAddress, config }: ClusterPartsOptions,
  gossip: string,
): Pick<NodeCard, 'http' | 'stores'> => {
  const bound = config.peerAddr.port === 0 ? '' : reachable(formatAddress(config.peerAddr), gossip);
  const client = config.rpcAdvertise || reachable(rpcAddress, gossip);
  return {
    http: config.httpAdvertise || reachable(httpAddress, gossip),
    stores: [{ client, peer: config.peerAdvertise || bound }],
  };
};

export const reachable = (text: string, gossip: string): string => {
  const address = parseAddress(text);
  const host = parseAddress(gossip)?.host;
  if (address === undefined || host === undefined) return text;
  return /^(0\.0\.0\.0|::|0:0:0:0:0:0:0:0)$/.test(address.host) ? formatAddress({ ...address, host }) : text;
};
