// Sizes libuv's thread pool, which runs a node's slow disk reads and its fsyncs. With io_uring instead, the kernel's
// thread takes a core, and writes halve on a two-core machine.
//
// libuv reads UV_THREADPOOL_SIZE once, when the pool is first used, and starts all threads then. nori-lsm reads the
// same variable to bound its reads, so the variable must never claim more threads than the pool has.
import { access, readdirSync } from 'node:fs';
import { cgroupDirs, lowestLimit, type ReadText, readOrEmpty } from '../../config/cgroup.js';

/** 64 reads in flight, and further threads for the log. An idle thread costs about 10 KiB. */
const THREADS = 72;
/** libuv's default. */
const THREADS_MIN = 4;
/** However many workers divide the pool, each can read from the disk while it syncs its log. */
const WORKER_THREADS_MIN = 8;
/** The threads of a whole node. It is set together with UV_THREADPOOL_SIZE, unless the user has chosen that. */
const NODE_THREADS = 'NORI_NODE_THREADS';
/** libuv's limit. */
const THREADS_MAX = 1024;
/** The share of a limit on threads that the pools may take. libuv aborts the process if it cannot start a thread. */
const THREAD_LIMIT_SHARE = 1 / 4;

type Environment = Readonly<Record<string, string | undefined>>;

/** The lowest limit on threads from the cgroup (`--pids-limit`, `TasksMax=`) and `ulimit -u`; infinite without one. */
export const threadLimit = (read: ReadText = readOrEmpty): number =>
  lowestLimit([
    ...cgroupDirs('pids', read).map((dir) => read(`${dir}/pids.max`)),
    /^Max processes +(\d+)/m.exec(read('/proc/self/limits'))?.[1],
  ]);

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

/** The variables to add for the first process of each of `nodes` nodes. A supervisor reads no tables. */
export const nodePoolVariables = (env: Environment, isSupervisor: boolean, nodes = 1): Environment => {
  if (givenSize(env) !== undefined) return {};
  const size = threadPoolSize(env, nodes);
  return { UV_THREADPOOL_SIZE: isSupervisor ? String(THREADS_MIN) : size, [NODE_THREADS]: size };
};

/** The pool size of each worker, given the supervisor's environment. The user's size is not divided. */
export const workerPoolSize = (env: Environment, workers: number, limit = threadLimit()): string => {
  const given = givenSize(env);
  const ofNode = env[NODE_THREADS];
  if (given !== undefined && ofNode === undefined) return given;
  const share = Math.max(WORKER_THREADS_MIN, Math.floor((Number(ofNode) || THREADS) / workers));
  return String(Math.min(share, Number(threadPoolSize({}, workers, limit))));
};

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
export const startThreadPool = (isSupervisor: boolean): void => {
  const { env } = process;
  const before = threadCount();
  if (before === undefined || givenSize(env) !== undefined) return;
  const original = env.UV_THREADPOOL_SIZE;
  Object.assign(env, nodePoolVariables(env, isSupervisor));
  // Any asynchronous file operation starts the pool before it returns.
  access('/', () => {});
  if (threadCount()! - before >= Number(env.UV_THREADPOOL_SIZE)) return;
  if (original === undefined) delete env.UV_THREADPOOL_SIZE;
  else env.UV_THREADPOOL_SIZE = original;
};
