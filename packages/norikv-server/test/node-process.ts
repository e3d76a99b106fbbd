// Runs `norikv start` in a child process. Needs a built package.
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { freePorts } from 'nori-testkit';
import { afterAll } from 'vitest';

/** The published entry point. */
export const ENTRY = fileURLToPath(new URL('../bin/norikv.js', import.meta.url));

const FAULTS = fileURLToPath(new URL('cluster/child/faults.cjs', import.meta.url));
const BUG_LOADER = new URL('cluster/child/bug-register.mjs', import.meta.url).href;
/** A node with faults can run for hours, so only the end of its log is kept. */
const FAULTY_LOG_LENGTH_MAX = 60_000;

export type Variables = Readonly<Record<string, string>>;

/** The `pipeline-upgrade` of all nodes, with which a test can be run on one carrier. */
export const PIPELINE_UPGRADE = process.env.NORI_PIPELINE_UPGRADE || undefined;

/** The environment for commands, without the caller's NORIKV_* variables. */
export const environment = (extra: Variables = {}): NodeJS.ProcessEnv => ({
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('NORIKV_'))),
  ...extra,
});

/** Lets a test override the flags of its fixture. The command itself refuses a repeated flag. */
export const lastOfEach = (args: readonly string[]): string[] => {
  const flags = new Map<string, string[]>();
  let words: string[] = [];
  for (const arg of args) {
    if (String(arg).startsWith('--')) flags.set(arg.split('=')[0]!, (words = []));
    words.push(arg);
  }
  return [...flags.values()].flat();
};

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

/** The faults with which a node starts. */
export interface InitialFaults {
  readonly clock?: FaultCommand['clock'];
  /** The name of a bug in `cluster/child/bugs.mjs`. */
  readonly bug?: string | undefined;
}

export interface NodeProcessOptions {
  /** The entry point to run. Default: this build's. */
  readonly binary?: string | undefined;
  readonly env?: Variables;
  /** Options of Node.js. */
  readonly execArgv?: readonly string[];
  /** A command that executes the node in its own process, such as nohup. */
  readonly wrapper?: readonly string[] | undefined;
  /** Preloads `cluster/child/faults.cjs`, which {@link NodeProcess.inject} and {@link NodeProcess.workers} need. */
  readonly faults?: InitialFaults | undefined;
}

/** How a process ended. */
export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly log: string;
}

/** The exit code and log of a node that exited before it was ready. */
export class LaunchError extends Error {
  constructor(
    readonly code: number | null,
    readonly stderr: string,
  ) {
    super(`The node exited with code ${code}: ${stderr}`);
  }
}

const running = new Set<NodeProcess>();
// Ends the nodes of tests that failed or timed out.
afterAll(async () => {
  await Promise.all([...running].map((node) => node.destroy()));
});

/**
 * Kills the child and its workers, even paused ones, when the returned function is called or this process dies without
 * running its hooks. A shell waits for a line on a pipe, which the kernel closes in that case. It has its own process
 * group, so that it survives Ctrl-C.
 */
