// Starts the servers of a variant: this build, a peer, another build or other settings. Workloads can share them.
import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from 'nori-testkit';
import { runCommand } from '../backup/commands.mjs';
import { childrenOf, cpuSecondsOf } from '../process-stats.mjs';
import { sum } from '../runner/compare.mjs';
import { MANY_GROUPS, SPREAD_GROUPS } from '../runner/peers.mjs';
import { removeDirectory, syncDisks, temporaryPath } from '../storage/children.mjs';
import { openNori } from './nori-cluster.mjs';
import { openPeerProxies } from './peer-delay.mjs';
import { openEtcd, openRedis } from './peers.mjs';
import { createCertificates } from './security.mjs';
import { stopServers } from './servers.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */

/** What the manual plans for each worker. */
const WORKER_MIB = 1024;
const PORTS_PER_WORKER = 3;
const OPEN_PEER = { etcd: openEtcd, redis: openRedis };
/** Prints an encryption key that is no secret. A restore runs it three times, so it must start quickly. */
export const KEY_COMMAND = "sh -c 'head -c 32 /dev/zero | base64'";
/** The variants that are named after a setting. */
const PRESETS = {
  auto: { 'leader-placement': 'auto' },
  spread: { 'leader-placement': 'spread' },
  gather: { 'leader-placement': 'gather' },
  encrypted: { 'encryption-key-command': KEY_COMMAND },
  compressed: { compression: 'lz4' },
  uncompressed: { compression: 'none' },
  one: { workers: 1 },
  [MANY_GROUPS]: { 'replication-groups': 24 },
  [SPREAD_GROUPS]: { 'replication-groups': 24, 'leader-placement': 'spread' },
};
const IDLE = { cores: 0.15, coresPerProcess: 0.03, sampleMs: 200 };

const open = new Set();
const shared = new Map();
let sharedScope;

/** @type {(variant: string) => string} The kind of client that a variant needs. */
export const storeOf = (variant) => (variant in OPEN_PEER ? variant : 'nori');

/** @type {(server: { pid: number }) => number[]} */
export const processesOf = ({ pid }) => [pid, ...childrenOf(pid)];

/** @type {(variant: string, plan: Plan) => Promise<object>} The options of `openNori`. */
export const nodeOptionsOf = async (variant, plan) => {
  const other = variant === 'other' ? plan.other : {};
  const own = variant === plan.variants[0] && plan.own;
  const settings = { workers: plan.workers, ...plan.settings, ...PRESETS[variant], ...own, ...other.settings };
  const workers = Number(settings.workers ?? 1);
  if (workers > 1 && plan.roundTripMs !== undefined) throw new Error('a delay between nodes needs workers=1');
  if (settings.workers !== undefined) settings['memory-budget'] ??= `${workers * WORKER_MIB}MiB`;
  const common = Object.entries(settings).flatMap(([name, value]) => (value === undefined ? [] : `--${name}=${value}`));
  const ranges = {};
  for (let node = 1; workers > 1 && node <= plan.nodes; node++) {
    const ports = await freePorts(workers * PORTS_PER_WORKER, { consecutive: true });
    ranges[`n${node}`] = `--worker-ports=${ports[0]}-${ports.at(-1)}`;
  }
  const flags = (name) => common.concat(ranges[name] ?? [], plan.flagsOf?.(name) ?? []);
  const env = variant === 'undelayed' ? undefined : plan.env;
  return { root: other.root ?? plan.root, flags, workers, env, execArgv: plan.execArgvOf };
};

/** @type {(cluster: any, factor: number) => Promise<number>} Returns the seconds until all replicas voted. */
export const setReplicas = async (cluster, factor) => {
  const { seconds } = await runCommand(['replicas', String(factor), '--endpoints', cluster.endpoints.join(',')]);
  await cluster.settle(cluster.workers);
  return seconds;
};

