// The SDKs under test: the toolchain that each needs, and how its conformance driver is built and started.
import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type DirectoryLock, nodeFileSystem } from '../../packages/nori-io/src/index.js';
import { until } from '../../packages/nori-testkit/src/index.js';
// @ts-expect-error a script without declarations
import { TOOLCHAINS } from '../../scripts/test/toolchains.mjs';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

export interface Toolchain {
  readonly folder: string;
  /** Whether every tool is installed, runs and is new enough. */
  isUsable(): boolean;
  readonly remedy: string;
  /** Builds the conformance driver. Runs once; later calls get the same result. */
  build(): Promise<unknown>;
  /** Runs the unit tests. */
  test(): Promise<unknown>;
  /** Runs a program that uses the SDK, and returns its output. */
  run(file: string): Promise<string>;
}

export interface TestedClient {
  /** For `NORI_CLIENTS`. */
  readonly id: string;
  readonly name: string;
  /** Absent if Node.js is enough. */
  readonly toolchain?: Toolchain;
  /** The command that starts the driver, from the root of the repository. */
  readonly driver: readonly string[];
  /**
   * What the SDK does not offer: an operation, `tls` options, the `NORIKV_*` `variables`, the `pipeline`,
   * `load balancing` over healthy nodes, `waiting for room` in a full queue, a type
   * that can hold `huge TTLs`, `limited counts`, the `cancellation` of a running call,
   * `increment results` that a program could misuse, or a stream of `cluster views`.
   * Without `levels of calls`, the consistency level belongs to the client.
   * A `short pipeline` holds 4 MiB; in Node.js, that is the option `inFlightBytesMax`.
   * The package norikv-client has its own tests of `certificate faults`.
   */
  readonly without?: readonly string[];
}

/** For a build or a run of unit tests, which may first download and compile all dependencies. */
export const TASK_TIMEOUT_MS = 600_000;

/** Test files run side by side, and two builds of one SDK would write the same files. */
const exclusively = async <T>(id: string, build: () => Promise<T>): Promise<T> => {
  const dir = join(root, 'node_modules/.cache/sdk-builds');
  mkdirSync(dir, { recursive: true });
  let lock: DirectoryLock | undefined;
  const acquire = async (): Promise<boolean> => {
    lock = await nodeFileSystem.lock(join(dir, id)).catch((error) => {
      if (error.code !== 'IO_LOCKED') throw error;
      return undefined;
    });
    return lock !== undefined;
  };
  await until(acquire, { timeoutMs: TASK_TIMEOUT_MS, intervalMs: 200, describe: () => `the build of ${id} ends` });
  return build().finally(() => lock!.release());
};

const toolchain = (id: string): Toolchain => {
  const { isUsable, remedy } = TOOLCHAINS[id] as Pick<Toolchain, 'isUsable' | 'remedy'>;
  const folder = `clients/${id}`;
  const run = async (...task: string[]): Promise<string> => {
    const args = [`${folder}/tasks.sh`, ...task];
    try {
      const options = { cwd: root, timeout: 0.9 * TASK_TIMEOUT_MS, maxBuffer: 2 ** 26 };
      return (await promisify(execFile)('sh', args, options)).stdout;
    } catch (error) {
      const { stdout, stderr } = error as { stdout?: string; stderr?: string };
      throw new Error(`${args.join(' ')} failed${isUsable() ? '' : `; ${remedy}`}\n${stdout}${stderr}`);
    }
  };
  let built = process.env.NORI_PREPARED === '1' ? Promise.resolve('') : undefined;
  const build = () => (built ??= exclusively(id, () => run('build')));
  // Each task would build what it lacks, but without the lock.
  return {
    folder,
    isUsable,
    remedy,
    build,
    test: () => build().then(() => run('test')),
    run: (file) => build().then(() => run('run', file)),
  };
};

const GO = toolchain('go');
const PYTHON = toolchain('python');
const JAVA = toolchain('java');

const python = (client: string): string[] => [
  ...['env', 'PYTHONPATH=clients/python/src'],
  ...['clients/python/.venv/bin/python', 'clients/python/conformance.py', client],
];
const node = (entry: string): string[] => [process.execPath, 'test/clients/node-driver.mjs', entry];

const ALL: readonly TestedClient[] = [
  {
    id: 'node',
    name: 'norikv-client',
    driver: node('index'),
    without: ['certificate faults', 'waiting for room', 'limited counts', 'short pipeline'],
  },
  {
    id: 'web',
    name: 'norikv-client/web',
    driver: node('web'),
    without: [
      'batch',
      'upgrade',
      'tls',
      'certificate faults',
      'variables',
      'pipeline',
      'short pipeline',
      'load balancing',
      'cluster views',
      'waiting for room',
      'limited counts',
    ],
  },
  {
    id: 'go',
    name: 'Go',
    toolchain: GO,
    driver: ['clients/go/dist/conformance'],
    without: ['huge TTLs', 'increment results'],
  },
  {
    id: 'python',
    name: 'Python, asyncio',
    toolchain: PYTHON,
    driver: python('asyncio'),
    without: ['limited counts', 'cluster views'],
  },
  {
    id: 'python',
    name: 'Python, threads',
    toolchain: PYTHON,
    driver: python('threads'),
    without: ['limited counts', 'cancellation', 'cluster views'],
  },
  {
    id: 'java',
    name: 'Java',
    toolchain: JAVA,
    driver: ['java', '@clients/java/target/driver.args'],
    without: ['setJson', 'increment results', 'levels of calls'],
  },
];

const selected = process.env.NORI_CLIENTS?.toLowerCase().match(/[^\s,]+/g) ?? ALL.map(({ id }) => id);
const unknown = selected.find((name) => !ALL.some(({ id }) => id === name));
if (unknown !== undefined)
  throw new Error(`NORI_CLIENTS has the unknown SDK ${unknown}; use node, web, go, python or java`);

export const CLIENTS: readonly TestedClient[] = ALL.filter(({ id }) => selected.includes(id));

/** For costly tests of what uses a stream: one client of each SDK whose tools are installed. */
export const pipelinedSdks = (): readonly TestedClient[] =>
  [...new Map(CLIENTS.toReversed().map((client) => [client.id, client])).values()].filter(
    ({ toolchain, without }) =>
      !without?.includes('pipeline') && !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)),
  );
