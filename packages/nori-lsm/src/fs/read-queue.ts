import { type FileSystem, ReadThreads } from 'nori-io';
import { isRealFileSystem } from './encryption.js';

const POOL_THREADS_DEFAULT = 4;
const POOL_THREADS_MAX = 1024;
const RESERVED_THREADS_MAX = 4;

interface Waiter {
  readonly start: () => void;
  next: Waiter | undefined;
}

/**
 * Limits the asynchronous reads in flight. Others wait here in FIFO order, and not in libuv's thread pool, where a WAL
 * write or fsync would queue up behind them. Callers bound the length of the queue, because each waits for its reads.
 */
export class ReadQueue {
  readonly concurrentMax: number;
  readonly threads: ReadThreads | undefined;
  #free: number;
  #first: Waiter | undefined;
  #last: Waiter | undefined;

  /** @param threads perform the reads instead of the thread pool */
  constructor(concurrentMax: number, threads?: ReadThreads) {
    this.threads = threads;
    this.concurrentMax = concurrentMax;
    this.#free = concurrentMax;
  }

  /** Whether an optional read could start now, and still leave a slot for one that is needed. */
  get hasFreeSlot(): boolean {
    return this.#free > 1;
  }

  /** Calls `start` when a read may begin, which may be at once. It must not throw, and must lead to one `finished`. */
  add(start: () => void): void {
    if (this.#free > 0) {
      this.#free--;
      start();
      return;
    }
    const waiter: Waiter = { start, next: undefined };
    if (this.#last === undefined) this.#first = waiter;
    else this.#last.next = waiter;
    this.#last = waiter;
  }

  /** Passes the slot of a finished read to the next one. */
  finished(): void {
    const waiter = this.#first;
    if (waiter === undefined) {
      this.#free++;
      return;
    }
    this.#first = waiter.next;
    if (this.#first === undefined) this.#last = undefined;
    waiter.start();
  }
}

let shared: ReadQueue | undefined;

/** The queue for a database. By default, databases on the real file system share one, as they share the thread pool. */
export const readQueueFor = (fs: FileSystem, concurrentMax: number | undefined): ReadQueue => {
  if (concurrentMax !== undefined) return new ReadQueue(concurrentMax);
  const own = new ReadQueue(defaultReadLimit(process.env.UV_THREADPOOL_SIZE));
  return isRealFileSystem(fs) ? (shared ??= own) : own;
};

let ofThreads: ReadQueue | undefined;

/** The queue for the {@link ReadThreads} that all databases share. */
export const readThreadQueue = (): ReadQueue => {
  if (ofThreads !== undefined) return ofThreads;
  const threads = new ReadThreads();
  return (ofThreads = new ReadQueue(threads.concurrentMax, threads));
};

/**
 * Leaves a quarter of the thread pool, and at most four threads, to other work.
 * @param poolSize the value of `UV_THREADPOOL_SIZE`
 */
export const defaultReadLimit = (poolSize: string | undefined): number => {
  // libuv starts one thread if the value is 0 or not a number.
  const asked = poolSize === undefined ? POOL_THREADS_DEFAULT : Number.parseInt(poolSize, 10) || 1;
  const threads = Math.min(asked, POOL_THREADS_MAX);
  return Math.max(1, threads - Math.min(RESERVED_THREADS_MAX, Math.ceil(threads / 4)));
};
