import type { Clock } from 'nori-io';
import type { Address } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import type { ListenAddress } from '../../ports/transport.js';
import type { PortName } from '../net/tls-reporter.js';
import type { ToSupervisor, ToWorker } from './messages.js';

/** An accepted socket that nobody has read. */
export interface AcceptedConnection {
  /** Closes the supervisor's descriptor. A worker that has received the connection keeps it open. */
  destroy(): void;
}

/** A worker's process and its IPC channel. */
export interface WorkerChannel {
  /** 0 if the process could not be started. */
  readonly pid: number;
  readonly exited: Promise<{ readonly status: number; readonly message: string }>;
  /** Does nothing if the process is gone. */
  send(message: ToWorker, connection?: AcceptedConnection): void;
  kill(): void;
}

/** The supervisor's clock, processes, sockets and directories: real ones in system-supervisor-host.ts. */
export interface SupervisorHost {
  readonly clock: Clock;
  /** The process's limit of open files. Infinite if it is unknown. */
  readonly openFilesMax: number;
  readonly ports: {
    /** @throws ListenError */
    listen(port: PortName, address: Address, accept: (connection: AcceptedConnection) => void): Promise<ListenAddress>;
    close(): void;
  };
  /** @throws CommandFailure if a port of one of these workers cannot be used */
  checkWorkerPorts(config: NodeConfig, workers: readonly number[]): Promise<void>;
  /** @param sharers the number of workers among which the node's resources are divided */
  spawn(memberId: string, sharers: number, receive: (message: ToSupervisor) => void): WorkerChannel;
  /** Whether a worker's directory belongs to a member. Rejects if it is damaged. */
  hasJoined(dir: string): Promise<boolean>;
  /** Does nothing if `from` does not exist. */
  renameDir(from: string, to: string): Promise<void>;
  /** Does nothing if `dir` does not exist. */
  deleteDir(dir: string): Promise<void>;
}
