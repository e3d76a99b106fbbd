// Puts at each concurrency: their rate beside etcd and another build, and what each costs the three nodes.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdVersion } from '../cluster/go-programs.mjs';
import { openEtcd } from '../cluster/peers.mjs';
import { slowDiskEnv } from '../cluster/slow-disk.mjs';
import { mean } from '../compare.mjs';
import { fineMilliseconds, perSecond } from '../figures.mjs';
import { cpuSecondsOf } from '../process-stats.mjs';
import { grid } from '../report.mjs';
import { startEtcdClient, startGo } from '../sdks/generators.mjs';
import { fastestEtcdClient, inRounds } from '../sdks/rounds.mjs';
import { pairedRow } from '../workload-command.mjs';
import { GATHER, NODES, SPREAD, withClusters } from './clusters.mjs';

/** @typedef {import('../writes.mjs').Workload} Workload */

/** In this order: the last one makes `auto` spread the leaders. */
const LOADS = [
  { what: '1 caller', callers: 1, operation: 'put' },
  { what: '16 callers', callers: 16, operation: 'put' },
  { what: '16 clients', callers: 16, operation: 'put-separately' },
  { what: '64 callers', callers: 64, operation: 'put' },
  { what: '512 callers', callers: 512, operation: 'put' },
];
const TARGETS = { 1: [0.9, 0.5], 16: [2, 3], 64: [2.5, 5], 512: [3, 8] };
const COUNTERS = { puts: 'kv_requests_total', frames: 'raft_frames_total', syncs: 'wal_fsync_duration_seconds_count' };
/** Nodes update their frame counters once a second. A cost therefore includes that much idling, with its heartbeats. */
const COUNTER_DELAY_MS = 1100;
const LABELS = { puts: 'operation="put",status="OK"', frames: 'result="sent"' };

/** @type {(cluster: any) => Promise<Record<string, number>>} */
const totalsOf = async (cluster) => ({
  ...(await cluster.sumMetrics(COUNTERS, LABELS)),
  cpuMicros: 1e6 * cluster.servers.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0),
});

/** @type {(cluster: any, generator: any, operation: string, ms: number) => Promise<Record<string, number>>} */
const costOf = async (cluster, generator, operation, ms) => {
  await sleep(COUNTER_DELAY_MS);
  const before = await totalsOf(cluster);
  const rate = await generator.run(operation, ms);
  await sleep(COUNTER_DELAY_MS);
  const after = await totalsOf(cluster);
  const perPut = (name) => (after[name] - before[name]) / (after.puts - before.puts);
  return { rate, frames: perPut('frames'), syncs: perPut('syncs'), cpuMicros: perPut('cpuMicros') };
};

/** @type {(cluster: any, plan: any) => Promise<void>} V8 optimizes a function only after many calls. */
export const warmUp = async ({ endpoints }, plan) => {
  for (const callers of [64, 4]) {
    const generator = await startGo(endpoints, { ...plan, callers });
    await generator.run('put', plan.warmupMs / 2);
    await generator.end();
  }
};

/** @type {(clusters: Record<string, any>, plan: any, state: string, loads?: typeof LOADS) => Promise<object[]>} */
const costsOf = async (clusters, plan, state, loads = LOADS) => {
  const costs = [];
  for (const { what, callers, operation } of loads) {
    for (const [placement, cluster] of Object.entries(clusters)) {
      const generator = await startGo(cluster.endpoints, { ...plan, callers });
      await generator.run(operation, plan.windowMs / 10);
      costs.push({ what, state, placement, ...(await costOf(cluster, generator, operation, plan.windowMs)) });
      await generator.end();
    }
  }
  return costs;
};

/** @type {(title: string, costs: any[]) => string} */
const costTable = (title, costs) => {
  const row = ({ what, state, placement, rate, frames, syncs, cpuMicros }) => [
    ...[what, state, placement, perSecond(rate)],
    ...[frames.toFixed(3), syncs.toFixed(3), `${cpuMicros.toFixed(0)} µs`],
  ];
  return `${title}\n\n${grid(['load', 'code', 'leaders', 'puts', 'frames', 'syncs', 'CPU'], costs.map(row))}\n`;
};

