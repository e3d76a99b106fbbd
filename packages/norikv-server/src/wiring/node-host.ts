import type { LsmOptions } from 'nori-lsm';
import type { MetricRegistry } from 'nori-observe';
import type { TcpTransportOptions } from 'nori-raft/tcp-transport';
import type { MembershipOptions } from '../adapters/membership/swim-membership.js';
import type { PortName } from '../adapters/net/tls-reporter.js';
import type { PeerConnections } from '../adapters/peer/peer-transport.js';
import type { WorkerLink } from '../adapters/process/worker-link.js';
import type { RestartWatcher } from '../adapters/restart/restart-watcher.js';
import type { ProcessSample } from '../adapters/telemetry/monitoring-input.js';
import type { Telemetry, TelemetryDependencies, TelemetryOptions } from '../adapters/telemetry/telemetry.js';
import type { ProcessMemory } from '../config/memory-budget.js';
import type { MemoryLimits } from '../domain/memory-limits.js';
import type { Membership } from '../ports/membership.js';
import type { ListenerDependencies } from './access.js';
import type { Listeners } from './listeners.js';

export type NodeListeners = Pick<
  Listeners,
  'rpcAddress' | 'httpAddress' | 'readiness' | 'listen' | 'adopt' | 'drain' | 'close'
>;

/**
 * A node's sockets and process metrics: real ones in system-host.ts, simulated ones in tests. Files, clocks and
 * randomness are injected separately, through `NodeDependencies`.
 */
export interface NodeHost {
  /** Lets a test play a later release. Default: the level of this build. */
  readonly featureLevel?: number;
  /** Lets a test shorten the hour before an automatic split. */
  readonly automaticSplitMs?: number | undefined;
  /** Lets a test replace limits, so that a few megabytes reach them. Default: they follow from `memory`. */
  readonly limits?: Partial<MemoryLimits> | undefined;
  /** Set if the process is one of a node's workers. */
  readonly link?: WorkerLink;
  /** Set if `norikv start` runs the node in a single process. The node starts and closes it. */
  readonly restartWatcher?: RestartWatcher;
  /** Set if the node cannot have peers: the error for a directory that has some. */
  readonly refusePeers?: (others: readonly string[]) => Error;
  /**
   * The process may live for a moment only, and exit without a stop. The store then flushes at its start and its stop
   * unless the replay is short, limits its log's segments, and does not pace its compactions. Default: false.
   */
  readonly startsOften?: boolean;
  readonly dashboardFile?: URL | undefined;
  /** Creates the exporters. Default: the node exports nothing. */
  telemetry?(options: TelemetryOptions, deps: TelemetryDependencies): Telemetry;
  /** Creates the client-facing listeners. */
  ports(deps: ListenerDependencies): NodeListeners;
  /** How many more connections a listener accepts. Default: any number. */
  connectionRoom?(port: PortName): number;
  /** Keeps the tables within their share of the open files. Default: nori-lsm's own limits. */
  readonly tableLimits?: Pick<LsmOptions, 'maxOpenFiles' | 'concurrentReadsMax'>;
  /** What the process may use. Default: any amount. */
  memory?(): ProcessMemory;
  /** Starts gossip. @throws StartupError if the address cannot be used or the descriptor is too large */
  membership(options: MembershipOptions): Promise<Membership>;
  peers(options: TcpTransportOptions): PeerConnections;
  /** The total time in which the event loop was not waiting for events. Default: 0. */
  eventLoopBusyMs?(): number;
  /** The total idle time of the machine's cores. Undefined if it is unknown, which counts as time to spare. */
  machineIdleMs?(): number | undefined;
  /**
   * Adds metrics of the process and of the disk that holds `dir`.
   * @param onSample called every two seconds, and every second while `onSample` reports that the node has a problem
   * @returns a function that stops the sampling
   */
  watchProcess(registry: MetricRegistry, dir: string, onSample: (process: ProcessSample) => boolean): () => void;
}
