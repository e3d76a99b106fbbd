// What `leader-placement: auto` may cost beside `spread`. Each guard uses the Node SDK, and starts gathered.
import { setTimeout as sleep } from 'node:timers/promises';
import { assertClean, generate } from '../cluster/generate.mjs';
import { keysOfAllShards } from '../cluster/keys.mjs';
import { mean } from '../compare.mjs';
import { milliseconds, percent, perSecond, seconds } from '../figures.mjs';
import { inRounds } from '../sdks/rounds.mjs';
import { failuresRow, pairedRow, ratioRow } from '../workload-command.mjs';
import { SPREAD, withClusters } from './clusters.mjs';

/** @typedef {import('../writes.mjs').Workload} Workload */

const AUTO = { flags: ['--leader-placement', 'auto'] };
const SATURATING = { task: 'closed', callers: 512 };
/** The rate is read in the second after this time. */
const ONSET_S = 5;
const PERIOD_MS = 10_000;
/** Just below the load at which `auto` spreads the leaders. */
const THRESHOLD = 0.68;
const KILL_AFTER_MS = 500;
const GAPS_MS = 5000;
const GAP_KEYS = 48;

/** @type {(cluster: any, plan: any, job: object, options?: object) => Promise<any>} */
const run = ({ endpoints, servers }, { keys, valueBytes }, job, options) =>
  generate('nori', { keys, valueBytes, endpoints, warmupMs: 0, ...job }, servers, options);

/** @type {(plan: any, work: (clusters: Record<string, any>) => Promise<any>) => Promise<any>} */
const withGathered = (plan, work) =>
  withClusters({ auto: AUTO, spread: SPREAD }, async (clusters) => {
    for (const cluster of Object.values(clusters)) {
      await run(cluster, plan, { task: 'write-all', operation: 'put', callers: 64 });
      await run(cluster, plan, { task: 'closed', operation: 'get', callers: 64, durationMs: plan.warmupMs / 4 });
    }
    await clusters.auto.awaitGathered();
    return work(clusters);
  });

/** @type {(plan: any, clusters: Record<string, any>, measure: (cluster: any) => Promise<any>) => Promise<any>} */
const alternately = (plan, clusters, measure) =>
  inRounds(
    plan,
    Object.fromEntries(Object.entries(clusters).map(([name, cluster]) => [name, [{ run: measure }, cluster]])),
  );

/** @type {(errors: Record<string, number>) => number} */
const failedOf = (errors) => Object.values(errors).reduce((sum, count) => sum + count, 0);

/** @type {(operation: string) => Workload} */
export const saturation = (operation) => ({
  run: (plan) =>
    withGathered(plan, async (clusters) => {
      const count = ONSET_S + 3;
      const onset = {};
      for (const [name, cluster] of Object.entries(clusters)) {
        const job = { ...SATURATING, operation, durationMs: count * 1000, pieces: { count, settleMs: 0 } };
        onset[name] = (await run(cluster, plan, job)).pieces;
      }
      const isSpread = !(await clusters.auto.isGathered());
      const rate = async (cluster) => {
        const result = await run(cluster, plan, { ...SATURATING, operation, warmupMs: 700, durationMs: plan.windowMs });
        assertClean(result);
        return result.perSecond;
      };
      return { onset, isSpread, ...(await alternately(plan, clusters, rate)) };
    }),
  rows: ({ onset, auto, spread }) => {
    const late = (pieces) => mean(pieces.slice(ONSET_S).map((piece) => piece.perSecond));
    const total = (of) => onset.auto.reduce((sum, piece) => sum + of(piece), 0);
    const counts = { done: total(({ count }) => count), failed: total(({ errors }) => failedOf(errors)) };
    return [
      pairedRow(`auto: ${operation}s at 512 callers`, spread, auto, 0.95, 1),
      ratioRow(
        `auto: idle, then saturating ${operation}s, rate after 5 s`,
        late(onset.auto) / late(onset.spread),
        0.9,
        1,
      ),
      failuresRow(`auto: idle, then saturating ${operation}s, failed requests`, counts),
    ];
  },
  note: ({ onset, isSpread }) => {
    const rates = (pieces) => pieces.map((piece) => perSecond(piece.perSecond)).join(' ');
    return `saturating ${operation}s by second: auto ${rates(onset.auto)} (${isSpread ? 'spread' : 'still gathered'}); spread ${rates(onset.spread)}`;
  },
});

