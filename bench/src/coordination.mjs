// Expiry events and locks on three nodes, beside a previous build and etcd. All are driven by Go clients.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdVersion } from './cluster/go-programs.mjs';
import { openNori, withNori } from './cluster/nori-cluster.mjs';
import { openEtcd } from './cluster/peers.mjs';
import { mean } from './compare.mjs';
import { milliseconds, perSecond, seconds, times } from './figures.mjs';
import { startEtcdClient, startGo } from './sdks/generators.mjs';
import { inRounds } from './sdks/rounds.mjs';
import { failuresRow, limitRow, pairedRow, ratioRow, runWorkloads } from './workload-command.mjs';

/**
 * @typedef {typeof FULL & { previous?: string }} Plan
 * @typedef {{ run(operation: string, ms?: number): Promise<any> }} Generator
 * @typedef {{ run(plan: Plan): Promise<any>, rows(result: any): string[][], note(result: any): string,
 *   needsPrevious?: boolean }} Workload
 */

const NODES = 3;
/** Longer than the short TTL of ./clients-go/nori.go. */
const RAMP_MS = 400;
const FULL = {
  ...{ callers: 512, keys: 20_000, valueBytes: 100, expiringKeys: 1_000_000, waiters: 50, manyWaiters: 200 },
  ...{ rounds: 8, windowMs: 1500, warmupMs: 8000, sampleMs: 10_000 },
};
const QUICK = {
  ...{ callers: 64, keys: 1000, valueBytes: 100, expiringKeys: 5000, waiters: 5, manyWaiters: 10 },
  ...{ rounds: 2, windowMs: 300, warmupMs: 500, sampleMs: 1000 },
};
const USAGE = `npm run bench -- coordination [WORKLOAD…] [--previous DIR] [--quick]

Workloads: expiry-latency, put, put-long-ttl, put-short-ttl, mass-expiry, lock-entries, lock-handovers (default: all).
They take about 7 minutes, and need Go.

  --previous DIR   built checkout that the three put workloads compare with
  --quick          smoke test with few keys and waiters
`;

/** @type {(endpoints: string[], plan: Plan) => Promise<Generator>} Activates expiry events, and warms the nodes up. */
const startWithExpiries = async (endpoints, plan) => {
  const nori = await startGo(endpoints, plan);
  await nori.run('activate');
  await nori.run('put-short-ttl', plan.warmupMs / 2);
  return nori;
};

/** @type {(latencies: { p50Ms: number, p99Ms: number, maxMs: number }) => string} */
const percentiles = ({ p50Ms, p99Ms, maxMs }) =>
  `p50 ${milliseconds(p50Ms)}, p99 ${milliseconds(p99Ms)}, max ${milliseconds(maxMs)}`;

/** @type {Workload} */
const expiryLatency = {
  run: (plan) =>
    withNori(NODES, async ({ endpoints }) => {
      const nori = await startWithExpiries(endpoints, plan);
      return { busy: await nori.run('expiry-busy', plan.sampleMs), idle: await nori.run('expiry-idle', plan.sampleMs) };
    }),
  rows: ({ busy, idle }) => [
    limitRow('expiry to event, p99: 1,000 keys per second', busy.p99Ms, 1000, 100, milliseconds),
    limitRow('expiry to event, p99: 10 keys per second', idle.p99Ms, 1000, 100, milliseconds),
  ],
  note: ({ busy, idle }) =>
    `expiry to event: ${busy.done} events with ${percentiles(busy)}; ${idle.done} with ${percentiles(idle)}`,
};

/**
 * Keys expire from the start of each measurement, and none is left to expire during the other cluster's.
 * @type {(generator: Generator) => Generator}
 */
const inSteadyState = ({ run }) => ({
  run: async (operation, ms) => {
    await run(operation, RAMP_MS);
    const rate = await run(operation, ms);
    await sleep(RAMP_MS);
    return rate;
  },
});

/** @type {(operation: string, what: string, floor: number, goal: number) => Workload} */
const besidePrevious = (operation, what, floor, goal) => ({
  needsPrevious: true,
  run: (plan) =>
    withNori(NODES, async ({ endpoints }, dir) => {
      const other = await openNori({ nodes: NODES, dir: join(dir, 'previous'), servers: [], root: plan.previous });
      const generators = [await startGo(other.endpoints, plan), await startGo(endpoints, plan)];
      await generators[1].run('activate');
      const [previous, ours] = operation === 'put-short-ttl' ? generators.map(inSteadyState) : generators;
      for (const generator of [ours, previous]) await generator.run(operation, plan.warmupMs);
      const rounds = await inRounds(plan, { ours: [ours, operation], previous: [previous, operation] });
      // Sweeps that had fallen behind would have flattered the rate.
      return { ...rounds, backlogMs: await generators[1].run('await-sweeps') };
    }),
  rows: ({ previous, ours }) => [pairedRow(`${what}, beside the previous build`, previous, ours, floor, goal)],
  note: ({ previous, ours, backlogMs }) =>
    `${what}: ${perSecond(mean(ours))}, previous build ${perSecond(mean(previous))}; ` +
    `afterwards a watch with expiries was synced in ${milliseconds(backlogMs)}`,
});

