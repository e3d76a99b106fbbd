import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { version } from '../../../package.json';
import type { PortName } from '../../adapters/net/tls-reporter.js';
import type { WorkerReport } from '../../ports/workers.js';
import { EXIT } from '../failure.js';
import { memoryEnvironment, memoryOptions } from '../memory-options.js';
import {
  SILENT_MS,
  type Task,
  type TaskResult,
  type ToSupervisor,
  type ToWorker,
  WORKER_OPTION,
  type WorkerStart,
} from './messages.js';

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
  readonly startedMs: number = performance.now();
  /** Undefined until the worker listens. */
  report: WorkerReport | undefined;
  isStarted = false;
  isDrained = false;
  readonly #child: ChildProcess;
  readonly #start: WorkerStart;
  readonly #events: WorkerProcessEvents;
  readonly #running = new Map<number, (result: TaskResult) => void>();
  /** The connections that the worker has not confirmed, oldest first. */
  readonly #handing: Socket[] = [];
  #heardMs = this.startedMs;
  #isListening = false;
  #failure: Omit<WorkerExit, 'status'> | undefined;
  #nextId = 0;

  constructor(start: WorkerStart, threadPoolSize: string, events: WorkerProcessEvents) {
    this.#start = start;
    this.#events = events;
    // A debugger's port belongs to the supervisor.
    const options = memoryOptions(process.execArgv.filter((option) => !option.startsWith('--inspect')));
    const args = [...options, process.argv[1]!, 'start', WORKER_OPTION, start.config.nodeId];
    this.#child = spawn(process.execPath, args, {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      serialization: 'advanced',
      env: { ...memoryEnvironment(process.env), UV_THREADPOOL_SIZE: threadPoolSize },
    });
    this.#child.on('message', (message: ToSupervisor) => this.#receive(message));
    this.exited = new Promise<WorkerExit>((resolve) => {
      this.#child.on('error', ({ message }) => {
        if (this.#child.pid === undefined) resolve({ status: EXIT.failed, code: 'WORKER_FAILED', message });
      });
      this.#child.once('close', (status, signal) => {
        const message = signal === null ? `It ended with exit code ${status}` : `It was killed by ${signal}`;
        resolve({ status: status ?? EXIT.failed, ...(this.#failure ?? { code: 'WORKER_FAILED', message }) });
      });
    }).finally(() => {
      for (const socket of this.#handing) socket.destroy();
      for (const resolve of this.#running.values()) resolve({ error: 'It has exited.' });
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get isSilent(): boolean {
    return performance.now() - this.#heardMs >= SILENT_MS;
  }

  /** The number of connections that the worker has not taken yet. */
  get backlog(): number {
    return this.#handing.length;
  }

  /** Drops the message if the worker does not listen yet, or is gone. */
  send(message: ToWorker): void {
    if (this.#isListening) this.#child.send(message, () => {});
  }

  /** Keeps the socket until the worker has it. Node.js would leave it open forever if the worker died before that. */
  hand(port: PortName, socket: Socket): void {
    this.#handing.push(socket);
    this.#child.send({ type: 'connection', port } satisfies ToWorker, socket, { keepOpen: true }, () => {});
  }

  /** @param timeoutMs undefined: wait for as long as the worker reports */
  run(task: Task, timeoutMs: number | undefined): Promise<TaskResult> {
    const id = this.#nextId++;
    const silent = { error: 'It does not respond.' };
    if (this.report === undefined || this.isSilent) return Promise.resolve(silent);
    this.send({ type: 'run', id, task });
    let timer: NodeJS.Timeout;
    return new Promise<TaskResult>((resolve) => {
      this.#running.set(id, resolve);
      timer = setInterval(() => (timeoutMs !== undefined || this.isSilent) && resolve(silent), timeoutMs ?? SILENT_MS);
    }).finally(() => {
      clearInterval(timer);
      this.#running.delete(id);
    });
  }

  stop(signal: NodeJS.Signals): void {
    // A process that has not asked for its configuration has opened nothing.
    if (this.#isListening) this.send({ type: 'stop', signal });
    else this.kill();
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #receive(message: ToSupervisor): void {
    this.#heardMs = performance.now();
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
