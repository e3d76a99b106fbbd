// One node of the built command as a child process, with faults that can be switched on and off (child/faults.cjs).
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';

export const BINARY = fileURLToPath(new URL('../../bin/norikv.js', import.meta.url));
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

/** How a process ended. */
export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly log: string;
}

export interface ServerProcessOptions {
  readonly args: readonly string[];
  readonly clock?: FaultCommand['clock'];
  /** The command to run; default: this build's. */
  readonly binary?: string | undefined;
  /** The name of a bug in `child/bugs.mjs` to inject. */
  readonly bug?: string;
}

/** Killed when this process exits, because a paused child would not notice. */
const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

export class ServerProcess {
  readonly exited: Promise<Exit>;
  /** Resolves when the node serves. Stays pending if it exits first. */
  readonly ready: Promise<void>;
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (done: boolean) => void>();
  #log = '';
  #lastId = 0;

  constructor({ args, clock, bug, binary = BINARY }: ServerProcessOptions) {
    const loader = bug === undefined ? [] : ['--import', BUG_LOADER];
    this.#child = spawn(process.execPath, ['--require', FAULTS, ...loader, binary, 'start', ...args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: {
        ...process.env,
        ...(clock === undefined ? {} : { NORI_TEST_CLOCK: JSON.stringify(clock) }),
        ...(bug === undefined ? {} : { NORI_TEST_BUG: bug }),
      },
    });
    running.add(this.#child);
    this.#child.stderr!.on('data', (chunk) => (this.#log = `${this.#log}${String(chunk)}`.slice(-LOG_KEPT)));
    this.#child.on('error', () => {});
    this.#child.on('message', ({ id }: { id: number }) => this.#waiting.get(id)?.(true));
    let stdout = '';
    this.ready = new Promise((resolve) =>
      this.#child.stdout!.on('data', (chunk) => {
        stdout += String(chunk);
        if (stdout.includes('norikv ready')) resolve();
      }),
    );
    this.exited = new Promise((resolve) =>
      this.#child.once('close', (code, signal) => {
        running.delete(this.#child);
        for (const settle of [...this.#waiting.values()]) settle(false);
        resolve({ code, signal, log: this.#log });
      }),
    );
  }

  get log(): string {
    return this.#log;
  }

  /** Resolves with whether the node confirmed the command in time. A paused node applies it when it resumes. */
  inject(command: FaultCommand, timeoutMs = 10_000): Promise<boolean> {
    if (!this.#child.connected) return Promise.resolve(false);
    const id = ++this.#lastId;
    return new Promise((resolve) => {
      const settle = (done: boolean) => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        resolve(done);
      };
      const timer = setTimeout(() => settle(false), timeoutMs);
      this.#waiting.set(id, settle);
      this.#child.send({ ...command, id }, () => {});
    });
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGTERM'): void {
    this.#child.kill(signal);
  }

  /** Sends SIGKILL, which also ends a paused process. */
  async kill(): Promise<Exit> {
    this.#child.kill('SIGKILL');
    return this.exited;
  }
}