const startWatchdog = (child: ChildProcess): (() => void) => {
  const script = 'read -r line || { kill -s STOP "$0"; pkill -9 -P "$0"; kill -9 "$0"; }';
  const { stdin } = spawn('/bin/sh', ['-c', script, String(child.pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  child.once('exit', () => stdin.writable && stdin.end('\n'));
  return () => void stdin.end();
};

const faultArguments = ({ bug }: InitialFaults): string[] => [
  ...['--require', FAULTS],
  ...(bug === undefined ? [] : ['--import', BUG_LOADER]),
];

const faultVariables = ({ clock, bug }: InitialFaults): Variables => ({
  ...(clock === undefined ? {} : { NORI_TEST_CLOCK: JSON.stringify(clock) }),
  ...(bug === undefined ? {} : { NORI_TEST_BUG: bug, NODE_DISABLE_COMPILE_CACHE: '1' }),
});

const signalWorker = (pid: number, signal: NodeJS.Signals): void => {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
};

/** A node in a process of its own, which does not outlive the test file. */
export class NodeProcess {
  /** Resolves when the node serves. Stays pending if it exits first. */
  readonly ready: Promise<void>;
  readonly exited: Promise<Exit>;
  /** The process IDs of the running workers. Empty without the option `faults`. */
  readonly workers = new Set<number>();
  /** Called when one of those exits that {@link NodeProcess.killWorker} has not killed. */
  onWorkerExit: () => void = () => {};
  readonly #child: ChildProcess;
  readonly #triggerWatchdog: (() => void) | undefined;
  /** The fault commands that the node has not confirmed yet, by ID. */
  readonly #waiting = new Map<number, (done: boolean) => void>();
  #lastId = 0;
  #stdout = '';
  #log = '';

  /**
   * Starts a node and waits until it serves. Its client and HTTP ports stay reserved after it has exited, so they
   * refuse connections, and another node of this test can take them over.
   * @throws LaunchError
   */
  static async start(
    dataDir: string,
    flags: readonly string[] = [],
    options: NodeProcessOptions = {},
  ): Promise<NodeProcess> {
    const [rpc, http] = await freePorts(2);
    const ports = ['--rpc-addr', `127.0.0.1:${rpc}`, '--http-addr', `127.0.0.1:${http}`];
    const node = new NodeProcess(['--data-dir', dataDir, ...ports, ...flags], options);
    const exit = await Promise.race([node.ready, node.exited]);
    if (exit !== undefined) throw new LaunchError(exit.code, exit.log);
    return node;
  }

  /** Starts a node with exactly these flags, without waiting for it. */
  constructor(flags: readonly string[], options: NodeProcessOptions = {}) {
    const { binary = ENTRY, env, execArgv = [], wrapper = [], faults } = options;
    const preloads = faults === undefined ? [] : faultArguments(faults);
    const [command, ...args] = [
      ...wrapper,
      process.execPath,
      ...execArgv,
      ...preloads,
      binary,
      'start',
      ...lastOfEach(flags),
    ];
    const carrier = PIPELINE_UPGRADE && binary === ENTRY ? { NORIKV_PIPELINE_UPGRADE: PIPELINE_UPGRADE } : {};
    const child = spawn(command!, args, {
      env: environment({ ...carrier, ...env, ...faultVariables(faults ?? {}) }),
      stdio: ['ignore', 'pipe', 'pipe', ...(faults === undefined ? [] : (['ipc'] as const))],
    });
    this.#child = child;
    running.add(this);
    this.#triggerWatchdog = child.pid === undefined ? undefined : startWatchdog(child);
    const logLengthMax = faults === undefined ? Infinity : FAULTY_LOG_LENGTH_MAX;
    const appendToLog = (text: string): void => {
      this.#log = (this.#log + text).slice(-logLengthMax);
    };
    child.stderr!.setEncoding('utf8').on('data', appendToLog);
    child.on('error', (error) => appendToLog(`${error}\n`));
    child.on('message', ({ id, workerStarted, workerExited }: Record<string, number>) => {
      if (workerStarted !== undefined) this.workers.add(workerStarted);
      if (this.workers.delete(workerExited!)) this.onWorkerExit();
      this.#waiting.get(id!)?.(true);
    });
    this.ready = new Promise((resolve) =>
      child.stdout!.setEncoding('utf8').on('data', (text: string) => {
        this.#stdout += text;
        if (/norikv ready .*\n/.test(this.#stdout)) resolve();
      }),
    );
    this.exited = new Promise((resolve) =>
      child.once('close', (code, signal) => {
        running.delete(this);
        this.workers.clear();
        for (const settle of [...this.#waiting.values()]) settle(false);
        resolve({ code, signal, log: this.#log });
      }),
    );
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** The first line on stdout. */
  get readyLine(): string {
    return this.#stdout.split('\n', 1)[0]!;
  }

  /** `host:port` for clients. */
  get rpc(): string {
    return this.#field('rpc');
  }

  /** The URL of the HTTP port. */
  get http(): string {
    return this.#field('http');
  }

  /** What the node has written to stderr. */
  get log(): string {
    return this.#log;
  }

  /** Kills, pauses and resumes reach {@link NodeProcess.workers} too, as faults of the machine do. */
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
    if (['SIGKILL', 'SIGSTOP', 'SIGCONT'].includes(signal)) for (const pid of this.workers) signalWorker(pid, signal);
  }

  /** Sends the signals, by default SIGTERM. Resolves with the exit code, or null if a signal ended the process. */
  async stop(signals: readonly NodeJS.Signals[] = ['SIGTERM']): Promise<number | null> {
    for (const signal of signals) this.signal(signal);
    return (await this.exited).code;
  }

  /** Sends SIGKILL, which also ends a paused process. */
  kill(): Promise<Exit> {
    this.signal('SIGKILL');
    return this.exited;
  }

  /** For the end of a test: kills the node and all its workers, even one that the test has left paused. */
  destroy(): Promise<Exit> {
    this.#triggerWatchdog?.();
    for (const pid of this.workers) signalWorker(pid, 'SIGKILL');
    return this.exited;
  }

  /** The supervisor restarts it. */
  killWorker(pid: number): void {
    if (this.workers.delete(pid)) signalWorker(pid, 'SIGKILL');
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

  /** Closes the pipes that its stdout and stderr write to. */
  stopReading(): void {
    this.#child.stdout!.destroy();
    this.#child.stderr!.destroy();
  }

  #field(name: string): string {
    const value = new RegExp(` ${name}=(\\S+)`).exec(/norikv ready .*/.exec(this.#stdout)?.[0] ?? '')?.[1];
    if (value === undefined) throw new Error(`The ready line has no ${name}: ${this.readyLine}`);
    return value;
  }
}
