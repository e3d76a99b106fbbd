// What a node opens sockets with, and what it learns of its process: those of the system (system-host.ts), or simulated ones in tests. Files, clocks and randomness are
// given to it apart from these.
import type { Meter, MetricRegistry } from 'nori-observe';
import type { PeerTransport } from 'nori-raft';
import type { TcpTransportOptions } from 'nori-raft/tcp-transport';
import type { ProcessLook } from '../adapters/telemetry/insight-counts.js';
import type { Address } from '../config/address.js';
import type { Logger } from '../ports/logger.js';
import type { Membership, MembershipPolicy } from '../ports/membership.js';
import type { ListenerDependencies, Listeners } from './listeners.js';

/** What membership is made of. */
export interface MembershipOptions {
  readonly nodeId: string;
  readonly bind: Address;
  readonly descriptor: Uint8Array;
  readonly meter: Meter;
  readonly logger?: Logger;
  /** Default: the process that started later gives way. */
  readonly policy?: MembershipPolicy;
}

/** Connections to other nodes. */
export interface PeerConnections extends PeerTransport {
  /** Where it listens, with the port that was given to it. Empty before the start. */
  readonly address: string;
  /** Says who the peers are and where (host:port). */
  setPeers(addresses: ReadonlyMap<string, string>): void;
}

/** See the top of this file. */
export interface NodeHost {
  /** Where clients reach the node. */
  ports(deps: ListenerDependencies): Pick<Listeners, 'rpcAddress' | 'httpAddress' | 'listen' | 'drain' | 'close'>;
  /** @throws StartupError when the address cannot be used, or what is to be told does not fit */
  membership(options: MembershipOptions): Promise<Membership>;
  peers(options: TcpTransportOptions): PeerConnections;
  /**
   * Adds metrics of the process and of the disk that holds `dir`.
   * @param look called every two seconds
   * @returns the way to stop
   */
  watchProcess(registry: MetricRegistry, dir: string, look: (process: ProcessLook) => void): () => void;
}
