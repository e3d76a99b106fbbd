// Creates the node's peer transport.
import type { PeerEvent } from 'nori-raft/tcp-transport';
import { NodeTransport } from '../adapters/peer/peer-transport.js';
import { formatAddress, parseAddress } from '../config/address.js';
import type { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import type { ClusterOptions } from './cluster-options.js';

export const validAddresses = (directory: ClusterDirectory): ReadonlyMap<string, string> =>
  new Map([...directory.peerAddresses()].filter(([, address]) => parseAddress(address) !== undefined));

export interface TransportHooks {
  readonly accepts: (peer: string, shown: string, known: string | undefined) => boolean;
  /** Why a peer is refused for now, if it is. */
  readonly deferral?: (peer: string, shown: string, connected: string | undefined) => string | undefined;
  readonly handler: (from: string, method: number, body: Uint8Array) => Promise<Uint8Array>;
  readonly onEvent: (event: PeerEvent) => void;
}

export const makeTransport = (
  { config, clock, host, random }: ClusterOptions,
  clusterId: string,
  incarnation: string,
  { deferral = () => undefined, ...hooks }: TransportHooks,
): NodeTransport => {
  const { nodeId, peerAddr } = config;
  return new NodeTransport({
    nodeId,
    clusterId,
    incarnation,
    listen: formatAddress(peerAddr),
    connect: (options) => host.peers({ ...options, deferIncarnation: deferral }),
    clock,
    random,
    ...hooks,
  });
};
