// Sizes libuv's thread pool, which runs a node's slow disk reads and its fsyncs. With io_uring instead, the kernel's
// thread takes a core, and writes halve on a two-core machine.
//
// libuv reads UV_THREADPOOL_SIZE once, when the pool is first used, and starts all threads then. nori-lsm reads the
// same variable to bound its reads, so the variable must never claim more threads than the pool has.
import { access, readdirSync } from 'node:fs';
import { readOrEmpty } from './machine-cores.js';

/** 64 reads in flight, and spare threads for the log. An idle thread costs about 10 KiB. */
const THREADS = 72;
/** libuv's default. */
const THREADS_MIN = 4;
/** libuv's limit. */
const THREADS_MAX = 1024;
/** The share of a limit on threads that the pools may take. libuv aborts the process if it cannot start a thread. */
const THREAD_LIMIT_SHARE = 1 / 4;

type Environment = Readonly<Record<string, string | undefined>>;

/** The lowest limit on threads from the cgroup (`--pids-limit`, `TasksMax=`) and `ulimit -u`; infinite without one. */
export const threadLimit = (read: (path: string) => string = readOrEmpty): number => {
  const ownGroup = /^0::(.*)$/m.exec(read('/proc/self/cgroup'))?.[1] ?? '';
  const limits = [
    ...[ownGroup, '', '/pids'].map((group) => read(`/sys/fs/cgroup${group}/pids.max`)),
    /^Max processes +(\d+)/m.exec(read('/proc/self/limits'))?.[1],
  ];
  return Math.min(...limits.map(Number).filter((limit) => limit > 0));
};

/** The user's pool size. A blank value counts as unset; libuv would start a single thread for it. */
const givenSize = (env: Environment): string | undefined => env.UV_THREADPOOL_SIZE?.trim() || undefined;

/** A warning if libuv does not read the user's pool size as it is written. */
export const threadPoolProblem = (env: Environment): string | undefined => {
  const given = givenSize(env);
  if (given === undefined) return undefined;
  // libuv converts the result of `atoi` to an unsigned number, and clamps it.
  const parsed = Number.parseInt(given, 10) || 1;
  const threads = parsed < 0 ? THREADS_MAX : Math.min(parsed, THREADS_MAX);
  if (threads === Number(given)) return undefined;
  return (
    `UV_THREADPOOL_SIZE is ${JSON.stringify(given)}, but must be a whole number from 1 to ${THREADS_MAX}. ` +
    `The thread pool for disk reads and fsyncs has size ${threads}. Correct or unset the variable, and restart the node.`
  );
};

/** The value of UV_THREADPOOL_SIZE for each of `nodes` nodes that run under the same `limit` on threads. */
export const threadPoolSize = (env: Environment, nodes = 1, limit = threadLimit()): string =>
  givenSize(env) ?? String(Math.max(THREADS_MIN, Math.min(THREADS, Math.floor((limit * THREAD_LIMIT_SHARE) / nodes))));

/** Undefined where there is no /proc. */
const threadCount = (): number | undefined => {
  try {
    return readdirSync('/proc/self/task').length;
  } catch {
    return undefined;
  }
};

/**
 * Starts this process's pool at the size that a node needs. A preloaded module may have started the pool already, so
 * the new threads are counted, and the variable is restored if they are missing. Where threads cannot be counted, the
 * pool keeps its default size.
 */
export const startThreadPool = (): void => {
  const { env } = process;
  const before = threadCount();
  if (before === undefined || givenSize(env) !== undefined) return;
  const original = env.UV_THREADPOOL_SIZE;
  const size = threadPoolSize(env);
  env.UV_THREADPOOL_SIZE = size;
  // Any asynchronous file operation starts the pool before it returns.
  access('/', () => {});
  if (threadCount()! - before >= Number(size)) return;
  if (original === undefined) delete env.UV_THREADPOOL_SIZE;
  else env.UV_THREADPOOL_SIZE = original;
};
