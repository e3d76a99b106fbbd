import { setTimeout as sleep } from 'node:timers/promises';
import { generate } from '../cluster/generate.mjs';
import { withCluster } from '../cluster/preloaded.mjs';
import { milliseconds } from '../figures.mjs';
import { mean, sum } from '../runner/compare.mjs';
import { costRow, failedOf, rateRow, versus, zeroRow } from '../runner/rows.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const SATURATING = { task: 'closed', callers: 512 };
/** Just below the load at which `auto` spreads the leaders. */
const THRESHOLD = 0.68;

/** @type {(cluster: any, plan: any, job: object, options?: object) => Promise<any>} */
const run = ({ endpoints, servers }, { keys, valueBytes }, job, options) =>
  generate('nori', { keys, valueBytes, endpoints, warmupMs: 0, ...job }, servers, options);

/**
 * Every round has a new cluster, because `auto` remembers that it had to spread the leaders.
 * @type {(id: string, measure: (cluster: any, plan: Plan) => Promise<object>, rows: Workload['rows']) => Workload}
 */
const guard = (id, measure, rows) => ({
  id,
  variants: ['auto', 'spread'],
  takesSettings: true,
  measure: (variant, plan) =>
    withCluster(variant, plan.nodes, plan, async (cluster) => ({
      leadersBefore: await cluster.leaderShares(),
      ...(await measure(cluster, plan)),
    })),
  rows,
});

/** @type {(cluster: any, plan: Plan) => Promise<object>} Puts come first, because they leave the leaders in place. */
const saturate = async (cluster, plan) => {
  const result = { failed: 0 };
  for (const operation of ['put', 'get']) {
    await sleep(plan.idleMs);
    const count = Math.ceil((plan.onsetMs + plan.windowMs) / 1000);
    const { pieces } = await run(cluster, plan, {
      ...SATURATING,
      operation,
      durationMs: count * 1000,
      pieces: { count, settleMs: 0 },
    });
    const bySecond = pieces.map(({ perSecond }) => perSecond);
    result[operation] = {
      perSecond: mean(bySecond.slice(plan.onsetMs / 1000)),
      bySecond,
      leaders: await cluster.leaderShares(),
    };
    result.failed += sum(pieces.map((piece) => failedOf(piece) + piece.misses));
  }
  return result;
};

/** @type {(cluster: any, plan: Plan) => Promise<object>} Times 200 puts per second, beside bursts of gets and puts. */
const alternate = async (cluster, plan) => {
  const { periods, periodMs } = plan;
  const bursts = async () => {
    let failed = 0;
    for (let period = 0; period < periods; period++) {
      await sleep(periodMs / 2);
      failed += failedOf(
        await run(cluster, plan, { ...SATURATING, operation: period % 2 === 0 ? 'get' : 'put', durationMs: periodMs }),
      );
      await sleep(periodMs / 2);
    }
    return failed;
  };
  const job = { task: 'open', operation: 'put', perSecond: 200, warmupMs: 600, durationMs: 2 * periods * periodMs };
  const [probe, failed] = await Promise.all([run(cluster, plan, job), bursts()]);
  return { ...probe, failed: failed + failedOf(probe), leaders: await cluster.leaderShares() };
};

/** @type {(cluster: any, plan: any) => Promise<number>} The rate of gets that puts a gathered leader at `THRESHOLD`. */
const thresholdRate = async (cluster, plan) => {
  let perSecond = 2000;
  for (let step = 0; step < 6; step++) {
    let load;
    const onMeasuring = () => {
      load = sleep(1200).then(() => cluster.sumMetrics({ load: 'norikv_cluster_leader_load' }));
    };
    await run(cluster, plan, { task: 'open', operation: 'get', perSecond, durationMs: 1400 }, { onMeasuring });
    perSecond *= Math.min(3, THRESHOLD / (await load).load);
  }
  return perSecond;
};

/** Found in the first round of `auto`, and offered to both variants. */
let heldPerSecond;

/** @type {(cluster: any, plan: Plan) => Promise<object>} */
const holdAtThreshold = async (cluster, plan) => {
  heldPerSecond ??= await thresholdRate(cluster, plan);
  const job = { task: 'open', operation: 'get', perSecond: heldPerSecond };
  // An open loop's own warm-up would saturate the leader, so the first of two pieces serves as one.
  const { pieces } = await run(cluster, plan, {
    ...job,
    durationMs: 4 * plan.windowMs,
    pieces: { count: 2, settleMs: 0 },
  });
  return { ...pieces[1], leaders: await cluster.leaderShares() };
};

/** @type {import('../runner/rows.mjs').Suite} */
export const placement = {
  about: '`leader-placement: auto` against `spread`, under sudden load',
  full: {
    rounds: 3,
    nodes: 3,
    keys: 20_000,
    valueBytes: 1024,
    idleMs: 3000,
    onsetMs: 5000,
    windowMs: 3000,
    periods: 2,
    periodMs: 10_000,
  },
  quick: { rounds: 1, keys: 1000, idleMs: 100, onsetMs: 1000, windowMs: 1000, periods: 1, periodMs: 1000 },
  workloads: [
    guard('saturate', saturate, [
      rateRow('saturating puts, 5 s after an idle period', versus('spread', 0.9, 1), ({ put }) => put.perSecond),
      rateRow('… gets', versus('spread', 0.9, 1), ({ get }) => get.perSecond),
      zeroRow('… failed requests'),
    ]),
    guard('alternating', alternate, [
      costRow('load that alternates every 10 s, p99', 'p99Ms', milliseconds, versus('spread', 1.5, 1)),
      zeroRow('… failed requests'),
    ]),
    guard('threshold', holdAtThreshold, [
      costRow('load held at the threshold, p99', 'p99Ms', milliseconds, versus('spread', 1.5, 1)),
    ]),
  ],
};
