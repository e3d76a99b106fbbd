// Chooses the address that a node advertises in gossip.
//
// Without `gossip-advertise` there are two candidates: the *local* address, where the node listens, and the *outside*
// address at the host of `peer-advertise`. The settings cannot tell which one works. That host may be a NAT, but also a
// proxy that forwards only the peer port, or a name that still resolves to the node's previous address. So:
//
// 1. A node that has used the outside address as a member keeps it.
// 2. A node whose `join` leads to its local address uses that.
// 3. A node that must start without a response from others uses the outside address only if `join` spells it out.
// 4. A new node advertises each candidate in turn, until another node's probe arrives at one.
import type { Clock } from 'nori-io';
import { formatAddress, isIpAddress, isLoopback, isWildcard, parseAddress } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import { INIT_ADVICE, NO_CLUSTER } from '../../core/cluster/init-requests.js';
import type { Logger } from '../../ports/logger.js';
import type { Membership } from '../../ports/membership.js';
import { checkReachable } from './own-addresses.js';

const POLL_INTERVAL_MS = 100;
const JOIN_INTERVAL_MS = 1_000;
const LOG_INTERVAL_MS = 5_000;
/** How long each candidate waits for a probe. Gossip reports an address that is not reached during the later turns. */
const TURN_MS = { first: 4_000, later: 15_000 };

export interface GossipAddressDependencies {
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** `new`: belongs to no cluster yet. `sole`: is the only node of its cluster. */
  readonly standing: 'new' | 'sole' | 'member';
  /** {@link StartedGossip.isAtPeerHost} of the previous start. */
  readonly wasAtPeerHost: boolean;
  /** Starts gossip. Without `advertise`, it advertises the local address. */
  readonly start: (advertise?: string) => Promise<Membership>;
}

export interface StartedGossip {
  readonly membership: Membership;
  /** The address was derived from `peer-advertise`. */
  readonly isAtPeerHost: boolean;
}

/** The host of `peer-advertise`. The port is shifted like the peer port, so that nodes behind one NAT differ in it. */
const outsideAddress = ({ peerAdvertise, peerAddr, gossipAddr }: NodeConfig): string | undefined => {
  const peer = parseAddress(peerAdvertise);
  if (peer === undefined || isWildcard(peer.host) || peerAddr.port === 0 || gossipAddr.port === 0) return undefined;
  const port = gossipAddr.port + peer.port - peerAddr.port;
  return port >= 1 && port <= 65_535 ? formatAddress({ host: peer.host, port }) : undefined;
};

const hostAt = (address: string): string => parseAddress(address)!.host;

/** Starts gossip at an address that other nodes can reach. @throws StartupError, or the signal's reason */
export const startGossip = async (deps: GossipAddressDependencies): Promise<StartedGossip> => {
  const { config, standing, start } = deps;
  const { gossipAdvertise, join } = config;
  if (gossipAdvertise) return { membership: await start(gossipAdvertise), isAtPeerHost: false };
  const outside = outsideAddress(config);
  if (outside !== undefined && deps.wasAtPeerHost) return { membership: await start(outside), isAtPeerHost: true };
  let current: StartedGossip = { membership: await start(), isAtPeerHost: false };
  if (outside === undefined || join.length === 0) return current;
  const isSpeltOut = join.includes(outside) && (standing !== 'member' || isIpAddress(hostAt(outside)));
  if (standing !== 'new' && !isSpeltOut) return current;

  const local = current.membership.address;
  const [named, found] = await Promise.all([current.membership.resolve(join), current.membership.resolve([outside])]);
  const isThisMachine = (host: string): boolean =>
    host === hostAt(local) || (isLoopback(host) && !isLoopback(hostAt(local)));
  if (named.has(local) || found.size === 0 || [...found].map(hostAt).some(isThisMachine)) return current;
  const takeOther = async (): Promise<StartedGossip> => {
    await current.membership.leave();
    const isAtPeerHost = !current.isAtPeerHost;
    return { membership: await start(isAtPeerHost ? outside : undefined), isAtPeerHost };
  };
  if (isSpeltOut && (standing !== 'new' || join.length === 1)) return takeOther();

  if ([...found].some((address) => named.has(address))) current = await takeOther();
  try {
    for (let turn = 0; !(await isUsable(current, turn < 2 ? TURN_MS.first : TURN_MS.later, deps)); turn++) {
      current = await takeOther();
    }
    return current;
  } catch (error) {
    await current.membership.leave();
    throw error;
  }
};

/** Joins the seeds, and waits for a probe until `turnMs` after their first response. */
const isUsable = async (
  { membership, isAtPeerHost }: StartedGossip,
  turnMs: number,
  { config, clock, logger, signal }: GossipAddressDependencies,
): Promise<boolean> => {
  const { join } = config;
  let joinedMs = Number.NEGATIVE_INFINITY;
  let loggedMs = clock.monotonic();
  let endMs = Number.POSITIVE_INFINITY;
  let failure: unknown;
  const fail = (error: unknown): void => {
    failure = error;
  };
  void membership.failed.then(fail);
  for (let nowMs = loggedMs; !membership.isReached; nowMs = clock.monotonic()) {
    signal.throwIfAborted();
    if (failure !== undefined) throw failure;
    if (nowMs >= endMs) return false;
    if (nowMs - joinedMs >= JOIN_INTERVAL_MS) {
      joinedMs = nowMs;
      const named = await membership.resolve(join);
      await checkReachable(config, membership, named);
      // DNS may add the record of this node late.
      if (!isAtPeerHost && named.has(membership.address)) return true;
      void membership.join(join).catch(fail);
    }
    if (membership.peers().length > 0) endMs = Math.min(endMs, nowMs + turnMs);
    else if (nowMs - loggedMs >= LOG_INTERVAL_MS) {
      loggedMs = nowMs;
      logger.info(
        { join, gossip: membership.address },
        `${NO_CLUSTER}: no other node in --join responds at its gossip port. ` +
          `If --join lists only this node, set --gossip-advertise to that address. ${INIT_ADVICE}`,
      );
    }
    await new Promise<void>((resolve) => clock.setTimer(POLL_INTERVAL_MS, resolve));
  }
  return true;
};
