// Options of the TCP transport, their defaults and their validation.

import { checkOptions } from '../check-options.js';
import { RaftError } from '../errors.js';
import type { DriverClock, NodeId } from '../multi/ports.js';
import { checkExposure, checkSecurity } from './exposure.js';
import { checkHandshakeString } from './handshake-codec.js';
import { type Net, systemNet } from './net.js';
import { parsePeerAddress } from './peer-address.js';
import type { PeerEvent } from './peer-events.js';

const NAMES = (
  'nodeId clusterId incarnation listen clock random tls insecure acceptIncarnation deferIncarnation ' +
  'acceptsUnknownPeers onEvent frameBytesMax controlQueueBytesMax bulkQueueBytesMax connectTimeoutMs ' +
  'retryDelayMinMs retryDelayMaxMs lifeIntervalMs handshakesMax closeTimeoutMs net'
).split(' ');

/** Certificates for mutual TLS 1.3. */
export interface PeerCertificates {
  /** The trusted CA certificates, as PEM. */
  readonly ca: string | Uint8Array;
  /** This node's certificate, as PEM. It is used both as server and as client. */
  readonly cert: string | Uint8Array;
  /** The certificate's private key, as PEM. */
  readonly key: string | Uint8Array;
}

/** Certificates, and how they are used. */
export interface PeerTlsOptions extends PeerCertificates {
  /**
   * How a peer's certificate must name its node ID. Default true.
   *
   * - `true`: as a host name. Case is ignored, wildcards match, and the common name counts if there is no DNS name.
   * - `'exact'`: as a DNS subject alternative name, character for character, even if the ID looks like an IP address.
   * - `false`: any certificate from the trusted CAs is valid for any node.
   */
  readonly checkNodeName?: boolean | 'exact';
  /** The name that a peer's certificate must have, for nodes that share a certificate. Default: its node ID. */
  readonly nameOf?: (nodeId: string) => string;
  /**
   * `allow` accepts TLS and plaintext, and dials plaintext. `prefer` accepts both, and dials TLS. `require`, the
   * default, uses only TLS. A running cluster adopts TLS by giving all nodes each mode in turn. Only `require`
   * authenticates peers.
   */
  readonly mode?: 'allow' | 'prefer' | 'require';
}

export type ResolvedTlsOptions = Required<PeerTlsOptions>;

/** Options of `TcpTransport`. */
export interface TcpTransportOptions {
  readonly nodeId: NodeId;
  /** Connections between different clusters are refused. */
  readonly clusterId: string;
  /**
   * Identifies this node's log, and stays the same across restarts. A node that returns with another incarnation has
   * lost its log, and with it its votes and acknowledged entries.
   */
  readonly incarnation: string;
  /** The address to listen on: `host:port`, with IPv6 in brackets. Port 0 picks a free port. */
  readonly listen: string;
  readonly clock: DriverClock;
  /** A source of randomness in [0, 1). */
  readonly random: () => number;
  readonly tls?: PeerTlsOptions;
  /** Allows addresses beyond loopback without `tls`, or with a `tls.mode` that accepts plaintext. Default false. */
  readonly insecure?: boolean | undefined;
  /**
   * Whether to accept `peer` with `incarnation`. `known` is the incarnation that this transport last saw for it, if
   * any. By default, a `MultiRaft` with a `WalStorage` checks its peers' logs and first members against a durable
   * record; this option turns both checks off. Otherwise the default accepts if there is none or they are equal.
   */
  readonly acceptIncarnation?: (peer: NodeId, incarnation: string, known: string | undefined) => boolean;
  /**
   * Called before `acceptIncarnation`. Returns a reason to refuse `peer` for now, with the verdict `deferred`, or
   * undefined. `connected` is the incarnation at the other end of this node's open control connection to that id.
   */
  readonly deferIncarnation?: (peer: NodeId, incarnation: string, connected: string | undefined) => string | undefined;
  /**
   * Also accepts connections from nodes that `setPeers` does not list, for applications that learn their peers from
   * them. Sending to a node still needs its address. Default false.
   */
  readonly acceptsUnknownPeers?: boolean;
  /** Receives connection events, refusals and dropped frames. Must not throw. */
  readonly onEvent?: (event: PeerEvent) => void;
  /** Maximum frame size, which must be the same on all nodes. Default 8 MiB, which MultiRaft requires. */
  readonly frameBytesMax?: number;
  /** Queue limit of a peer's control connection. Default 16 MiB; at least `frameBytesMax`. */
  readonly controlQueueBytesMax?: number;
  /** Queue limit of a peer's bulk connection. Default 64 MiB; at least `frameBytesMax`. */
  readonly bulkQueueBytesMax?: number;
  /** Timeout for connecting and completing the handshake. Default 5,000. */
  readonly connectTimeoutMs?: number;
  /** Initial reconnect delay. It doubles with each failure, with jitter of up to half. Default 100. */
  readonly retryDelayMinMs?: number;
  /** Maximum reconnect delay. Default 2,000. */
  readonly retryDelayMaxMs?: number;
  /** Keepalive interval. A connection is closed after four silent intervals. Default 2,000. */
  readonly lifeIntervalMs?: number;
  /** Limit of accepted connections that have not completed the handshake. Further ones are closed. Default 256. */
  readonly handshakesMax?: number;
  /** How long `close` flushes queued frames. Default 500. */
  readonly closeTimeoutMs?: number;
  /** Replaces `node:net` when `tls` is not set. For simulations. */
  readonly net?: Net;
}

