// The messages on the IPC channel between the supervisor and a worker. Both always run the same release.

import type { MetricSnapshot } from 'nori-observe';
import type { NodeConfig } from '../../config/node-config.js';
import type { RestartReport } from '../../ports/restart-check.js';
import type { ListenAddress } from '../../ports/transport.js';
import type { WorkerInfo, WorkerReport } from '../../ports/workers.js';
import type { PortName } from '../net/tls-reporter.js';

/** The hidden option of `norikv start` that makes the process a worker. Its value only labels the process. */
export const WORKER_OPTION = '--supervised-worker';

export const REPORT_INTERVAL_MS = 1_000;
/** A process that has sent nothing for this long is unresponsive. */
export const SILENT_MS = 5_000;

/** What one worker can ask of all. */
export type Task = 'metrics' | 'flush';

/** The outcome of a task in one worker. */
export type TaskResult = { readonly metrics?: readonly MetricSnapshot[] } | { readonly error: string };

/** How many more connections a worker would accept from each of the node's ports. */
export type Room = Readonly<Record<PortName, number>>;

export interface WorkerStart {
  readonly config: NodeConfig;
  readonly httpAddress: ListenAddress;
  /** The text of the node's encryption key file. Only the channel to a worker may carry it. */
  readonly encryptionKeys?: string | undefined;
}

export type ToWorker =
  | ({ readonly type: 'start'; readonly version: string } & WorkerStart)
  | { readonly type: 'workers'; readonly workers: readonly WorkerInfo[]; readonly restart: RestartReport }
  | { readonly type: 'restart-checked'; readonly id: number; readonly restart: RestartReport }
  | { readonly type: 'ask-room' }
  /** Comes with a socket. Node.js drops the message if the worker cannot open another file. */
  | { readonly type: 'connection'; readonly port: PortName }
  | { readonly type: 'run'; readonly id: number; readonly task: Task }
  | { readonly type: 'gathered'; readonly id: number; readonly results: ReadonlyMap<number, TaskResult> }
  | { readonly type: 'stop'; readonly signal: NodeJS.Signals }
  | { readonly type: 'all-drained' };

export type ToSupervisor =
  /** The worker listens for messages. */
  | { readonly type: 'hello' }
  | { readonly type: 'report'; readonly report: WorkerReport; readonly isStarted: boolean }
  | { readonly type: 'gather'; readonly id: number; readonly task: Task }
  | { readonly type: 'check-restart'; readonly id: number }
  | { readonly type: 'result'; readonly id: number; readonly result: TaskResult }
  /** The response to `ask-room`. Every earlier `connection` has been received or dropped by now. */
  | { readonly type: 'room'; readonly room: Room }
  | { readonly type: 'drained' }
  /** The worker exits next. */
  | { readonly type: 'failure'; readonly code: string; readonly message: string };
