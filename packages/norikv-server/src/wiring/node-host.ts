import type { Meter, MetricRegistry } from 'nori-observe';
import type { PeerTransport } from 'nori-raft';
import type { TcpTransportOptions } from 'nori-raft/tcp-transport';
import type { ProcessSample } from '../adapters/telemetry/monitoring-input.js';
import type { Address } from '../config/address.js';
import type { Logger } from '../ports/logger.js';
import type { Membership, MembershipPolicy } from '../ports/membership.js';
import type { ListenerDependencies, Listeners } from './listeners.js';

export interface MembershipOptions {
  readonly nodeId: string;
  readonly bind: Address;
  readonly descriptor: Uint8Array;
  readonly meter: Meter;
  readonly logger?: Logger;
  /** Default: the process that started later exits. */
  readonly policy?: MembershipPolicy;
}

/** Connections to other nodes. */
export interface PeerConnections extends PeerTransport {
  /** The bound listen address. Empty before `start`. */
  readonly address: string;
  /** Sets the peers and their addresses (host:port). */
  setPeers(addresses: ReadonlyMap<string, string>): void;
}

/**
 * A node's sockets and process metrics: real ones in system-host.ts, simulated ones in tests. Files, clocks and
 * randomness are injected separately, through `NodeDependencies`.
 */
export interface NodeHost {
  /** Creates the client-facing listeners. */
  ports(deps: ListenerDependencies): Pick<Listeners, 'rpcAddress' | 'httpAddress' | 'listen' | 'drain' | 'close'>;
  /** Starts gossip. @throws StartupError if the address cannot be used or the descriptor is too large */
  membership(options: MembershipOptions): Promise<Membership>;
  peers(options: TcpTransportOptions): PeerConnections;
  /**
   * Adds metrics of the process and of the disk that holds `dir`.
   * @param onSample called every two seconds
   * @returns a function that stops the sampling
   */
  watchProcess(registry: MetricRegistry, dir: string, onSample: (process: ProcessSample) => void): () => void;
}