const MIB = 1024 * 1024;

export interface ResolvedTcpOptions extends Required<Omit<TcpTransportOptions, 'tls' | 'onEvent'>> {
  readonly tls: ResolvedTlsOptions | undefined;
  readonly onEvent: ((event: PeerEvent) => void) | undefined;
}

/** @throws RaftError RAFT_INVALID_OPTION */
export function resolveTcpOptions(options: TcpTransportOptions): ResolvedTcpOptions {
  checkOptions('TcpTransport', options, NAMES);
  const { tls, acceptIncarnation } = options;
  checkSecurity(options);
  const frameBytesMax = options.frameBytesMax ?? 8 * MIB;
  const resolved: ResolvedTcpOptions = {
    ...options,
    tls: tls === undefined ? undefined : resolveTls(tls),
    insecure: options.insecure ?? false,
    onEvent: options.onEvent,
    acceptIncarnation:
      acceptIncarnation ?? ((_peer, incarnation, known) => known === undefined || known === incarnation),
    deferIncarnation: options.deferIncarnation ?? (() => undefined),
    acceptsUnknownPeers: options.acceptsUnknownPeers ?? false,
    frameBytesMax,
    controlQueueBytesMax: options.controlQueueBytesMax ?? 16 * MIB,
    bulkQueueBytesMax: options.bulkQueueBytesMax ?? 64 * MIB,
    connectTimeoutMs: options.connectTimeoutMs ?? 5_000,
    retryDelayMinMs: options.retryDelayMinMs ?? 100,
    retryDelayMaxMs: options.retryDelayMaxMs ?? 2_000,
    lifeIntervalMs: options.lifeIntervalMs ?? 2_000,
    handshakesMax: options.handshakesMax ?? 256,
    closeTimeoutMs: options.closeTimeoutMs ?? 500,
    net: (tls === undefined ? options.net : undefined) ?? systemNet,
  };
  if (options.nodeId === '') throw new RaftError('RAFT_INVALID_OPTION', 'nodeId must not be empty.');
  checkHandshakeString('nodeId', options.nodeId);
  checkHandshakeString('clusterId', options.clusterId);
  checkHandshakeString('incarnation', options.incarnation);
  parsePeerAddress(options.listen);
  checkExposure(resolved, options.listen);
  checkRange('frameBytesMax', frameBytesMax, 1, 0xffff_ffff);
  checkRange('controlQueueBytesMax', resolved.controlQueueBytesMax, frameBytesMax, Number.MAX_SAFE_INTEGER);
  checkRange('bulkQueueBytesMax', resolved.bulkQueueBytesMax, frameBytesMax, Number.MAX_SAFE_INTEGER);
  checkRange('handshakesMax', resolved.handshakesMax, 1, Number.MAX_SAFE_INTEGER);
  checkRange('retryDelayMaxMs', resolved.retryDelayMaxMs, resolved.retryDelayMinMs, DELAY_MAX_MS);
  for (const name of ['connectTimeoutMs', 'retryDelayMinMs', 'lifeIntervalMs', 'closeTimeoutMs'] as const) {
    checkRange(name, resolved[name], 1, DELAY_MAX_MS);
  }
  return resolved;
}

function resolveTls(tls: PeerTlsOptions): ResolvedTlsOptions {
  const { mode = 'require' } = tls;
  if (mode !== 'allow' && mode !== 'prefer' && mode !== 'require') {
    throw new RaftError('RAFT_INVALID_OPTION', `tls.mode must be allow, prefer or require; it is ${mode}.`);
  }
  return { ...tls, mode, checkNodeName: tls.checkNodeName ?? true, nameOf: tls.nameOf ?? ((nodeId) => nodeId) };
}

/** The longest delay that timers support. */
const DELAY_MAX_MS = 2 ** 31 - 1;

function checkRange(name: string, value: number, min: number, max: number): void {
  if (!(value >= min && value <= max)) {
    throw new RaftError('RAFT_INVALID_OPTION', `${name} must be from ${min} to ${max}; it is ${value}.`);
  }
}
