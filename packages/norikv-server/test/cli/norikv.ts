// Runs the published entry point of the norikv command in a child process. Needs a built package.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The published entry point. */
export const ENTRY = fileURLToPath(new URL('../../bin/norikv.js', import.meta.url));

/** The environment for commands, without the caller's NORIKV_* variables. */
const environment = (extra: Readonly<Record<string, string>>): NodeJS.ProcessEnv => ({
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('NORIKV_'))),
  ...extra,
});

/** Starts a command. The caller must end it. */
export const launch = (
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  by: readonly string[] = [],
): ChildProcessWithoutNullStreams => {
  const [command, ...rest] = [...by, ENTRY, ...args];
  return spawn(command!, rest, { env: environment(env), stdio: 'pipe' });
};

const launchIntoFile = (path: string, args: readonly string[], env: Readonly<Record<string, string>> = {}) =>
  spawn('sh', ['-c', 'ulimit -f 16; exec "$@" > "$0"', path, ENTRY, ...args], { env: environment(env), stdio: 'pipe' });

export interface Finished {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly text: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: Uint8Array;
  /** Leaves stdin open after the input. */
  readonly isEndless?: boolean;
  /** Redirects stdout to this file, which is limited to 16 KiB. */
  readonly smallFile?: string;
}

/** Runs a command to its end. */
export const norikv = async (args: readonly string[], options: RunOptions = {}): Promise<Finished> => {
  const { env, smallFile } = options;
  const child = smallFile === undefined ? launch(args, env) : launchIntoFile(smallFile, args, env);
  const stdout: Buffer[] = [];
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk));
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    stderr += chunk;
  });
  // A command that refuses its arguments does not read its input.
  child.stdin.on('error', () => undefined);
  child.stdin.write(options.input ?? new Uint8Array());
  if (!options.isEndless) child.stdin.end();
  const [code] = (await once(child, 'close')) as [number | null];
  const bytes = Buffer.concat(stdout);
  return { code, stdout: bytes, text: bytes.toString('utf8'), stderr };
};

/** Runs a command, closes its stdout after the first bytes, and waits for its end. */
export const norikvCutOff = async (args: readonly string[]): Promise<{ code: number | null; stderr: string }> => {
  const child = launch(args);
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    stderr += chunk;
  });
  child.stdout.once('data', () => child.stdout.destroy());
  const [code] = (await once(child, 'exit')) as [number | null];
  return { code, stderr };
};

/** A node in a process of its own. */
export class NodeProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #exit: Promise<number | null>;
  #stderr = '';
  /** Fields of the ready line. */
  readonly ready: Readonly<Record<string, string>> = {};
  readyLine = '';

  private constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child;
    this.#exit = once(child, 'exit').then(([code]) => code as number | null);
    child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
      this.#stderr += chunk;
    });
  }

  /** Starts a node on free ports and waits for its ready line. @param by a wrapper command, such as nohup */
  static async start(dataDir: string, flags: readonly string[] = [], by: readonly string[] = []): Promise<NodeProcess> {
    const ports = ['--rpc-addr', '127.0.0.1:0', '--http-addr', '127.0.0.1:0'];
    const node = new NodeProcess(launch(['start', '--data-dir', dataDir, ...ports, ...flags], {}, by));
    const line = await Promise.race([node.#firstLine(), node.#exit.then(() => undefined)]);
    if (line === undefined) throw new Error(`The node did not start: ${node.#stderr}`);
    node.readyLine = line;
    Object.assign(
      node.ready,
      Object.fromEntries([...line.matchAll(/(\w+)=(\S+)/g)].map(([, name, value]) => [name, value])),
    );
    return node;
  }

  get rpc(): string {
    return this.ready.rpc ?? '';
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get stderr(): string {
    return this.#stderr;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Closes the pipes that its stdout and stderr write to. */
  stopReading(): void {
    this.#child.stdout.destroy();
    this.#child.stderr.destroy();
  }

  /** Sends a signal and waits for the end; returns the exit code, null if a signal ended it. */
  async end(...signals: readonly NodeJS.Signals[]): Promise<number | null> {
    for (const signal of signals) this.#child.kill(signal);
    return this.#exit;
  }

  #firstLine(): Promise<string> {
    return new Promise((resolve) => {
      let text = '';
      this.#child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
        const end = text.indexOf('\n');
        if (end >= 0) resolve(text.slice(0, end));
      });
    });
  }
}

/** Runs `use` with a new directory, which is removed afterwards. */
export const withDirectory = async <T>(use: (dir: string) => Promise<T>): Promise<T> => {
  const dir = await mkdtemp(join(tmpdir(), 'norikv-cli-'));
  try {
    return await use(dir);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
};