/** @type {Workload} */
const massExpiry = {
  run: (plan) =>
    withNori(NODES, async ({ endpoints }) => {
      // More callers shorten the load, which is not measured.
      const nori = await startWithExpiries(endpoints, { ...plan, keys: plan.expiringKeys, callers: 8 * plan.callers });
      return nori.run('mass-expiry', plan.sampleMs);
    }),
  rows: ({ before, during, after, events }) => {
    const what = `${events.done.toLocaleString('en')} keys expire at once`;
    return [
      ratioRow(`${what}: put p99 against none`, during.p99Ms / Math.min(before.p99Ms, after.p99Ms), 3, 1.5),
      failuresRow(`${what}: failed puts`, { done: during.done + after.done, failed: during.failed + after.failed }),
    ];
  },
  note: ({ before, during, after, events, seconds: elapsed }) =>
    `mass expiry: ${events.done} events, one per key, in ${seconds(elapsed)}. Puts before: ${percentiles(before)}; ` +
    `during: ${percentiles(during)}; after: ${percentiles(after)}`,
};

/** @type {Workload} */
const lockEntries = {
  run: (plan) =>
    withNori(NODES, async ({ endpoints }) => {
      const nori = await startGo(endpoints, { ...plan, callers: plan.manyWaiters });
      return { waiters: plan.manyWaiters, ...(await nori.run('lock-entries', plan.sampleMs)) };
    }),
  rows: ({ waiters, entries, handovers }) => [
    limitRow(`log entries per lock handover, ${waiters} waiters`, entries / handovers, 6, 3, times),
  ],
  note: ({ entries, handovers }) => `lock entries: ${entries} for ${handovers} handovers`,
};

/** @type {(dir: string, plan: Plan) => Promise<{ load: [Generator, string], setup: string }>} */
const fastestEtcdLock = async (dir, plan) => {
  const etcd = await openEtcd({ nodes: NODES, dir, servers: [] });
  const targets = { 'the leader': [await etcd.leaderEndpoint()], 'all members': etcd.endpoints };
  const trials = [];
  for (const [target, endpoints] of Object.entries(targets)) {
    for (const api of ['mutex', 'lock-service']) {
      const generator = await startEtcdClient(endpoints, plan, plan.callers);
      const rate = await generator.run(api, plan.windowMs);
      trials.push({ load: [generator, api], setup: `${api} on ${target}`, rate });
    }
  }
  const [fastest, ...others] = trials.toSorted((a, b) => b.rate - a.rate);
  await Promise.all(others.map(({ load: [generator] }) => generator.end()));
  return fastest;
};

/** @type {Workload} */
const lockHandovers = {
  run: (shared) =>
    withNori(NODES, async ({ endpoints }, dir) => {
      const plan = { ...shared, callers: shared.waiters };
      const { load, setup } = await fastestEtcdLock(join(dir, 'etcd'), plan);
      const nori = await startGo(endpoints, plan);
      // V8 optimizes a function after many calls, which one lock would take minutes to make.
      await nori.run('increment', plan.warmupMs / 2);
      await nori.run('lock', plan.warmupMs);
      const rounds = await inRounds(plan, { peer: load, ours: [nori, 'lock'] });
      return { waiters: plan.waiters, etcd: await etcdVersion(), setup, ...rounds };
    }),
  rows: ({ waiters, etcd, peer, ours }) => [
    pairedRow(`lock handovers, ${waiters} waiters; etcd ${etcd}`, peer, ours, 1, 3),
  ],
  note: ({ setup, peer, ours }) =>
    `lock handovers: NoriKV ${mean(ours).toFixed(0)}/s, etcd ${mean(peer).toFixed(0)}/s (${setup})`,
};

await runWorkloads({
  name: 'coordination',
  usage: USAGE,
  plans: { full: FULL, quick: QUICK },
  workloads: {
    'expiry-latency': expiryLatency,
    put: besidePrevious('put', 'puts without a TTL', 0.97, 1),
    'put-long-ttl': besidePrevious('put-long-ttl', 'puts with a TTL of an hour', 0.8, 0.95),
    'put-short-ttl': besidePrevious('put-short-ttl', 'puts with a TTL of 250 ms', 0.8, 0.95),
    'mass-expiry': massExpiry,
    'lock-entries': lockEntries,
    'lock-handovers': lockHandovers,
  },
});
