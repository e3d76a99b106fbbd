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
import { withClusters } from './writes/clusters.mjs';

const NODES = 3;
const MB_PER_MIB = 2 ** 20 / 1e6;
const LOAD = { callers: 64, keys: 20_000, valueBytes: 100, idleWatches: 10_000 };
/** `idleMs` is longer than the time after which an idle node releases its garbage. */
const FULL = { ...LOAD, rounds: 5, windowMs: 2500, warmupMs: 15_000, idleMs: 26_000 };
const QUICK = { ...LOAD, rounds: 2, windowMs: 1500, warmupMs: 3000, idleMs: 5000 };
const USAGE = `npm run bench -- transactions [WORKLOAD…] [--previous DIR] [--quick]

Workloads: txn-64, txn-512, increment, transfer-64, transfer-512, transfer-hot, transfer-latency, previous,
key-latency, prefix-latency, fan-out-64, fan-out-512, idle (default: all). They take about 17 minutes, and need Go.

  --previous DIR   built checkout that the workload previous compares with
  --quick          smoke test with short measurements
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

const transferLatency = {
  run: (plan) =>
    withNori(NODES, async ({ endpoints }) => {
      const nori = await startGo(endpoints, plan);
      for (const operation of ['put', 'transfer']) await nori.run(operation, plan.warmupMs / 2);
      return inRounds(plan, { put: [nori, 'put-latency'], transfer: [nori, 'transfer-latency'] });
    }),
  rows: ({ put, transfer }) => [pairedRow("one caller's transfer, median; a put", put, transfer, 2.5, 2)],
  note: ({ put, transfer }) =>
    `one caller: a transfer takes ${fineMilliseconds(mean(transfer))}, a put ${fineMilliseconds(mean(put))}`,
};

const UNCHANGED = { put: 'puts', get: 'gets', txn: 'transactions in one group' };

/** What must not pay for transactions over several groups. */
const besidePrevious = {
  needsPrevious: true,
  run: (plan) =>
    withClusters({ previous: { root: plan.previous }, ours: {} }, async (clusters) => {
      const previous = await startGo(clusters.previous.endpoints, plan);
      const ours = await startGo(clusters.ours.endpoints, plan);
      const results = [];
      for (const generator of [previous, ours]) await generator.run('load');
      for (const [operation, what] of Object.entries(UNCHANGED)) {
        for (const generator of [previous, ours]) await generator.run(operation, plan.warmupMs / 2);
        const loads = { previous: [previous, operation], ours: [ours, operation] };
        results.push({ what, ...(await inRounds({ ...plan, rounds: 2 * plan.rounds }, loads)) });
      }
      return results;
    }),
  rows: (results) =>
    results.map(({ what, previous, ours }) =>
      pairedRow(`${what}, 64 callers; previous build`, previous, ours, 0.97, 1),
    ),
  note: (results) =>
    results
      .map(({ what, previous, ours }) => `${what}: ${perSecond(mean(ours))}, previous ${perSecond(mean(previous))}`)
      .join('; '),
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
    // NoriKV sends two increments in one transaction. etcd reads both keys, and then compares and swaps them.
    'transfer-64': besideEtcd('transfer', 64, 'transfers among 20,000 keys, 64 callers', 1, 3),
    'transfer-512': besideEtcd('transfer', 512, 'transfers among 20,000 keys, 512 callers', 1, 3),
    'transfer-hot': besideEtcd('hot-transfer', 64, 'transfers among 10 keys, 64 callers', 1, 5),
    'transfer-latency': transferLatency,
    previous: besidePrevious,
    'key-latency': besideEtcd('key-latency', 64, 'put to event, watching a key', 1.1, 0.5),
    'prefix-latency': besideEtcd('prefix-latency', 64, 'put to event, watching a prefix', 1.1, 0.5),
    'fan-out-64': besideEtcd('fan-out', 64, 'events to each of ten watchers, 64 writers', 2, 5),
    'fan-out-512': besideEtcd('fan-out', 512, 'events to each of ten watchers, 512 writers', 2, 5),
    idle: idleWatches('memory for 10,000 idle watches'),
  },
});
