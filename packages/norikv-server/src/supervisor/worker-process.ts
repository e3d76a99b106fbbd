import type { TimerHandle } from 'nori-io';
import { version } from '../../package.json';
import type { PortName } from '../adapters/net/tls-reporter.js';
import {
  SILENT_MS,
  type Task,
  type TaskResult,
  type ToSupervisor,
  type ToWorker,
  type WorkerStart,
} from '../adapters/workers/messages.js';
import type { AcceptedConnection, SupervisorHost, WorkerChannel } from '../adapters/workers/supervisor-host.js';
import type { WorkerReport } from '../ports/workers.js';

/** Why a worker's process has ended. */
export interface WorkerExit {
  readonly status: number;
  readonly code: string;
  readonly message: string;
}

export interface WorkerProcessEvents {
  /** The report or the stage of the process has changed. */
  onChange(): void;
  /** The worker wants a task run in all workers. */
  gather(task: Task): Promise<ReadonlyMap<number, TaskResult>>;
}

/** The supervisor's side of one run of a worker. */
export class WorkerProcess {
  readonly exited: Promise<WorkerExit>;
  readonly startedMs: number;
  /** Undefined until the worker listens. */
  report: WorkerReport | undefined;
  isStarted = false;
  isDrained = false;
  readonly #host: SupervisorHost;
  readonly #child: WorkerChannel;
  readonly #start: WorkerStart;
  readonly #events: WorkerProcessEvents;
  readonly #running = new Map<number, (result: TaskResult) => void>();
  /** The connections that the worker has not confirmed, oldest first. */
  readonly #handing: AcceptedConnection[] = [];
  #heardMs: number;
  #isListening = false;
  #failure: Omit<WorkerExit, 'status'> | undefined;
  #nextId = 0;

  constructor(host: SupervisorHost, start: WorkerStart, sharers: number, events: WorkerProcessEvents) {
    this.#host = host;
    this.#start = start;
    this.#events = events;
    this.startedMs = this.#heardMs = host.clock.monotonic();
    this.#child = host.spawn(start.config.nodeId, sharers, (message) => this.#receive(message));
    this.exited = this.#child.exited.then((exit) => {
      for (const socket of this.#handing) socket.destroy();
      for (const resolve of this.#running.values()) resolve({ error: 'It has exited.' });
      return { code: 'WORKER_FAILED', ...exit, ...this.#failure };
    });
  }

  get pid(): number {
    return this.#child.pid;
  }

  get isSilent(): boolean {
    return this.#host.clock.monotonic() - this.#heardMs >= SILENT_MS;
  }

  /** The number of connections that the worker has not taken yet. */
  get backlog(): number {
    return this.#handing.length;
  }

  /** Drops the message if the worker does not listen yet, or is gone. */
  send(message: ToWorker): void {
    if (this.#isListening) this.#child.send(message);
  }

  /** Keeps the socket until the worker has it. Node.js would leave it open forever if the worker died before that. */
  hand(port: PortName, socket: AcceptedConnection): void {
    this.#handing.push(socket);
    this.#child.send({ type: 'connection', port }, socket);
  }

  /** @param timeoutMs undefined: wait for as long as the worker reports */
  run(task: Task, timeoutMs: number | undefined): Promise<TaskResult> {
    const id = this.#nextId++;
    const silent = { error: 'It does not respond.' };
    if (this.report === undefined || this.isSilent) return Promise.resolve(silent);
    this.send({ type: 'run', id, task });
    let timer: TimerHandle;
    return new Promise<TaskResult>((resolve) => {
      this.#running.set(id, resolve);
      const wait = (): void => {
        timer = this.#host.clock.setTimer(timeoutMs ?? SILENT_MS, () =>
          timeoutMs !== undefined || this.isSilent ? resolve(silent) : wait(),
        );
      };
      wait();
    }).finally(() => {
      timer.cancel();
      this.#running.delete(id);
    });
  }

  stop(signal: NodeJS.Signals): void {
    // A process that has not asked for its configuration has opened nothing.
    if (this.#isListening) this.send({ type: 'stop', signal });
    else this.kill();
  }

  kill(): void {
    this.#child.kill();
  }

  #receive(message: ToSupervisor): void {
    this.#heardMs = this.#host.clock.monotonic();
    switch (message.type) {
      case 'hello':
        this.#isListening = true;
        this.send({ type: 'start', version, ...this.#start });
        break;
      case 'report':
        this.report = message.report;
        this.isStarted = message.isStarted;
        break;
      case 'drained':
        this.isDrained = true;
        break;
      case 'gather':
        void this.#events
          .gather(message.task)
          .then((results) => this.send({ type: 'gathered', id: message.id, results }));
        return;
      case 'adopted':
        this.#handing.shift()?.destroy();
        return;
      case 'result':
        this.#running.get(message.id)?.(message.result);
        return;
      case 'failure':
        this.#failure = { code: message.code, message: message.message };
        return;
    }
    this.#events.onChange();
  }
}