/** @type {(variant: string, plan: Plan) => Promise<any>} Starts `plan.nodes` empty servers, until `close()`. */
export const openVariant = async (variant, plan) => {
  const dir = temporaryPath(variant);
  const servers = [];
  const proxies = plan.roundTripMs === undefined ? [] : await openPeerProxies(plan.nodes, plan.roundTripMs);
  const close = async () => {
    open.delete(close);
    // Under a profiler, the servers need a clean exit to write their profiles.
    await Promise.all(servers.map((server) => server.end(plan.isProfiled ? 'SIGTERM' : 'SIGKILL')));
    await Promise.all(proxies.map((proxy) => proxy.close()));
    removeDirectory(dirname(dir));
  };
  open.add(close);
  try {
    mkdirSync(dir);
    syncDisks();
    const certificates = plan.isSecure ? createCertificates(join(dir, 'certs'), plan.nodes) : undefined;
    const options = { nodes: plan.nodes, certificates, dir, servers, measuresMemory: plan.measuresMemory };
    const cluster = await (OPEN_PEER[variant]?.(options) ??
      openNori({ ...options, proxies, ...(await nodeOptionsOf(variant, plan)) }));
    if (plan.replicas !== undefined && storeOf(variant) === 'nori') await setReplicas(cluster, plan.replicas);
    return Object.assign(cluster, { close, pids: servers.flatMap(processesOf) });
  } catch (error) {
    await close();
    throw error;
  }
};

/** @type {<T>(variant: string, plan: Plan, use: (cluster: any) => Promise<T>) => Promise<T>} On new servers. */
export const withVariant = async (variant, plan, use) => {
  const cluster = await openVariant(variant, plan);
  return use(cluster).finally(cluster.close);
};

/** @type {() => Promise<void>} Stops all servers and generators. */
export const closeClusters = async () => {
  shared.clear();
  for (const close of open) await close();
  stopServers();
};

/**
 * Returns the servers that earlier rounds and workloads have used, or starts them and calls `fill`. If one variant has
 * lost a server, all start again, so that they keep the same history. So do they for another `plan.scope`.
 * @type {(variant: string, plan: Plan, fill: (cluster: any) => Promise<unknown>) => Promise<any>}
 */
export const sharedCluster = async (variant, plan, fill) => {
  const isBroken = [...shared.values()].some(({ servers }) => servers.some((server) => server.hasEnded()));
  const scope = JSON.stringify([plan.nodes, plan.env, plan.isSecure, plan.scope]);
  if (isBroken || scope !== sharedScope) await closeClusters();
  sharedScope = scope;
  if (!shared.has(variant)) {
    const cluster = await openVariant(variant, plan);
    await fill(cluster).catch(async (error) => {
      await cluster.close();
      throw error;
    });
    shared.set(variant, cluster);
  }
  return shared.get(variant);
};

/** @type {(variant: string) => Promise<void>} The next `sharedCluster` of this variant starts new servers. */
export const discardShared = async (variant) => {
  await shared.get(variant)?.session?.end();
  await shared.get(variant)?.close();
  shared.delete(variant);
};

/**
 * Waits for the compactions that one variant has left behind, so that they do not slow down the next.
 * @type {(limitMs?: number, sampleMs?: number, pids?: number[]) => Promise<boolean>} false if the servers were still
 *   busy at the limit
 */
export const untilIdle = async (
  limitMs = 5000,
  sampleMs = IDLE.sampleMs,
  pids = [...shared.values()].flatMap((cluster) => cluster.pids),
) => {
  const idleSeconds = ((IDLE.cores + pids.length * IDLE.coresPerProcess) * sampleMs) / 1000;
  for (let waitedMs = 0; waitedMs < limitMs; waitedMs += sampleMs) {
    const before = sum(pids.map(cpuSecondsOf));
    await sleep(sampleMs);
    if (sum(pids.map(cpuSecondsOf)) - before < idleSeconds) return true;
  }
  return false;
};
