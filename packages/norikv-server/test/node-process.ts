// Runs `norikv start` in a child process. Needs a built package.
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { afterAll } from 'vitest';

/** The published entry point. */
export const ENTRY = fileURLToPath(new URL('../bin/norikv.js', import.meta.url));

export type Variables = Readonly<Record<string, string>>;

/** The environment for commands, without the caller's NORIKV_* variables. */
export const environment = (extra: Variables = {}): NodeJS.ProcessEnv => ({
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('NORIKV_'))),
  ...extra,
});

export interface NodeProcessOptions {
  /** The entry point to run. Default: this build's. */
  readonly binary?: string | undefined;
  readonly env?: Variables;
  /** Options of Node.js. */
  readonly execArgv?: readonly string[];
  /** A command that executes the node in its own process, such as nohup. */
  readonly wrapper?: readonly string[];
  /** Opens an IPC channel to the node. */
  readonly ipc?: boolean;
  /** Keeps only the end of the log. Default: all of it. */
  readonly logLengthMax?: number;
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
  await Promise.all([...running].map((node) => node.kill()));
});

/**
 * Kills the child, even a paused one, if this process dies without running its hooks. A shell waits for a line on a
 * pipe, which the kernel closes in that case. It has its own process group, so that it survives Ctrl-C.
 */
const killWithParent = (child: ChildProcess): void => {
  const script = 'read -r line || kill -9 "$0"';
  const watchdog = spawn('/bin/sh', ['-c', script, String(child.pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  child.once('exit', () => watchdog.stdin.end('\n'));
};

/** A node in a process of its own, which does not outlive the test file. */
export class NodeProcess {
  /** Resolves when the node serves. Stays pending if it exits first. */
  readonly ready: Promise<void>;
  readonly exited: Promise<Exit>;
  protected readonly child: ChildProcess;
  #stdout = '';
  #log = '';

  /** Starts a node with free client and HTTP ports, and waits until it serves. @throws LaunchError */
  static async start(
    dataDir: string,
    flags: readonly string[] = [],
    options: NodeProcessOptions = {},
  ): Promise<NodeProcess> {
    const ports = ['--rpc-addr', '127.0.0.1:0', '--http-addr', '127.0.0.1:0'];
    const node = new NodeProcess(['--data-dir', dataDir, ...ports, ...flags], options);
    const exit = await Promise.race([node.ready, node.exited]);
    if (exit !== undefined) throw new LaunchError(exit.code, exit.log);
    return node;
  }

  /** Starts a node with exactly these flags, without waiting for it. */
  constructor(flags: readonly string[], options: NodeProcessOptions = {}) {
    const { binary = ENTRY, env, execArgv = [], wrapper = [], ipc = false, logLengthMax = Infinity } = options;
    const [command, ...args] = [...wrapper, process.execPath, ...execArgv, binary, 'start', ...flags];
    const child = spawn(command!, args, {
      env: environment(env),
      stdio: ['ignore', 'pipe', 'pipe', ...(ipc ? (['ipc'] as const) : [])],
    });
    this.child = child;
    running.add(this);
    if (child.pid !== undefined) killWithParent(child);
    const appendToLog = (text: string): void => {
      this.#log = (this.#log + text).slice(-logLengthMax);
    };
    child.stderr!.setEncoding('utf8').on('data', appendToLog);
    child.on('error', (error) => appendToLog(`${error}\n`));
    this.ready = new Promise((resolve) =>
      child.stdout!.setEncoding('utf8').on('data', (text: string) => {
        this.#stdout += text;
        if (/norikv ready .*\n/.test(this.#stdout)) resolve();
      }),
    );
    this.exited = new Promise((resolve) =>
      child.once('close', (code, signal) => {
        running.delete(this);
        resolve({ code, signal, log: this.#log });
      }),
    );
  }

  get pid(): number {
    return this.child.pid!;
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

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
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

  /** Closes the pipes that its stdout and stderr write to. */
  stopReading(): void {
    this.child.stdout!.destroy();
    this.child.stderr!.destroy();
  }

  #field(name: string): string {
    const value = new RegExp(` ${name}=(\\S+)`).exec(/norikv ready .*/.exec(this.#stdout)?.[0] ?? '')?.[1];
    if (value === undefined) throw new Error(`The ready line has no ${name}: ${this.readyLine}`);
    return value;
  }
}
