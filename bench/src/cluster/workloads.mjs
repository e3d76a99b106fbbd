// Cluster workloads. Each runs on servers that hold all keys; see preloaded.mjs.
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSecondsOf, peakResidentMibOf, residentMibOf } from '../process-stats.mjs';
import { inRounds } from '../runner/compare.mjs';
import { runOnce } from '../sdks/rounds.mjs';
import { assertClean, generate, startLoad } from './generate.mjs';
import { dataOf, withCluster, withReusableCluster } from './preloaded.mjs';
import { assertAlive } from './servers.mjs';
import { openVariant, storeOf } from './variants.mjs';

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

/** Closed-loop load: each of `callers` waits for a response before it sends its next request. */
export const load =
  ({ nodes, operation, callers }) =>
  (store, plan) =>
    withReusableCluster(store, nodes, plan, async ({ endpoints, servers }) => {
      const job = { ...dataOf(plan), ...timesOf(plan), task: 'closed', operation, callers, endpoints };
      const result = await generate(storeOf(store), job, servers, { execArgv: plan.execArgvOf?.('generator') });
      assertClean(result);
      return result;
    });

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
      await runOnce(cluster, { ...plan, callers: 512 }, 'load');
      return cluster;
    });
    await sleep(plan.quick ? plan.warmupS * 1000 : IDLE_MS);
    const usageOf = async ([variant, all]) => [variant, await Promise.all(all.map((each) => idleUsage(each, plan)))];
    return Object.fromEntries(await Promise.all(Object.entries(clusters).map(usageOf)));
  };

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