/** @type {Workload} */
export const alternating = {
  run: (plan) =>
    withGathered(plan, async (clusters) => {
      const results = {};
      for (const [name, cluster] of Object.entries(clusters)) {
        const durationMs = 2 * plan.periods * PERIOD_MS;
        const probe = run(cluster, plan, { task: 'open', operation: 'put', perSecond: 200, durationMs });
        const bursts = async () => {
          for (let period = 0; period < plan.periods; period++) {
            await sleep(PERIOD_MS);
            const operation = period % 2 === 0 ? 'get' : 'put';
            assertClean(await run(cluster, plan, { ...SATURATING, operation, durationMs: PERIOD_MS }));
          }
        };
        [results[name]] = await Promise.all([probe, bursts()]);
        assertClean(results[name]);
      }
      return results;
    }),
  rows: ({ auto, spread }) => [
    ratioRow('auto: load that alternates every 10 s, p99', auto.p99Ms / spread.p99Ms, 1.5, 1),
  ],
  note: ({ auto, spread }) =>
    `alternating load, p99: auto ${milliseconds(auto.p99Ms)}, spread ${milliseconds(spread.p99Ms)}`,
};

/** @type {(cluster: any, plan: any) => Promise<number>} The rate of gets that puts a gathered leader at `THRESHOLD`. */
const thresholdRate = async (cluster, plan) => {
  let perSecond = 2000;
  for (let step = 0; step < 6; step++) {
    let load;
    const onMeasuring = () => {
      load = sleep(1200).then(() => cluster.sumMetrics({ load: 'cluster_leader_load' }));
    };
    await run(cluster, plan, { task: 'open', operation: 'get', perSecond, durationMs: 1400 }, { onMeasuring });
    perSecond *= Math.min(3, THRESHOLD / (await load).load);
  }
  return perSecond;
};

/** @type {Workload} */
export const threshold = {
  run: (plan) =>
    withGathered(plan, async (clusters) => {
      const rate = await thresholdRate(clusters.auto, plan);
      const job = { task: 'open', operation: 'get', perSecond: rate, warmupMs: 600, durationMs: 2 * plan.windowMs };
      const rounds = await alternately(plan, clusters, async (cluster) => (await run(cluster, plan, job)).p99Ms);
      return { rate, isGathered: await clusters.auto.isGathered(), ...rounds };
    }),
  rows: ({ auto, spread }) => [pairedRow('auto: load held at the threshold, p99', spread, auto, 1.5, 1)],
  note: ({ rate, isGathered, auto, spread }) =>
    `${perSecond(rate)} gets at the threshold, p99: auto ${milliseconds(mean(auto))} ` +
    `(${isGathered ? 'gathered' : 'spread'} in the end), spread ${milliseconds(mean(spread))}`,
};

/** @type {Workload} */
export const failover = {
  run: (plan) =>
    withGathered(plan, async (clusters) => {
      const all = await keysOfAllShards();
      const indexes = Array.from({ length: GAP_KEYS }, (_, at) => all[Math.floor((at * all.length) / GAP_KEYS)]);
      const kill = async (cluster) => {
        await (cluster === clusters.auto ? cluster.awaitGathered() : cluster.settle());
        const victim = await cluster.leader();
        const job = { task: 'gaps', warmupMs: 500, durationMs: GAPS_MS, indexes };
        const result = await run(cluster, plan, job, { onMeasuring: () => setTimeout(victim.end, KILL_AFTER_MS) });
        await cluster.restartUntilReady(cluster.servers.indexOf(victim));
        return result;
      };
      return alternately(plan, clusters, kill);
    }),
  rows: ({ auto, spread }) => {
    const gaps = (results) => results.map(({ longestGapS }) => longestGapS);
    return [pairedRow('auto: the leading node is killed, longest write gap', gaps(spread), gaps(auto), 1.3, 1)];
  },
  note: (results) =>
    Object.entries(results)
      .map(([name, kills]) => {
        const of = (figure) => mean(kills.map((kill) => kill[figure]));
        return `kill with ${name}: longest gap ${seconds(of('longestGapS'))}, ${percent(100 * of('stalledShare'))} of the keys stalled`;
      })
      .join('; '),
};
