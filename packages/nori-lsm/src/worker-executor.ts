// Adapter: runs background tasks in worker threads, one for flushes, one for compactions and one for exports, so that a flush never waits
// for a long compaction. Threads are shared by all databases of the process, start with the first task or shortly before, do not
// keep the process alive while idle, and end when the last database is closed, or when one of them gives memory back.
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { LsmError, type LsmErrorCode } from './base/errors.js';
import type { Task, TaskExecutor, TaskResult } from './base/task.js';

/** What goes to the thread and what comes back. */
export interface TaskRequest {
  readonly id: number;
  readonly task: Task;
}
export type TaskReply =
  | { readonly id: number; readonly result: TaskResult }
  | {
      readonly id: number;
      readonly error: {
        readonly code: string;
        readonly message: string;
        readonly file?: string | undefined;
        readonly offset?: number | undefined;
        /** Code of its cause. */
        readonly reason: string;
      };
    };

interface Pending {
  readonly resolve: (result: TaskResult) => void;
  readonly reject: (error: Error) => void;
}

/**
 * Threads have the options of the process, and one of a program given as text (`node --input-type=module -e …`) refuses to run a file.
 * They cannot be had without that one alone: options of V8 among them would be refused if given.
 */
const threadOptions = (): { execArgv?: string[] } =>
  process.execArgv.some((option) => option.startsWith('--input-type')) ? { execArgv: [] } : {};

/** One thread and the tasks it was given. */
class Thread {
  readonly #worker: Worker;
  readonly #pending = new Map<number, Pending>();
  #nextId = 1;

  /**
   * @param entry the file it runs
   * @param ended called when it can take no more tasks
   */
  constructor(entry: string, ended: () => void) {
    const worker = new Worker(entry, { name: 'nori-lsm', ...threadOptions() });
    this.#worker = worker;
    worker.on('message', (reply: TaskReply) => this.#settle(reply));
    const fail = (cause: unknown): void => {
      ended();
      const pending = [...this.#pending.values()];
      this.#pending.clear();
      for (const { reject } of pending) {
        reject(new LsmError('LSM_IO_FAILED', 'The worker thread of nori-lsm ended; a new one is started.', { cause }));
      }
    };
    worker.on('error', fail);
    worker.on('exit', (exitCode) => fail(new Error(`exit code ${exitCode}`)));
    worker.unref();
  }

  run(task: Task): Promise<TaskResult> {
    this.#worker.ref();
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#pending.set(id, { resolve, reject });
      this.#worker.postMessage({ id, task } satisfies TaskRequest);
    });
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  stop(): void {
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

/** Tasks of one kind, and their thread while there is one. */
class Lane {
  readonly #entry: string;
  #thread: Thread | undefined;

  constructor(entry: string) {
    this.#entry = entry;
  }

  run(task: Task): Promise<TaskResult> {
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
    const thread = new Thread(this.#entry, () => {
      if (this.#thread === thread) this.#thread = undefined;
    });
    this.#thread = thread;
    return thread;
  }
}

/** The threads and who uses them. */
class WorkerExecutor implements TaskExecutor {
  readonly #flushes: Lane;
  readonly #compactions: Lane;
  readonly #exports: Lane;
  #users = 0;

  constructor(entry: string) {
    this.#flushes = new Lane(entry);
    this.#compactions = new Lane(entry);
    this.#exports = new Lane(entry);
  }

  async run(task: Task): Promise<TaskResult> {
    const lane = { flush: this.#flushes, compact: this.#compactions, export: this.#exports }[task.kind];
    return lane.run(task);
  }

  prepare(): void {
    if (this.#users > 0) this.#flushes.prepare();
  }

  releaseMemory(): void {
    for (const lane of [this.#flushes, this.#compactions, this.#exports]) lane.stopIfIdle();
  }

  acquire(): void {
    this.#users++;
  }

  release(): void {
    if (--this.#users > 0) return;
    this.#flushes.stop();
    this.#compactions.stop();
    this.#exports.stop();
  }
}

/**
 * Where the file that threads run should be. Written out as a whole: so tools see it that ship only the files a program needs, as those of
 * Next.js and Vercel do. webpack would take it for an asset and leave behind what it imports.
 */
const besideThis = (): string | undefined =>
  import.meta.url === undefined
    ? undefined
    : new URL(/* webpackIgnore: true */ /* @vite-ignore */ './lsm-worker.js', import.meta.url).href;

let shared: WorkerExecutor | undefined;

/**
 * The executor with worker threads on the real file system, shared by the whole process.
 * @throws LsmError `LSM_INVALID_OPTIONS` if the file that threads run is missing: told now, not by the first flush
 */
export const workerExecutor = (): TaskExecutor =>
  (shared ??= new WorkerExecutor(workerEntry(besideThis(), existsSync)));

const errorOf = ({
  code,
  message,
  file,
  offset,
  reason,
}: Extract<TaskReply, { error: unknown }>['error']): LsmError => {
  const cause = reason === '' ? undefined : Object.assign(new Error(message), { code: reason });
  return new LsmError(code as LsmErrorCode, message, { file, offset, cause });
};

const PLACES = ['./lsm-worker.js', './lsm-worker.cjs', './lsm-worker.mjs', '../dist/lsm-worker.js'] as const;
/** What an Electron application keeps out of `app.asar` lies in `app.asar.unpacked`. */
const ARCHIVE = /\.asar(?=[\\/])/;

/**
 * @param moduleUrl `import.meta.url` of the module that starts the thread, or of any beside it; undefined in bundles in CommonJS
 * @param exists whether there is a file
 * @throws LsmError `LSM_INVALID_OPTIONS` if it is in none of its places: the default of `executor` cannot be used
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
    `The file that worker threads run, lsm-worker.js, is not beside the code that needs it (${from}). If you bundle nori-lsm, ` +
      'bundle nori-lsm/lsm-worker beside it, with webpack under importMeta: false; with Next.js name node_modules/nori-lsm/dist in ' +
      'outputFileTracingIncludes (see Bundling in the README of nori-lsm). Or pass executor: inlineExecutor(…). In a checkout, build the package.',
  );
};
