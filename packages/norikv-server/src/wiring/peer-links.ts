// Creates the node's peer transport and its gossip, and applies the `tls` setting to both.

import type { PeerEvent } from 'nori-raft/tcp-transport';
import { type StartedGossip, startGossip } from '../adapters/membership/gossip-address.js';
import { logKeyMismatches } from '../adapters/membership/key-mismatch-log.js';
import type { MembershipOptions } from '../adapters/membership/swim-membership.js';
import type { PeerSecurity } from '../adapters/peer/peer-security.js';
import { NodeTransport } from '../adapters/peer/peer-transport.js';
import { logTlsProblems, measureTls } from '../adapters/peer/tls-monitor.js';
import { formatAddress, isWildcard, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import { securityModesOf } from '../config/security-modes.js';
import type { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import { hostOf } from '../domain/cluster/hosts.js';
import { encodeDescriptor, type NodeDescriptor } from '../domain/cluster/node-descriptor.js';
import { limitsOf } from '../domain/memory-limits.js';
import type { MembershipPolicy } from '../ports/membership.js';
import type { PeerHandler } from '../ports/peer-calls.js';
import type { ClusterOptions } from './cluster-context.js';

/** The address to dial for each peer. The workers of one node bypass the NAT in front of it. */
export const validAddresses = (directory: ClusterDirectory, config: NodeConfig): ReadonlyMap<string, string> => {
  const { nodeId, peerAddr, localPorts } = config;
  const host = isWildcard(peerAddr.host) ? '127.0.0.1' : peerAddr.host;
  const addresses = new Map<string, string>();
  for (const [id, text] of directory.peerAddresses()) {
    const address = parseAddress(text);
    if (address === undefined) continue;
    const isBehindSameNat = hostOf(id) === hostOf(nodeId) && address.host !== peerAddr.host;
    const port = isBehindSameNat ? localPorts?.peer.get(address.port) : undefined;
    addresses.set(id, port === undefined ? text : formatAddress({ host, port }));
  }
  return addresses;
};

const securityOf = ({ config, credentials }: ClusterOptions): PeerSecurity | undefined => {
  const { tls: mode } = securityModesOf(config);
  if (mode === 'off') return undefined;
  if (credentials === undefined) throw new Error(`The node has no credentials for tls=${mode}.`);
  return { mode, credentials };
};

export const gossipSecurity = (options: ClusterOptions): Pick<MembershipOptions, 'security' | 'onKeyMismatch'> => {
  const security = securityOf(options);
  return {
    security,
    onKeyMismatch: logKeyMismatches(options.clock, options.logger, { hasKeys: security !== undefined }),
  };
};

/** @param others the other members in the stored meta state @throws StartupError */
export const openGossip = (
  options: ClusterOptions,
  descriptor: NodeDescriptor,
  policy: MembershipPolicy,
  others: readonly { readonly id: string }[],
): Promise<StartedGossip> => {
  const { clock, config, dataDir, host, logger, meter, signal } = options;
  const { nodeId, zone, gossipAddr: bind, localPorts } = config;
  const isSole = others.every(({ id }) => hostOf(id) === hostOf(nodeId));
  const common = { nodeId, zone, bind, meter, logger, policy, ...gossipSecurity(options) };
  return startGossip({
    clock,
    config,
    logger,
    signal,
    standing: descriptor.phase !== 'formed' ? 'new' : isSole ? 'sole' : 'member',
    wasAtPeerHost: dataDir.identity?.gossipsAtPeerHost === true,
    start: (advertise) =>
      host.membership({
        ...common,
        advertise,
        localPorts: localPorts?.gossip,
        descriptor: encodeDescriptor(descriptor),
      }),
  });
};

export interface TransportHooks {
  readonly accepts: (peer: string, shown: string, known: string | undefined) => boolean;
  /** Why a peer is refused for now, if it is. */
  readonly deferral?: (peer: string, shown: string, connected: string | undefined) => string | undefined;
  readonly excludes?: (peer: string) => boolean;
  readonly isSplit?: () => boolean;
  readonly handler: PeerHandler;
  /** Gets all events. Those with a `tlsProblem` have been logged. */
  readonly onEvent: (event: PeerEvent) => void;
}

export const makeTransport = (
  options: ClusterOptions,
  clusterId: string,
  incarnation: string,
  { deferral = () => undefined, onEvent, ...hooks }: TransportHooks,
): NodeTransport => {
  const { config, clock, host, random, logger, meter } = options;
  const { nodeId, peerAddr } = config;
  const security = securityOf(options);
  const listeners = [logTlsProblems(clock, logger), ...(security === undefined ? [] : [measureTls(meter)]), onEvent];
  return new NodeTransport({
    nodeId,
    clusterId,
    incarnation,
    listen: formatAddress(peerAddr),
    connect: (tcp) => host.peers({ ...tcp, deferIncarnation: deferral }),
    clock,
    random,
    security,
    heldBytesMax: limitsOf(options).peerOutboxBytes,
    onEvent: (event) => {
      for (const listener of listeners) listener(event);
    },
    ...hooks,
  });
};
