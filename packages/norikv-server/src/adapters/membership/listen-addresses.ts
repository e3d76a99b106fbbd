// Debian and Ubuntu map a machine's own name to 127.0.1.1, so a node that is told to listen on that name would be out
// of reach of all other machines.
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { hostname, networkInterfaces } from 'node:os';
import { type Address, formatAddress, isIpAddress, isLoopback, parseAddress } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import { securityModesOf } from '../../config/security-modes.js';

export interface MachineNetwork {
  readonly hostname: string;
  /** The address that a listener would bind. Undefined if the name does not resolve. */
  resolve(host: string): Promise<string | undefined>;
  /** This machine's address on the route to `peer`, or else its first external one. */
  addressTowards(peer: string | undefined): Promise<string | undefined>;
}

/** Connecting a UDP socket selects the route, and sends nothing. */
const routeTo = (peer: string): Promise<string | undefined> => {
  const socket = createSocket(peer.includes(':') ? 'udp6' : 'udp4');
  return new Promise<string | undefined>((resolve) => {
    socket.once('error', () => resolve(undefined)).once('connect', () => resolve(socket.address().address));
    socket.connect(1, peer);
  }).finally(() => socket.close());
};

const SYSTEM: MachineNetwork = {
  hostname: hostname(),
  resolve: async (host) => (await lookup(host).catch(() => undefined))?.address,
  addressTowards: async (peer) =>
    (peer === undefined ? undefined : await routeTo(peer)) ??
    Object.values(networkInterfaces())
      .flatMap((list) => list ?? [])
      .find(({ internal, family }) => !internal && family === 'IPv4')?.address,
};

const firstLabel = (name: string): string => name.toLowerCase().split('.')[0]!;

/**
 * Replaces listen addresses whose name is a loopback address on this machine only. Peers then reach the node at its
 * address on the route to its seeds. The client ports listen on all addresses, because clients on this machine still
 * resolve the name to loopback, and they are advertised by the name.
 *
 * It returns `config` itself unless the node requires TLS and tokens, and no other seed is on this machine.
 */
export const withReachableAddresses = async (config: NodeConfig, network = SYSTEM): Promise<NodeConfig> => {
  const { rpcAddr, httpAddr, peerAddr, gossipAddr, join } = config;
  const name = gossipAddr.host;
  if (isIpAddress(name) || isLoopback(name) || securityModesOf(config).auth !== 'require') return config;
  if (join.length === 0 || !isLoopback((await network.resolve(name)) ?? '')) return config;
  const others = join.filter((seed) => seed.toLowerCase() !== formatAddress(gossipAddr).toLowerCase());
  const seeds = await Promise.all(others.map((seed) => network.resolve(parseAddress(seed)!.host)));
  const isLocal = others.length === 0 && firstLabel(name) !== firstLabel(network.hostname);
  if (isLocal || seeds.some((seed) => isLoopback(seed ?? ''))) return config;
  const own = await network.addressTowards(seeds.find((seed) => seed !== undefined));
  if (own === undefined) return config;

  const any = own.includes(':') ? '::' : '0.0.0.0';
  const at = (address: Address, host: string): Address => (address.host === name ? { ...address, host } : address);
  const named = (address: Address): string =>
    address.host === name && address.port !== 0 ? formatAddress(address) : '';
  return {
    ...config,
    rpcAddr: at(rpcAddr, any),
    httpAddr: at(httpAddr, any),
    peerAddr: at(peerAddr, own),
    gossipAddr: at(gossipAddr, own),
    rpcAdvertise: config.rpcAdvertise || named(rpcAddr),
    httpAdvertise: config.httpAdvertise || named(httpAddr),
  };
};
