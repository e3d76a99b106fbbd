// Runs background tasks in worker threads. Flushes, compactions and exports each have their own thread, so a flush
// never waits for a compaction. These threads have a low priority. An unprivileged thread cannot raise its priority
// again, so urgent flushes and compactions run on a second thread each, at normal priority.
//
// On one core, a busy event loop leaves a flush of low priority too little time, and an urgent one takes half of the
// core. Either delays writes. So all flushes there run on one thread of medium priority, as do urgent compactions.
//
// All databases in the process share the threads. A thread starts on demand, does not keep the process alive while
// idle, and stops on `releaseMemory` or when the last database closes.
//
// This file stays next to lsm-worker.ts, because it locates the worker script by a relative path.

import { fileURLToPath } from 'node:url';
import type { Worker } from 'node:worker_threads';
import { builtinModule, closeZlibGate, Keyring } from 'nori-io';
import { type ErrorText, LsmError, type LsmErrorCode } from './base/errors.js';
import type { KeyDirectoryTask, KeyFileTask, Task, TaskExecutor, TaskResult } from './base/task.js';

/** Added to a thread's niceness. Beside a busy event loop, it gets a half, a quarter or a tenth of their core. */
const NICENESS = { urgent: 0, medium: 5, low: 10 } as const;

/** The process may be pinned at any time. */
const nicenessOf = (kind: Task['kind'], isUrgent = false): number => {
  const hasOneCore = builtinModule('node:os').availableParallelism() === 1;
  if (hasOneCore && (isUrgent || kind === 'flush')) return NICENESS.medium;
  return isUrgent ? NICENESS.urgent : NICENESS.low;
};

/** The message to a worker thread. */
export interface TaskRequest {
  readonly id: number;
  readonly task: Task | KeyFileTask | KeyDirectoryTask;
}
/** The `workerData` of a worker thread. */
export interface ThreadData {
  readonly niceness: number;
  readonly zlibGate: Int32Array;
}
export type TaskReply =
  | { readonly id: number; readonly result: TaskResult }
  | {
      readonly id: number;
      readonly error: ErrorText & {
        readonly code: string;
        readonly file?: string | undefined;
        readonly offset?: number | undefined;
        /** The `code` of the error's cause. */
        readonly reason: string;
      };
    };

interface Pending {
  readonly resolve: (result: TaskResult) => void;
  readonly reject: (error: Error) => void;
}

/**
 * Workers inherit the process's options, and `--input-type` makes them reject a script file. Passing all other options
 * is not possible, because V8 options are rejected in `execArgv`. So pass none.
 */
const threadOptions = (): { execArgv?: string[] } =>
  process.execArgv.some((option) => option.startsWith('--input-type')) ? { execArgv: [] } : {};

/** The gates of the running threads. The exit of the process terminates them wherever they are. */
const zlibGates = new Set<Int32Array>();
const closeZlibGates = (): void => {
  for (const gate of zlibGates) closeZlibGate(gate);
};

/** One worker thread and its pending tasks. */
class Thread {
  readonly #worker: Worker;
  readonly #pending = new Map<number, Pending>();
  readonly #zlibGate = new Int32Array(new SharedArrayBuffer(4));
  #nextId = 1;

