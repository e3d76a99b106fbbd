import type { TimerHandle } from 'nori-io';
import { version } from '../../package.json';
import {
  REPORT_INTERVAL_MS,
  type Room,
  SILENT_MS,
  type Task,
  type TaskResult,
  type ToSupervisor,
  type ToWorker,
  type WorkerStart,
} from '../adapters/workers/messages.js';
import type { AcceptedConnection, SupervisorHost, WorkerChannel } from '../adapters/workers/supervisor-host.js';
import type { RestartReport } from '../ports/restart-check.js';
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
  onRoom(room: Room): void;
  /** The worker wants a task run in all workers. */
  gather(task: Task): Promise<ReadonlyMap<number, TaskResult>>;
  checkRestart(): Promise<RestartReport>;
}

/** The supervisor's side of one run of a worker. */
export class WorkerProcess {
  readonly exited: Promise<WorkerExit>;
  readonly startedMs: number;
  /** Undefined until the worker listens. */
  report: WorkerReport | undefined;
  isStarted = false;
  isDrained = false;
  isHung = false;
  readonly #host: SupervisorHost;
  readonly #child: WorkerChannel;
  readonly #start: WorkerStart;
  readonly #events: WorkerProcessEvents;
  readonly #running = new Map<number, (result: TaskResult) => void>();
  #silentTicks = 0;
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

  /**
   * Call it every `REPORT_INTERVAL_MS`. It counts calls instead of reading the clock, so that a pause of the whole
   * machine counts as one interval.
   * @returns how long the worker has been silent while the supervisor ran
   */
  countSilence(): number {
    return this.#silentTicks++ * REPORT_INTERVAL_MS;
  }

  /** Drops the message if the worker does not listen yet, or is gone. */
  send(message: ToWorker, connection?: AcceptedConnection): void {
    if (this.#isListening) this.#child.send(message, connection);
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

  killAsHung(silentMs: number): void {
    this.isHung = true;
    this.#failure ??= { code: 'WORKER_FAILED', message: `It did not respond for ${silentMs / 1000} s, and was killed` };
    this.kill();
  }

  #receive(message: ToSupervisor): void {
    this.#silentTicks = 0;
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
      case 'check-restart':
        void this.#events
          .checkRestart()
          .then((restart) => this.send({ type: 'restart-checked', id: message.id, restart }));
        return;
      case 'room':
        this.#events.onRoom(message.room);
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
