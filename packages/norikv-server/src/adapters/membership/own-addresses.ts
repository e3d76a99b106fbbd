// Detects loopback addresses that a node would advertise to other machines. The default addresses are loopback, and so
// is a machine's own name on Debian (127.0.1.1 in /etc/hosts).
import { formatAddress, isLoopback, parseAddress } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import type { SeenNode } from '../../core/cluster/cluster-directory.js';
import { StartupError } from '../../domain/startup-error.js';
import type { Membership } from '../../ports/membership.js';

/** Maps a seed that resolved to loopback on this node's gossip port to the address that other nodes use, `own`. */
export const asAdvertised = (address: string, own: string): string => {
  const [found, known] = [parseAddress(address), parseAddress(own)];
  if (found === undefined || known === undefined || found.port !== known.port) return address;
  return isLoopback(found.host) && !isLoopback(known.host) ? own : address;
};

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
    { flag: '--gossip-addr', address: config.gossipAddr, advertised: '' },
    { flag: '--peer-addr', address: config.peerAddr, advertised: config.peerAdvertise },
    { flag: '--rpc-addr', address: config.rpcAddr, advertised: config.rpcAdvertise },
  ];
  const wrong: string[] = [];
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