/** @type {Workload} */
export const costs = {
  run: async (plan) => {
    const all = [];
    for (const load of LOADS) {
      const measure = async (clusters) => {
        await clusters.gather.awaitGathered();
        all.push(...(await costsOf(clusters, plan, 'cold', [load])));
        if (load !== LOADS.at(-1)) return;
        for (const cluster of Object.values(clusters)) await warmUp(cluster, plan);
        all.push(...(await costsOf(clusters, plan, 'warm')));
      };
      await withClusters({ spread: SPREAD, gather: GATHER }, measure);
    }
    return all;
  },
  rows: () => [],
  note: (all) => costTable('cost of a put, summed over the nodes', all),
};

/** @type {Workload} */
export const slowSync = {
  run: (plan) => {
    const env = slowDiskEnv('syncs');
    return withClusters({ spread: { ...SPREAD, env }, gather: { ...GATHER, env } }, async (clusters) => {
      for (const cluster of Object.values(clusters)) await warmUp(cluster, plan);
      const all = await costsOf(clusters, plan, 'warm');
      if (all[0].rate > 1000) throw new Error(`syncs were not delayed: one caller made ${all[0].rate} puts per second`);
      return all;
    });
  },
  rows: () => [],
  note: (all) => costTable('cost of a put if each sync takes 1 ms longer', all),
};

/** @type {(placement: string) => Workload} */
export const besideEtcd = (placement) => ({
  run: (shared) =>
    withClusters({ nori: { flags: ['--leader-placement', placement] } }, async ({ nori }, dir) => {
      const etcd = await openEtcd({ nodes: NODES, dir: join(dir, 'etcd'), servers: [] });
      await warmUp(nori, shared);
      const results = [];
      for (const callers of Object.keys(TARGETS).map(Number)) {
        const plan = { ...shared, callers };
        const operation = callers === 1 ? 'put-latency' : 'put';
        const peer = await (callers === 1
          ? startEtcdClient([await etcd.leaderEndpoint()], plan, 1)
          : fastestEtcdClient(etcd, plan, operation));
        if (callers === 1 && placement !== 'spread') await nori.awaitGathered();
        const ours = await startGo(nori.endpoints, plan);
        await ours.run(operation, plan.warmupMs / 2);
        const rounds = await inRounds(plan, { peer: [peer, operation], ours: [ours, operation] });
        results.push({ callers, isGathered: await nori.isGathered(), ...rounds });
        await Promise.all([peer.end(), ours.end()]);
      }
      return { etcd: await etcdVersion(), results };
    }),
  rows: ({ etcd, results }) =>
    results.map(({ callers, peer, ours }) => {
      const what = callers === 1 ? "one caller's put, median" : `puts, ${callers} callers`;
      return pairedRow(`${placement}: ${what}; etcd ${etcd}`, peer, ours, ...TARGETS[callers]);
    }),
  note: ({ results }) =>
    results
      .map(({ callers, isGathered, peer, ours }) => {
        const format = callers === 1 ? fineMilliseconds : perSecond;
        const leaders = isGathered ? 'gathered' : 'spread';
        return `${callers} in flight: NoriKV ${format(mean(ours))} (${leaders}), etcd ${format(mean(peer))}`;
      })
      .join('; '),
});

/** @type {Workload} */
export const besidePrevious = {
  needsPrevious: true,
  run: async (shared) => {
    const results = [];
    // New clusters for each load, because a log reuses no segment until its history is full.
    for (const callers of [16, 512]) {
      const plan = { ...shared, callers };
      await withClusters({ previous: { root: plan.previous }, ours: SPREAD }, async (clusters) => {
        const loads = {};
        for (const [name, { endpoints }] of Object.entries(clusters)) {
          loads[name] = [await startGo(endpoints, plan), 'put'];
          await loads[name][0].run('put', plan.warmupMs / 2);
        }
        results.push({ callers, ...(await inRounds({ ...plan, rounds: 2 * plan.rounds }, loads)) });
      });
    }
    return results;
  },
  rows: (results) =>
    results.map(({ callers, previous, ours }) =>
      pairedRow(`puts with spread leaders, ${callers} callers, beside the previous build`, previous, ours, 0.97, 1.2),
    ),
  note: (results) =>
    results
      .map(
        ({ callers, previous, ours }) =>
          `${callers} callers: ${perSecond(mean(ours))}, previous ${perSecond(mean(previous))}`,
      )
      .join('; '),
};
