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
  /** Sets the rate of the node's clocks, and makes its wall clock jump. */
  readonly clock?: { readonly rate?: number; readonly jumpMs?: number };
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

export class ServerProcess extends NodeProcess {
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
    this.child.on('message', ({ id }: { id: number }) => this.#waiting.get(id)?.(true));
    this.child.once('close', () => {
      for (const settle of [...this.#waiting.values()]) settle(false);
    });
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
