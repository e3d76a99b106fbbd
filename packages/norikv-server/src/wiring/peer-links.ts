// Creates the node's peer transport, and applies the `tls` setting to it and to gossip.
import type { PeerEvent } from 'nori-raft/tcp-transport';
import { logKeyMismatches } from '../adapters/membership/key-mismatch-log.js';
import type { MembershipOptions } from '../adapters/membership/swim-membership.js';
import type { PeerSecurity } from '../adapters/peer/peer-security.js';
import { NodeTransport } from '../adapters/peer/peer-transport.js';
import { logTlsProblems, measureTls } from '../adapters/peer/tls-monitor.js';
import { formatAddress, parseAddress } from '../config/address.js';
import { securityModesOf } from '../config/security-modes.js';
import type { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import type { PeerHandler } from '../ports/peer-calls.js';
import type { ClusterOptions } from './cluster-options.js';

export const validAddresses = (directory: ClusterDirectory): ReadonlyMap<string, string> =>
  new Map([...directory.peerAddresses()].filter(([, address]) => parseAddress(address) !== undefined));

const securityOf = ({ config, credentials }: ClusterOptions): PeerSecurity | undefined => {
  const { tls: mode } = securityModesOf(config);
  if (mode === 'off') return undefined;
  if (credentials === undefined) throw new Error(`The node has no credentials for tls=${mode}.`);
  return { mode, credentials };
};

export const gossipSecurity = (options: ClusterOptions): Pick<MembershipOptions, 'security' | 'onKeyMismatch'> => {
  const security = securityOf(options);
  return { security, onKeyMismatch: logKeyMismatches(options.clock, options.logger, security !== undefined) };
};

export interface TransportHooks {
  readonly accepts: (peer: string, shown: string, known: string | undefined) => boolean;
  /** Why a peer is refused for now, if it is. */
  readonly deferral?: (peer: string, shown: string, connected: string | undefined) => string | undefined;
  readonly excludes?: (peer: string) => boolean;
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
    onEvent: (event) => {
      for (const listener of listeners) listener(event);
    },
    ...hooks,
  });
};
