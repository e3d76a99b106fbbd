// Transactions, counters and watch on three nodes, beside etcd. Both are driven by their Go clients.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdVersion } from './cluster/go-programs.mjs';
import { withNori } from './cluster/nori-cluster.mjs';
import { openEtcd } from './cluster/peers.mjs';
import { mean } from './compare.mjs';
import { fineMilliseconds, percent, perSecond } from './figures.mjs';
import { cpuSecondsOf, residentMibOf } from './process-stats.mjs';
import { startEtcdClient, startGo } from './sdks/generators.mjs';
import { fastestEtcdClient, inRounds } from './sdks/rounds.mjs';
import { limitRow, pairedRow, runWorkloads } from './workload-command.mjs';

const NODES = 3;
const MB_PER_MIB = 2 ** 20 / 1e6;
const LOAD = { callers: 64, keys: 20_000, valueBytes: 100, idleWatches: 10_000 };
/** `idleMs` is longer than the time after which an idle node releases its garbage. */
const FULL = { ...LOAD, rounds: 5, windowMs: 2500, warmupMs: 15_000, idleMs: 26_000 };
const QUICK = { ...LOAD, rounds: 2, windowMs: 1500, warmupMs: 3000, idleMs: 5000 };
const USAGE = `npm run bench -- transactions [WORKLOAD…] [--quick]

Workloads: txn-64, txn-512, increment, key-latency, prefix-latency, fan-out-64, fan-out-512, idle (default: all).
They take about 9 minutes, and need Go.

  --quick        smoke test with short measurements
`;

/** One caller is fastest on the leader, which is also the first to apply a write. */
const leaderClient = async (etcd, plan) => startEtcdClient([await etcd.leaderEndpoint()], plan, 1);

const besideEtcd = (operation, callers, what, floor, goal) => {
  const isLatency = goal < floor;
  const format = isLatency ? fineMilliseconds : perSecond;
  const run = (shared) =>
    withNori(NODES, async ({ endpoints }, dir) => {
      const plan = { ...shared, callers };
      const etcd = await openEtcd({ nodes: NODES, dir: join(dir, 'etcd'), servers: [] });
      const peer = await (isLatency ? leaderClient : fastestEtcdClient)(etcd, plan, operation);
      const nori = await startGo(endpoints, plan);
      await nori.run('load');
      // V8 optimizes a function after many calls, which one caller would take minutes to make.
      if (isLatency) await nori.run('fan-out', plan.warmupMs);
      await nori.run(operation, isLatency ? plan.windowMs : plan.warmupMs);
      const rounds = await inRounds(plan, { peer: [peer, operation], ours: [nori, operation] });
      return { etcd: await etcdVersion(), ...rounds };
    });
  return {
    run,
    rows: ({ etcd, peer, ours }) => [pairedRow(`${what}; etcd ${etcd}`, peer, ours, floor, goal)],
    note: ({ peer, ours }) => `${what}: NoriKV ${format(mean(ours))}, etcd ${format(mean(peer))}`,
  };
};

/** The nodes' resident memory after an idle period, and their CPU use in its first half. */
const idleUsage = async ({ servers }, { idleMs }) => {
  const sumOf = (read) => servers.reduce((sum, { child }) => sum + read(child.pid), 0);
  const cpuSeconds = sumOf(cpuSecondsOf);
  await sleep(idleMs / 2);
  const cpuPercent = (100 * (sumOf(cpuSecondsOf) - cpuSeconds)) / (idleMs / 2000);
  await sleep(idleMs / 2);
  return { mb: sumOf(residentMibOf) * MB_PER_MIB, cpuPercent };
};

const idleWatches = (what) => ({
  run: (plan) =>
    withNori(NODES, async (cluster) => {
      const nori = await startGo(cluster.endpoints, plan);
      // Starts all groups and loads the code, neither of which depends on the number of watches.
      await nori.run('fan-out', plan.windowMs);
      const before = await idleUsage(cluster, plan);
      const openedPerSecond = await nori.run('idle', plan.idleWatches);
      return { before, openedPerSecond, after: await idleUsage(cluster, plan) };
    }),
  rows: ({ before, after }) => [limitRow(what, after.mb - before.mb, 100, 30, (mb) => `${mb.toFixed(0)} MB`)],
  note: ({ before, after, openedPerSecond }) =>
    `${what}: opened at ${perSecond(openedPerSecond)}; the nodes together use ${percent(after.cpuPercent)} of a ` +
    `core, and ${percent(before.cpuPercent)} without watches`,
});

await runWorkloads({
  name: 'transactions',
  usage: USAGE,
  plans: { full: FULL, quick: QUICK },
  workloads: {
    'txn-64': besideEtcd('txn', 64, 'two-key transactions, 64 callers', 2, 5),
    'txn-512': besideEtcd('txn', 512, 'two-key transactions, 512 callers', 2, 5),
    increment: besideEtcd('increment', 64, 'increments of one key, 64 callers', 10, 50),
    'key-latency': besideEtcd('key-latency', 64, 'put to event, watching a key', 1.1, 0.5),
    'prefix-latency': besideEtcd('prefix-latency', 64, 'put to event, watching a prefix', 1.1, 0.5),
    'fan-out-64': besideEtcd('fan-out', 64, 'events to each of ten watchers, 64 writers', 2, 5),
    'fan-out-512': besideEtcd('fan-out', 512, 'events to each of ten watchers, 512 writers', 2, 5),
    idle: idleWatches('memory for 10,000 idle watches'),
  },
});
