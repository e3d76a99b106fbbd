import type { Socket } from 'node:net';
import type { MetricSnapshot } from 'nori-observe';
import { version } from '../../../package.json';
import { CommandFailure, EXIT } from '../../domain/command-failure.js';
import { NodeError } from '../../domain/node-error.js';
import { NOTHING_FOUND, type RestartReport } from '../../ports/restart-check.js';
import type { ListenAddress } from '../../ports/transport.js';
import type { WorkerInfo } from '../../ports/workers.js';
import type { LocalWorker, WorkerLink } from '../process/worker-link.js';
import {
  REPORT_INTERVAL_MS,
  SILENT_MS,
  type Task,
  type TaskResult,
  type ToSupervisor,
  type ToWorker,
  WORKER_OPTION,
  type WorkerStart,
} from './messages.js';

/** How often the worker looks for a change that it must report at once. */
const POLL_INTERVAL_MS = 250;
/** A terminal sends these to the whole process group. The supervisor acts on them. */
const IGNORED_SIGNALS: readonly NodeJS.Signals[] =
  process.platform === 'win32' ? ['SIGINT', 'SIGHUP', 'SIGBREAK'] : ['SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'];

const send = (message: ToSupervisor): Promise<void> =>
  new Promise((resolve) => process.send!(message, undefined, undefined, () => resolve()));

/** A worker must not outlive its supervisor even for a drain, or it would keep the next start from its lock. */
const die = (): void => void process.kill(process.pid, 'SIGKILL');

/** A worker's side of the IPC channel. */
export class SupervisorLink implements WorkerLink {
  readonly started: Promise<WorkerStart>;
  /** Resolves when the node stops, or at a SIGTERM for this worker alone. */
  readonly stopped: Promise<NodeJS.Signals>;
  httpAddress!: ListenAddress;
  readonly restartCheck: { report: RestartReport; refresh(): Promise<RestartReport> } = {
    report: NOTHING_FOUND,
    refresh: (): Promise<RestartReport> => {
      const id = this.#nextId++;
      void send({ type: 'check-restart', id });
      return new Promise((resolve) => this.#checking.set(id, resolve));
    },
  };
  readonly #checking = new Map<number, (report: RestartReport) => void>();
  readonly #allDrained: Promise<void>;
  readonly #gathering = new Map<number, (results: ReadonlyMap<number, TaskResult>) => void>();
  #local: LocalWorker | undefined;
  #workers: readonly WorkerInfo[] = [];
  #heardMs = 0;
  #reported = { atMs: Number.NEGATIVE_INFINITY, fingerprint: '' };
  #nextId = 0;
  #isStarted = false;
  #isNodeStopping = false;

  constructor() {
    if (process.send === undefined) {
      throw new CommandFailure('USAGE', `${WORKER_OPTION} is internal; use --workers`, EXIT.usage);
    }
    if (!process.connected) die();
    process.once('disconnect', die);
    for (const signal of IGNORED_SIGNALS) process.on(signal, () => {});
    process.on('message', (message: ToWorker, socket) => this.#receive(message, socket as Socket | undefined));
    this.started = next('start').then((start) => {
      if (start.version !== version) {
        const why = `The program was replaced by version ${version} while ${start.version} runs. Restart the node.`;
        throw new CommandFailure('VERSION_CHANGED', why);
      }
      this.httpAddress = start.httpAddress;
      return start;
    });
    this.stopped = Promise.race([
      next('stop').then(({ signal }) => signal),
      new Promise<NodeJS.Signals>((resolve) => process.on('SIGTERM', resolve)),
    ]);
    this.#allDrained = next('all-drained').then(() => undefined);
    void send({ type: 'hello' });
  }

  /** A worker attaches again after a split. */
  attach(local: LocalWorker): void {
    if (this.#local === undefined) setInterval(() => this.#report(), POLL_INTERVAL_MS).unref();
    this.#local = local;
    this.#report();
  }

  /** Call it when the worker serves. */
  markStarted(): void {
    this.#isStarted = true;
    this.#report();
  }

  /** Tells the supervisor why the worker exits. @param line what the command would print */
  reportFailure(line: string): Promise<void> {
    const [, code = '', message = ''] = /^norikv: (\S+): (.*)$/s.exec(line) ?? [];
    return send({ type: 'failure', code, message });
  }

  workers(): readonly WorkerInfo[] {
    if (performance.now() - this.#heardMs < SILENT_MS) return this.#workers;
    return this.#workers.map((worker) =>
      worker.report === undefined ? worker : { ...worker, state: 'unresponsive', report: undefined },
    );
  }

  async metrics(): Promise<ReadonlyMap<number, readonly MetricSnapshot[]>> {
    const results = await this.#gather('metrics');
    return new Map([...results].flatMap(([number, result]) => ('error' in result ? [] : [[number, result.metrics!]])));
  }

  async flushOthers(): Promise<void> {
    for (const [number, result] of await this.#gather('flush')) {
      if ('error' in result) throw new NodeError('UNAVAILABLE', `Worker ${number} did not flush: ${result.error}`);
    }
  }

  async drained(): Promise<void> {
    if (!this.#isNodeStopping) return;
    await send({ type: 'drained' });
    await this.#allDrained;
  }

  #gather(task: Task): Promise<ReadonlyMap<number, TaskResult>> {
    const id = this.#nextId++;
    void send({ type: 'gather', id, task });
    return new Promise((resolve) => this.#gathering.set(id, resolve));
  }

  #receive(message: ToWorker, socket: Socket | undefined): void {
    switch (message.type) {
      case 'workers':
        this.#workers = message.workers;
        this.restartCheck.report = message.restart;
        this.#heardMs = performance.now();
        return;
      case 'restart-checked':
        this.#checking.get(message.id)?.(message.restart);
        this.#checking.delete(message.id);
        return;
      case 'ask-room':
        void send({ type: 'room', room: { rpc: this.#local!.room('rpc'), http: this.#local!.room('http') } });
        return;
      case 'connection':
        if (socket !== undefined) this.#local!.adopt(message.port, socket);
        return;
      case 'run':
        void this.#run(message.task)
          .catch((error: Error) => ({ error: error.message }))
          .then((result) => send({ type: 'result', id: message.id, result }));
        return;
      case 'gathered':
        this.#gathering.get(message.id)?.(message.results);
        this.#gathering.delete(message.id);
        return;
      case 'stop':
        this.#isNodeStopping = true;
    }
  }

  async #run(task: Task): Promise<TaskResult> {
    if (task === 'metrics') return { metrics: this.#local!.metrics() };
    await this.#local!.flush();
    return {};
  }

  #report(): void {
    const report = this.#local!.report();
    const atMs = performance.now();
    const isStarted = this.#isStarted;
    const fingerprint = JSON.stringify([
      isStarted,
      report.status.ready,
      report.gossipAddress,
      report.admission,
      report.sending,
    ]);
    if (fingerprint === this.#reported.fingerprint && atMs - this.#reported.atMs < REPORT_INTERVAL_MS) return;
    this.#reported = { atMs, fingerprint };
    void send({ type: 'report', report, isStarted });
  }
}

const next = <Type extends ToWorker['type']>(type: Type): Promise<Extract<ToWorker, { type: Type }>> =>
  new Promise((resolve) => {
    const listener = (message: ToWorker): void => {
      if (message.type !== type) return;
      process.off('message', listener);
      resolve(message as Extract<ToWorker, { type: Type }>);
    };
    process.on('message', listener);
  });
