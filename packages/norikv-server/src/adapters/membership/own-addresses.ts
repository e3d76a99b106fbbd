// Recognizes a node's addresses, and those that other machines cannot reach. The default addresses are loopback, and
// so is a machine's own name on Debian (127.0.1.1 in /etc/hosts).
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { type Address, formatAddress, isLoopback, isWildcard, parseAddress } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import type { SeenNode } from '../../core/cluster/cluster-directory.js';
import { isMainWorker } from '../../domain/cluster/hosts.js';
import { StartupError } from '../../domain/startup-error.js';
import type { Membership } from '../../ports/membership.js';

/** The IP addresses, with the port, at which a socket with this listen address receives. */
export const listenAddresses = async ({ host, port }: Address): Promise<string[]> => {
  const found = isWildcard(host)
    ? Object.values(networkInterfaces()).flatMap((list) => list ?? [])
    : [await lookup(host).catch(() => ({ address: host }))];
  return found.map(({ address }) => formatAddress({ host: address, port }));
};

/**
 * Maps a seed that resolved to this node's gossip port on this machine to the address that other nodes use, `own`.
 * @param inside the node's listen addresses, if it advertises another one
 */
export const asAdvertised = (address: string, own: string, inside: readonly string[] = []): string => {
  const found = parseAddress(address);
  const isAlias = (listening: string): boolean => {
    const known = parseAddress(listening);
    return known !== undefined && found?.port === known.port && isLoopback(found.host) && !isLoopback(known.host);
  };
  return inside.includes(address) || (inside.length > 0 ? inside : [own]).some(isAlias) ? own : address;
};

/** For a member that reaches other nodes, while they do not reach it. */
export const unreachedWarning = (memberId: string, advertised: string, bind: Address): string =>
  `No other node has reached this one at its gossip address ${advertised}. Firewalls and NAT must pass TCP and UDP ` +
  `from there to ${formatAddress(bind)}. ` +
  (isMainWorker(memberId)
    ? 'If other nodes must use another address, set --gossip-advertise'
    : 'If --worker-ports are published under other numbers, set --worker-ports-advertise');

/**
 * Checks that this node advertises no loopback address if any of its seeds is on another machine.
 * @param named the resolved seeds
 * @throws StartupError `ADDRESS_UNUSABLE`
 */
export const checkReachable = async (
  config: NodeConfig,
  membership: Pick<Membership, 'address' | 'resolve'>,
  named: ReadonlySet<string>,
): Promise<void> => {
  const ownHost = parseAddress(membership.address)?.host;
  const elsewhere = [...named].find((address) => {
    const host = parseAddress(address)?.host;
    return host !== undefined && host !== ownHost && !isLoopback(host);
  });
  if (elsewhere === undefined) return;
  const listening = [
    { flag: '--gossip-addr', address: config.gossipAddr, advertised: config.gossipAdvertise ?? '' },
    { flag: '--peer-addr', address: config.peerAddr, advertised: config.peerAdvertise },
    { flag: '--rpc-addr', address: config.rpcAddr, advertised: config.rpcAdvertise },
  ];
  const wrong: string[] = [];
  if (config.gossipAdvertise && isLoopback(ownHost ?? '')) {
    wrong.push(`--gossip-advertise ${config.gossipAdvertise} (${ownHost})`);
  }
  for (const { flag, address, advertised } of listening) {
    if (advertised !== '') continue;
    const text = formatAddress(address);
    const [found] = await membership.resolve([text]);
    const host = parseAddress(found ?? '')?.host;
    if (host !== undefined && isLoopback(host))
      wrong.push(`${flag} ${text}${host === address.host ? '' : ` (${host})`}`);
  }
  if (wrong.length === 0) return;
  const why = `The node at ${elsewhere} cannot reach this node at a loopback address: ${wrong.join(', ')}`;
  const advice =
    "Use addresses that other machines can reach. /etc/hosts may map this machine's name to a loopback address";
  throw new StartupError('ADDRESS_UNUSABLE', `${why}. ${advice}.`);
};

/**
 * Checks that no member on another machine advertises a loopback address to a joining node. A node that has run alone
 * so far may still have one.
 * @param own the gossip address of the joining node
 * @throws StartupError `ADDRESS_UNUSABLE`
 */
export const checkOthersReachable = (own: string, others: Iterable<SeenNode>): void => {
  for (const { nodeId, address, presence, descriptor } of others) {
    const host = parseAddress(address)?.host ?? '';
    if (presence !== 'alive' || host === parseAddress(own)?.host || isLoopback(host)) continue;
    const wrong = (descriptor?.stores ?? [])
      .flatMap(({ client, peer }) => [
        { flag: '--rpc-addr', advertised: client },
        { flag: '--peer-addr', advertised: peer },
      ])
      .filter(({ advertised }) => isLoopback(parseAddress(advertised)?.host ?? ''))
      .map(({ flag, advertised }) => `${flag} ${advertised}`);
    if (wrong.length === 0) continue;
    throw new StartupError(
      'ADDRESS_UNUSABLE',
      `Node ${nodeId} at ${address} advertises a loopback address, which this node cannot reach: ` +
        `${wrong.join(', ')}. Restart it with addresses that other machines can reach.`,
    );
  }
};
