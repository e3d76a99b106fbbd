// Cluster workloads. Each runs on servers that hold all keys; see preloaded.mjs.
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSecondsOf, peakResidentMibOf, residentMibOf } from '../process-stats.mjs';
import { inRounds } from '../runner/compare.mjs';
import { assertClean, generate, startLoad } from './generate.mjs';
import { keysOfAllShards } from './keys.mjs';
import { connectionSetups } from './peers.mjs';
import { dataOf, preload, withCluster, withReusableCluster } from './preloaded.mjs';
import { assertAlive } from './servers.mjs';
import { openVariant, storeOf } from './variants.mjs';

const TRIAL = { warmupMs: 200, durationMs: 800 };
const QUICK_TRIAL = { warmupMs: 200, durationMs: 500 };
/** Duration of the write load before and after the node is killed. */
const BEFORE_KILL_MS = 5000;
const AFTER_KILL_MS = 20_000;

/** Longer than the time after which an idle node releases its garbage. */
const IDLE_MS = 25_000;
const OUTAGE_MS = 30_000;
const QUICK_OUTAGE_MS = 4000;
/** The healthy rate is measured for at most this long. */
const HEALTHY_MS = 20_000;

const timesOf = ({ warmupS, durationS }) => ({
  warmupMs: Math.ceil(warmupS * 1000),
  durationMs: Math.ceil(durationS * 1000),
});

/** For each cluster, the fastest connections for each operation that has been tried on it. */
const fastestConnections = new WeakMap();

/**
 * Finds the fastest connection setup for a Go client: the number of connections, and whether they go to the leader or
 * to all members. Other clients discover the nodes and use one connection per node.
 */
const connectionsOf = async (store, cluster, job, plan) => {
  const { endpoints } = cluster;
  if (store !== 'etcd' && store !== 'go') return { endpoints };
  const leader = endpoints.length === 1 ? endpoints : [await cluster.leaderEndpoint()];
  if (job.callers === 1) return { endpoints: leader, clients: 1 };
  // etcd's default get is its linearizable one.
  const kind = job.operation.replace('-linearizable', '');
  const known = fastestConnections.get(cluster) ?? {};
  const connect = ({ toLeader, clients }) => ({ endpoints: toLeader ? leader : endpoints, clients });
  if (known[kind] !== undefined) return connect(known[kind]);
  // Otherwise the last trial would win, because its code is the first to be optimized.
  await generate(store, { ...job, endpoints: leader, clients: 1, task: 'closed' }, cluster.servers);
  const trials = [];
  for (const setup of connectionSetups(endpoints.length)) {
    const trial = { ...job, ...(plan.quick ? QUICK_TRIAL : TRIAL), ...connect(setup), task: 'closed' };
    trials.push({ setup, ...(await generate(store, trial, cluster.servers)) });
  }
  const [{ setup }] = trials.toSorted((a, b) => b.perSecond - a.perSecond);
  fastestConnections.set(cluster, { ...known, [kind]: setup });
  return connect(setup);
};

const measured = async (store, job, cluster, plan) => {
  const execArgv = plan.execArgvOf?.('generator') ?? [];
  const result = await generate(store, job, cluster.servers, { execArgv });
  assertClean(result);
  return { ...result, clients: job.clients, toLeader: job.endpoints.length < cluster.endpoints.length };
};

/**
 * Closed-loop load: each of `callers` waits for a response before it sends its next request.
 * @param client replaces norikv-client as the driver for NoriKV; see generate.mjs
 * @param perSecond offers this rate in an open loop instead
 */
export const load =
  ({ nodes, operation, callers, client, perSecond }) =>
  (store, plan) =>
    withReusableCluster(store, nodes, plan, async (cluster) => {
      const driver = storeOf(store) === 'nori' ? (client ?? 'nori') : store;
      const task = perSecond === undefined ? 'closed' : 'open';
      const job = { ...dataOf(plan), ...timesOf(plan), task, operation, callers, perSecond };
      return measured(driver, { ...job, ...(await connectionsOf(driver, cluster, job, plan)) }, cluster, plan);
    });

