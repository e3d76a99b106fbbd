// Servers that hold all keys of the `cluster` and `grpc` tables: fresh ones, or ones that earlier rows have used.
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSecondsOf } from '../process-stats.mjs';
import { removeDirectory, syncDisks, temporaryPath } from '../storage/children.mjs';
import { generate } from './generate.mjs';
import { openNori } from './nori-cluster.mjs';
import { openEtcd, openRedis } from './peers.mjs';

const KEYS = 100_000;
const VALUE_BYTES = 1024;
const PRELOAD = { task: 'write-all', operation: 'put', callers: 512, clients: 16 };
/** Time for the flushes and compactions of the preload to finish. */
const SETTLE_MS = 3000;
/** Reused servers count as idle once they use less than `cores` together, or after `samplesMax` samples. */
const IDLE = { cores: 0.25, sampleMs: 500, samplesMax: 30 };

const OPEN = { nori: openNori, etcd: openEtcd, etcd3: openEtcd, redis: openRedis };

/** The part of a job that describes the data. */
export const dataOf = ({ quick, valueBytes = VALUE_BYTES }) => ({ keys: quick ? KEYS / 10 : KEYS, valueBytes });

/** Starts and preloads servers. Returns `{ cluster, nodes, close() }`. */
const open = async (store, nodes, plan) => {
  const dir = temporaryPath(store);
  const servers = [];
  const close = async () => {
    // Under a profiler, the servers need a clean exit to write their profiles.
    await Promise.all(servers.map((server) => server.end(plan.execArgvOf === undefined ? 'SIGKILL' : 'SIGTERM')));
    removeDirectory(dirname(dir));
  };
  try {
    mkdirSync(dir, { recursive: true });
    syncDisks();
    const execArgv = (name) => plan.execArgvOf?.(name) ?? [];
    const cluster = await OPEN[store]({ nodes, dir, servers, execArgv, measuresMemory: plan.measuresMemory });
    await generate(store, { ...dataOf(plan), ...PRELOAD, endpoints: cluster.endpoints }, servers);
    await cluster.settle();
    await sleep(plan.quick ? SETTLE_MS / 3 : SETTLE_MS);
    return { cluster, nodes, close };
  } catch (error) {
    await close();
    throw error;
  }
};

/** The servers that `--reuse-servers` keeps running, by the function that starts them. */
const kept = new Map();

const closeKept = async (shouldClose) => {
  for (const [kind, entry] of kept) {
    if (!shouldClose(entry)) continue;
    kept.delete(kind);
    await entry.close();
  }
};

/** Waits for the compactions that one store's row left behind, so that they do not slow down the next store. */
const untilKeptAreIdle = async () => {
  const servers = [...kept.values()].flatMap(({ cluster }) => cluster.servers);
  const cpuSeconds = () => servers.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
  for (let sample = 0; sample < IDLE.samplesMax && servers.length > 0; sample++) {
    const before = cpuSeconds();
    await sleep(IDLE.sampleMs);
    if (cpuSeconds() - before < (IDLE.cores * IDLE.sampleMs) / 1000) break;
  }
  syncDisks();
};

/** Runs `use(cluster)` on fresh servers, with no others running. */
export const withCluster = async (store, nodes, plan, use) => {
  await closeKept(() => true);
  const { cluster, close } = await open(store, nodes, plan);
  try {
    return await use(cluster);
  } finally {
    await close();
  }
};

/** The same for a workload that leaves the servers healthy. With `plan.reuseServers`, they are kept for the next. */
export const withReusableCluster = async (store, nodes, plan, use) => {
  if (!plan.reuseServers) return withCluster(store, nodes, plan, use);
  await closeKept((entry) => entry.nodes !== nodes);
  await untilKeptAreIdle();
  const kind = OPEN[store];
  if (!kept.has(kind)) kept.set(kind, await open(store, nodes, plan));
  const { cluster } = kept.get(kind);
  try {
    await cluster.settle();
    return await use(cluster);
  } catch (error) {
    await closeKept((entry) => entry.cluster === cluster);
    throw error;
  }
};