  /**
   * @param entry the worker script
   * @param ended called when the thread can accept no more tasks
   */
  constructor(entry: string, niceness: number, ended: () => void) {
    const workerData: ThreadData = { niceness, zlibGate: this.#zlibGate };
    const worker = new (builtinModule('node:worker_threads').Worker)(entry, {
      name: 'nori-lsm',
      workerData,
      ...threadOptions(),
    });
    this.#worker = worker;
    if (zlibGates.size === 0) process.on('exit', closeZlibGates);
    zlibGates.add(this.#zlibGate);
    worker.on('message', (reply: TaskReply) => this.#settle(reply));
    const fail = (cause: unknown): void => {
      zlibGates.delete(this.#zlibGate);
      if (zlibGates.size === 0) process.off('exit', closeZlibGates);
      ended();
      const pending = [...this.#pending.values()];
      this.#pending.clear();
      for (const { reject } of pending) {
        reject(
          new LsmError('LSM_IO_FAILED', 'A nori-lsm worker thread exited. The next task starts a new one.', { cause }),
        );
      }
    };
    worker.on('error', fail);
    worker.on('exit', (exitCode) => fail(new Error(`exit code ${exitCode}`)));
    worker.unref();
  }

  run(task: TaskRequest['task']): Promise<TaskResult> {
    this.#worker.ref();
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#pending.set(id, { resolve, reject });
      // Text does not depend on the runtime's support for posting a `KeyObject`.
      const keys = task.encryptionKeys && { encryptionKeys: Keyring.from(task.encryptionKeys).reveal() };
      this.#worker.postMessage({ id, task: keys ? { ...task, ...keys } : task } satisfies TaskRequest);
    });
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  stop(): void {
    closeZlibGate(this.#zlibGate);
    void this.#worker.terminate();
  }

  #settle(reply: TaskReply): void {
    const pending = this.#pending.get(reply.id);
    this.#pending.delete(reply.id);
    if (this.#pending.size === 0) this.#worker.unref();
    if (pending === undefined) return;
    if ('result' in reply) pending.resolve(reply.result);
    else pending.reject(errorOf(reply.error));
  }
}

/** Runs the tasks of one kind and priority on a lazily started thread. */
class Lane {
  readonly #entry: string;
  readonly #niceness: number;
  #thread: Thread | undefined;

  constructor(entry: string, niceness: number) {
    this.#entry = entry;
    this.#niceness = niceness;
  }

  run(task: TaskRequest['task']): Promise<TaskResult> {
    return this.#started().run(task);
  }

  prepare(): void {
    this.#started();
  }

  stop(): void {
    this.#thread?.stop();
    this.#thread = undefined;
  }

  stopIfIdle(): void {
    if (this.#thread?.isIdle) this.stop();
  }

  #started(): Thread {
    if (this.#thread !== undefined) return this.#thread;
    const thread = new Thread(this.#entry, this.#niceness, () => {
      if (this.#thread === thread) this.#thread = undefined;
    });
    this.#thread = thread;
    return thread;
  }
}

class WorkerExecutor implements TaskExecutor {
  readonly #entry: string;
  readonly #lanes = new Map<string, Lane>();
  #users = 0;

  constructor(entry: string) {
    this.#entry = entry;
  }

  async run(task: Task): Promise<TaskResult> {
    return this.#lane(task.kind, task.isUrgent).run(task);
  }

  /** Builds are short and rare, so they share the thread of exports. */
  async buildKeyFile(task: KeyFileTask): Promise<TaskResult> {
    return this.#lane('export').run(task);
  }

  async buildKeyDirectory(task: KeyDirectoryTask): Promise<TaskResult> {
    return this.#lane('export').run(task);
  }

  prepare(): void {
    if (this.#users > 0) this.#lane('flush').prepare();
  }

  releaseMemory(): void {
    for (const lane of this.#lanes.values()) lane.stopIfIdle();
  }

  acquire(): void {
    this.#users++;
  }

  release(): void {
    if (--this.#users > 0) return;
    for (const lane of this.#lanes.values()) lane.stop();
  }

  #lane(kind: Task['kind'], isUrgent?: boolean): Lane {
    const niceness = nicenessOf(kind, isUrgent);
    const name = `${kind} ${niceness}`;
    const lane = this.#lanes.get(name) ?? new Lane(this.#entry, niceness);
    this.#lanes.set(name, lane);
    return lane;
  }
}

/**
 * The expected URL of the worker script. It is written as one literal expression so that file tracers, such as those of
 * Next.js and Vercel, find it. webpack must ignore it, or it would copy the script as an asset without its imports.
 */
const besideThis = (): string | undefined =>
  import.meta.url === undefined
    ? undefined
    : new URL(/* webpackIgnore: true */ /* @vite-ignore */ './lsm-worker.js', import.meta.url).href;

let shared: WorkerExecutor | undefined;

/**
 * Returns the process-wide executor that runs tasks in worker threads on the real file system.
 * @throws LsmError `LSM_INVALID_OPTIONS` if the worker script is missing, so that this fails before the first flush
 */
export const workerExecutor = (): TaskExecutor =>
  (shared ??= new WorkerExecutor(workerEntry(besideThis(), builtinModule('node:fs').existsSync)));

const errorOf = ({
  code,
  file,
  offset,
  reason,
  ...text
}: Extract<TaskReply, { error: unknown }>['error']): LsmError => {
  const cause = reason === '' ? undefined : Object.assign(new Error(text.message), { code: reason });
  return new LsmError(code as LsmErrorCode, text, { file, offset, cause });
};

const PLACES = ['./lsm-worker.js', './lsm-worker.cjs', './lsm-worker.mjs', '../dist/lsm-worker.js'] as const;
/** Electron puts files that are excluded from `app.asar` in `app.asar.unpacked`. */
const ARCHIVE = /\.asar(?=[\\/])/;

/**
 * Finds the worker script. It is next to the built or bundled module, or in dist/ when running from source. An
 * application that bundles nori-lsm must also bundle `nori-lsm/lsm-worker`: see "Bundling" in the README.
 * @param moduleUrl `import.meta.url` of a module next to the script; undefined in CommonJS bundles
 * @throws LsmError `LSM_INVALID_OPTIONS` if the script is not found
 */
export const workerEntry = (moduleUrl: string | undefined, exists: (path: string) => boolean): string => {
  if (moduleUrl?.startsWith('file:')) {
    for (const place of PLACES) {
      const path = fileURLToPath(new URL(place, moduleUrl));
      for (const each of new Set([path.replace(ARCHIVE, '.asar.unpacked'), path])) if (exists(each)) return each;
    }
  }
  const from = moduleUrl === undefined ? 'a module without import.meta.url' : moduleUrl;
  throw new LsmError(
    'LSM_INVALID_OPTIONS',
    `Cannot find the worker script lsm-worker.js next to ${from}. If you bundle nori-lsm, also bundle ` +
      'nori-lsm/lsm-worker into the same directory; in the norikv package, it is norikv/lsm/lsm-worker. ' +
      'With webpack, set importMeta: false. With Next.js, add ' +
      'node_modules/nori-lsm/dist to outputFileTracingIncludes. See Bundling in the README of nori-lsm. ' +
      'Alternatively, pass executor: inlineExecutor(…). In a checkout, build the package.',
  );
};