/** Open-loop load. All variants receive half the peak throughput of the last one, which is the peer. */
export const halfLoad =
  ({ nodes, operation, callers }) =>
  async (plan) => {
    const peak = await load({ nodes, operation, callers })(plan.variants.at(-1), plan);
    const half = load({ nodes, operation, callers, perSecond: peak.perSecond / 2 });
    return inRounds(plan, (variant) => half(variant, plan));
  };

const idleUsage = async ({ servers }, { durationS }) => {
  const before = servers.map(({ pid }) => cpuSecondsOf(pid));
  await sleep(durationS * 1000);
  const eachCpu = servers.map(({ pid }, i) => ((cpuSecondsOf(pid) - before[i]) / durationS) * 100);
  const eachResident = servers.map(({ pid }) => residentMibOf(pid));
  assertAlive(servers);
  const peakResidentMib = Math.max(...servers.map(({ pid }) => peakResidentMibOf(pid)));
  return {
    cpuPercent: Math.max(...eachCpu),
    residentMib: Math.max(...eachResident),
    eachCpu,
    eachResident,
    peakResidentMib,
  };
};

/** CPU and memory of preloaded nodes without requests. Each round has new clusters, and all idle at the same time. */
export const idle =
  ({ nodes }) =>
  async (plan) => {
    const clusters = await inRounds(plan, async (variant) => {
      const cluster = await openVariant(variant, { ...plan, nodes, measuresMemory: true });
      await preload(variant, cluster, plan);
      return cluster;
    });
    await sleep(plan.quick ? plan.warmupS * 1000 : IDLE_MS);
    const usageOf = async ([variant, all]) => [variant, await Promise.all(all.map((each) => idleUsage(each, plan)))];
    return Object.fromEntries(await Promise.all(Object.entries(clusters).map(usageOf)));
  };

/** Kills the node with the most leaderships while one caller per shard keeps writing its key. */
export const failover =
  ({ nodes }) =>
  (store, plan) =>
    withCluster(store, nodes, plan, async (cluster) => {
      const { servers, endpoints } = cluster;
      const indexes = await keysOfAllShards();
      const durationMs = BEFORE_KILL_MS + AFTER_KILL_MS;
      const job = { ...dataOf(plan), task: 'gaps', warmupMs: plan.warmupS * 1000, durationMs, endpoints, indexes };
      const victim = await cluster.leader();
      const onMeasuring = () => setTimeout(() => victim.end(), BEFORE_KILL_MS);
      return {
        ...(await generate(storeOf(store), { ...job, clients: 32 }, servers, { onMeasuring })),
        victim: victim.name,
      };
    });

const rateBetween = (from, to) => ((to.done - from.done) * 1000) / (to.atMs - from.atMs);

/** One of three nodes is killed under saturating writes, and restarted after 30 s while the writes continue. */
export const catchUp =
  ({ callers }) =>
  (store, plan) =>
    withCluster(store, 3, plan, async (cluster) => {
      const { servers, endpoints } = cluster;
      const victim = (servers.indexOf(await cluster.leader()) + 1) % servers.length;
      const writes = await startLoad('nori', { ...dataOf(plan), operation: 'put', callers, endpoints });
      try {
        await sleep(plan.warmupS * 1000);
        const start = await writes.totals();
        await sleep(Math.min(HEALTHY_MS, plan.durationS * 1000));
        const killed = await writes.totals();
        await servers[victim].end();
        await sleep(plan.quick ? QUICK_OUTAGE_MS : OUTAGE_MS);
        const restarted = await writes.totals();
        const readyS = await cluster.restartUntilReady(victim);
        const ready = await writes.totals();
        return {
          readyS,
          keptPercent: (100 * rateBetween(restarted, ready)) / rateBetween(start, killed),
          healthyPerSecond: rateBetween(start, killed),
          outagePerSecond: rateBetween(killed, restarted),
          catchUpPerSecond: rateBetween(restarted, ready),
          failed: ready.failed - start.failed,
        };
      } finally {
        await writes.end();
      }
    });
