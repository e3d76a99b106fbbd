import type { Socket } from 'node:net';
import type { MetricSnapshot } from 'nori-observe';
import type { RestartCheck } from '../../ports/restart-check.js';
import type { ListenAddress } from '../../ports/transport.js';
import type { WorkerInfo, WorkerReport } from '../../ports/workers.js';
import type { PortName } from '../net/tls-reporter.js';

/** What a worker does for its supervisor and for the other workers. */
export interface LocalWorker {
  report(): WorkerReport;
  metrics(): MetricSnapshot[];
  flush(): Promise<void>;
  /** How many more connections it would accept. */
  room(port: PortName): number;
  /** Serves a connection that the supervisor has accepted on one of the node's ports. */
  adopt(port: PortName, socket: Socket): void;
}

/** A worker's connection to the supervisor of its node. */
export interface WorkerLink {
  /** Where the supervisor listens for HTTP. A worker has no HTTP port of its own. */
  readonly httpAddress: ListenAddress;
  /** The supervisor's, which has the node's settings and keys. */
  readonly restartCheck: RestartCheck;
  /** All workers of the node, by ascending number. */
  workers(): readonly WorkerInfo[];
  /** Call it once the worker listens. */
  attach(local: LocalWorker): void;
  /** The metrics of the workers that respond, by worker number. */
  metrics(): Promise<ReadonlyMap<number, readonly MetricSnapshot[]>>;
  /** Flushes the memtables of the other workers. @throws NodeError unless all have done so */
  flushOthers(): Promise<void>;
  /** Resolves when no worker of a stopping node has requests left, which it might forward to this one. */
  drained(): Promise<void>;
}
