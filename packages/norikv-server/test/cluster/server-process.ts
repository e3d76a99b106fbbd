// A node process with faults that can be switched on and off (child/faults.cjs).
import { fileURLToPath } from 'node:url';
import { NodeProcess } from '../node-process.js';

const FAULTS = fileURLToPath(new URL('child/faults.cjs', import.meta.url));
const BUG_LOADER = new URL('child/bug-register.mjs', import.meta.url).href;
const LOG_KEPT = 60_000;

/** A fault to inject into a running node. */
export interface FaultCommand {
  readonly disk?: 'fine' | 'stalled' | 'slow' | 'full' | 'failing';
  /** The extra duration of each sync on a slow disk. */
  readonly slowMs?: number;
  /** Sets the rate of the node's clocks, and makes its wall clock jump, or sets its offset from the real one. */
  readonly clock?: { readonly rate?: number; readonly jumpMs?: number; readonly offsetMs?: number };
  /** Gossip ports that it cannot reach. */
  readonly block?: readonly number[];
}

export interface ServerProcessOptions {
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly clock?: FaultCommand['clock'];
  /** The command to run; default: this build's. */
  readonly binary?: string | undefined;
  /** The name of a bug in `child/bugs.mjs` to inject. */
  readonly bug?: string;
}

const signalWorker = (pid: number, signal: NodeJS.Signals): void => {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
  }
};

export class ServerProcess extends NodeProcess {
  /** The process IDs of the running workers. */
  readonly workers = new Set<number>();
  /** Called when a worker exits that {@link ServerProcess.killWorker} has not killed. */
  onWorkerExit: () => void = () => {};
  readonly #waiting = new Map<number, (done: boolean) => void>();
  #lastId = 0;

  constructor({ args, env, clock, bug, binary }: ServerProcessOptions) {
    super(args, {
      binary,
      execArgv: ['--require', FAULTS, ...(bug === undefined ? [] : ['--import', BUG_LOADER])],
      env: {
        ...env,
        ...(clock === undefined ? {} : { NORI_TEST_CLOCK: JSON.stringify(clock) }),
        ...(bug === undefined ? {} : { NORI_TEST_BUG: bug }),
      },
      ipc: true,
      logLengthMax: LOG_KEPT,
    });
    this.child.on('message', ({ id, workerStarted, workerExited }: Record<string, number>) => {
      if (workerStarted !== undefined) this.workers.add(workerStarted);
      if (this.workers.delete(workerExited)) this.onWorkerExit();
      this.#waiting.get(id)?.(true);
    });
    this.child.once('close', () => {
      this.workers.clear();
      for (const settle of [...this.#waiting.values()]) settle(false);
    });
  }

  /** Kills, pauses and resumes reach the workers too, as faults of the machine do. */
  override signal(signal: NodeJS.Signals): void {
    super.signal(signal);
    if (['SIGKILL', 'SIGSTOP', 'SIGCONT'].includes(signal)) for (const pid of this.workers) signalWorker(pid, signal);
  }

  /** The supervisor restarts it. */
  killWorker(pid: number): void {
    if (this.workers.delete(pid)) signalWorker(pid, 'SIGKILL');
  }

  /** Resolves with whether the node confirmed the command in time. A paused node applies it when it resumes. */
  inject(command: FaultCommand, timeoutMs = 10_000): Promise<boolean> {
    if (!this.child.connected) return Promise.resolve(false);
    const id = ++this.#lastId;
    return new Promise((resolve) => {
      const settle = (done: boolean) => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        resolve(done);
      };
      const timer = setTimeout(() => settle(false), timeoutMs);
      this.#waiting.set(id, settle);
      this.child.send({ ...command, id }, () => {});
    });
  }
}
