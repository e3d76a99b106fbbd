import { setTimeout as sleep } from 'node:timers/promises';
import { openVariant, withVariant } from '../cluster/variants.mjs';
import { factor, milliseconds, times } from '../figures.mjs';
import { inRounds } from '../runner/compare.mjs';
import { costRow, rateRow, versus, zeroRow } from '../runner/rows.mjs';
import { startGo } from '../sdks/generators.mjs';
import { runOnce } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** @typedef {import('../sdks/rounds.mjs').Generator} Generator */

/** Longer than the short TTL of ../go/generator/nori.go. */
const RAMP_MS = 400;

/** @type {(endpoints: string[], plan: Plan) => Promise<Generator>} Activates expiry events, and warms the nodes up. */
const startWithExpiries = async (endpoints, plan) => {
  const nori = await startGo(endpoints, plan);
  await nori.run('activate');
  await nori.run('put-short-ttl', plan.warmupMs / 2);
  return nori;
};

/** @type {Workload} */
const expiryLatency = {
  id: 'expiry-latency',
  variants: ['nori', 'other'],
  measure: (variant, plan) =>
    withVariant(variant, plan, async ({ endpoints }) => {
      const nori = await startWithExpiries(endpoints, plan);
      return { busy: await nori.run('expiry-busy', plan.sampleMs), idle: await nori.run('expiry-idle', plan.sampleMs) };
    }),
  rows: Object.entries({ busy: '1,000', idle: '10' }).map(([load, keys]) =>
    costRow(`expiry to event, p99: ${keys} keys per second`, (result) => result[load].p99Ms, milliseconds, {
      floor: 1000,
      goal: 100,
    }),
  ),
};

/** @type {(operation: string, what: string, floor: number, goal: number) => Workload} */
const puts = (operation, what, floor, goal) => ({
  id: operation,
  variants: ['nori', 'other'],
  run: async (plan) => {
    const generators = {};
    for (const variant of plan.variants) {
      generators[variant] = await startGo((await openVariant(variant, plan)).endpoints, plan);
      // The other build may be older than expiry events.
      if (variant === 'nori') await generators.nori.run('activate');
      await generators[variant].run(operation, plan.warmupMs);
    }
    return inRounds(plan, async (variant) => {
      const { run } = generators[variant];
      // Keys expire from the start of each measurement, and none is left to expire during the other cluster's.
      await run(operation, RAMP_MS);
      const perSecond = await run(operation, plan.windowMs);
      await sleep(RAMP_MS);
      // Sweeps that had fallen behind would have flattered the rate.
      return { perSecond, backlogMs: variant === 'nori' ? await run('await-sweeps') : undefined };
    });
  },
  rows: [rateRow(what, versus('other', floor, goal))],
});

/** @type {Workload} */
const massExpiry = {
  id: 'mass-expiry',
  variants: ['nori', 'other'],
  measure: (variant, plan) =>
    withVariant(variant, plan, async ({ endpoints }) => {
      // More callers shorten the load, which is not measured.
      const nori = await startWithExpiries(endpoints, { ...plan, keys: plan.expiringKeys, callers: 8 * plan.callers });
      return nori.run('mass-expiry', plan.sampleMs);
    }),
  rows: [
    costRow(
      'many keys expire at once: put p99 against none',
      ({ before, during, after }) => during.p99Ms / Math.min(before.p99Ms, after.p99Ms),
      factor,
      { floor: 3, goal: 1.5 },
    ),
    zeroRow('… failed puts', ({ during, after }) => during.failed + after.failed),
  ],
};

/** @type {Workload} */
const lockEntries = {
  id: 'lock-entries',
  variants: ['nori', 'other'],
  measure: (variant, plan) =>
    withVariant(variant, plan, (cluster) =>
      runOnce(cluster, { ...plan, callers: plan.manyWaiters }, 'lock-entries', plan.sampleMs),
    ),
  rows: [
    costRow('log entries per lock handover', ({ entries, handovers }) => entries / handovers, times, {
      floor: 6,
      goal: 3,
    }),
  ],
};

/** @type {(etcd: any, plan: Plan) => Promise<{ load: [Generator, string], setup: string }>} */
const fastestEtcdLock = async (etcd, plan) => {
  const targets = { 'the leader': [await etcd.leaderEndpoint()], 'all members': etcd.endpoints };
  const trials = [];
  for (const [target, endpoints] of Object.entries(targets)) {
    for (const api of ['mutex', 'lock-service']) {
      const generator = await startGo(endpoints, plan, 'etcd', plan.callers);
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
  id: 'lock-handovers',
  variants: ['nori', 'etcd', 'other'],
  run: async (common) => {
    const plan = { ...common, callers: common.waiters };
    const measure = {};
    for (const variant of plan.variants) {
      const cluster = await openVariant(variant, plan);
      const { load, setup } =
        variant === 'etcd'
          ? await fastestEtcdLock(cluster, plan)
          : { load: [await startGo(cluster.endpoints, plan), 'lock'] };
      const [{ run }, operation] = load;
      // V8 optimizes a function after many calls, which one lock would take minutes to make.
      await run('increment', plan.warmupMs / 2);
      await run(operation, plan.warmupMs);
      measure[variant] = async () => ({ perSecond: await run(operation, plan.windowMs), setup });
    }
    return inRounds(plan, (variant) => measure[variant]());
  },
  rows: [rateRow('lock handovers', versus('etcd', 1, 3))],
};

/** @type {import('../runner/rows.mjs').Suite} */
export const coordination = {
  about: 'Expiry events and locks',
  full: {
    rounds: 3,
    nodes: 3,
    callers: 512,
    keys: 20_000,
    valueBytes: 100,
    expiringKeys: 1_000_000,
    waiters: 50,
    manyWaiters: 200,
    windowMs: 3000,
    warmupMs: 8000,
    sampleMs: 10_000,
  },
  quick: {
    rounds: 1,
    callers: 64,
    keys: 1000,
    expiringKeys: 5000,
    waiters: 5,
    manyWaiters: 10,
    windowMs: 300,
    warmupMs: 500,
    sampleMs: 1000,
  },
  workloads: [
    expiryLatency,
    puts('put', 'puts without a TTL', 0.97, 1),
    puts('put-long-ttl', 'puts with a TTL of an hour', 0.8, 0.95),
    puts('put-short-ttl', 'puts with a TTL of 250 ms', 0.8, 0.95),
    massExpiry,
    lockEntries,
    lockHandovers,
  ],
};
