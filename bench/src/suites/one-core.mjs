import { execFileSync } from 'node:child_process';
import { FrameGenerator } from '../cluster/frame-generator.mjs';
import { untilIdle, withVariant } from '../cluster/variants.mjs';
import { fineMilliseconds, microseconds } from '../figures.mjs';
import { cpuSecondsOf } from '../process-stats.mjs';
import { monotonicMicros } from '../runner/profile.mjs';
import { costRow, rateRow } from '../runner/rows.mjs';
import { TARGETS } from './targets.mjs';

/** @typedef {import('./targets.mjs').Target} Target */
/** @typedef {import('../runner/rows.mjs').Plan} Plan */

/** The search covers these multiples of the target rate. */
const RANGE = { low: 1 / 8, high: 2 };
const UNPACED = { perSecond: 1e7, limitMs: Number.POSITIVE_INFINITY };
const SETTLE_MS = 20_000;

/** @type {(pid: number, cores?: string) => string} Sets the cores of all threads, or returns those of the process. */
const affinity = (pid, cores) =>
  execFileSync('taskset', ['-cp', ...(cores === undefined ? [] : ['-a', cores]), String(pid)], { encoding: 'utf8' })
    .trim()
    .split(' ')
    .at(-1);

/** @type {(list: string) => number[]} For a list such as `0,2-3`. */
const coresIn = (list) =>
  list.split(',').flatMap((part) => {
    const [first, last = first] = part.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  });

/** @type {(id: string, perSecond: number, plan: Plan) => number} The operations of one window. */
const windowCount = (id, perSecond, { windowMs, putKeys }) =>
  Math.max(Math.ceil((perSecond * windowMs) / 1000), id === 'put' ? putKeys : 0);

/** @type {(generator: FrameGenerator, pid: number, target: Target, plan: Plan) => Promise<object>} */
const highestRate = async (generator, pid, { id, perNodePerS, p95Ms: limitMs }, plan) => {
  const { steps, warmupMs } = plan;
  const warmPerS = perNodePerS / 3;
  await generator.run(id, {
    count: Math.ceil((warmPerS * warmupMs) / 1000),
    perSecond: warmPerS,
    limitMs: Number.POSITIVE_INFINITY,
  });
  let low = RANGE.low * perNodePerS;
  let high = RANGE.high * perNodePerS;
  let best = { perSecond: 0, p95Ms: 0, nodeMicros: 0, generatorMicros: 0 };
  // One pause of the machine must not decide the search, so a rate that fails gets a second window.
  let isRepeat = false;
  for (let step = 0; step < steps; step += isRepeat ? 0 : 1) {
    const perSecond = Math.sqrt(low * high);
    const node = cpuSecondsOf(pid);
    const own = cpuSecondsOf(process.pid);
    const from = monotonicMicros();
    const count = windowCount(id, perSecond, plan);
    const p95Ms = await generator.run(id, { count, perSecond, limitMs });
    isRepeat = p95Ms > limitMs && !isRepeat;
    if (p95Ms > limitMs) {
      if (!isRepeat) high = perSecond;
      continue;
    }
    low = perSecond;
    const microsEach = 1e6 / count;
    const nodeMicros = microsEach * (cpuSecondsOf(pid) - node);
    const generatorMicros = microsEach * (cpuSecondsOf(process.pid) - own);
    best = { perSecond, p95Ms, nodeMicros, generatorMicros, windows: [[from, monotonicMicros()]] };
  }
  return best;
};

/** @type {(generator: FrameGenerator, target: Target, plan: Plan) => Promise<number>} Whatever the latency. */
const peakRate = async (generator, { id, perNodePerS }, plan) => {
  const count = windowCount(id, perNodePerS, plan);
  const { refusals } = generator;
  const startMs = performance.now();
  await generator.run(id, { count, ...UNPACED });
  return (1000 * (count - (generator.refusals - refusals))) / (performance.now() - startMs);
};

/** @type {(target: Target) => import('../runner/rows.mjs').Workload} */
const workloadOf = (target) => ({
  id: target.id,
  variants: ['nori', 'other'],
  measure: (variant, plan) =>
    withVariant(variant, plan, async ({ endpoints: [endpoint], pids: [pid] }) => {
      const allowed = affinity(process.pid);
      const [first, second] = coresIn(allowed);
      if (second === undefined) throw new Error('this suite needs two cores');
      const keys = target.id === 'put' ? plan.putKeys : plan.keys;
      const generator = await FrameGenerator.open(endpoint, { ...plan, keys });
      try {
        affinity(pid, String(first));
        affinity(process.pid, String(second));
        await generator.run('put', { count: keys, ...UNPACED });
        // The load's compactions would fail the first rate of the search, which then never tries a higher one.
        await untilIdle(SETTLE_MS, undefined, [pid]);
        const highest = await highestRate(generator, pid, target, plan);
        return { ...highest, peakPerS: await peakRate(generator, target, plan) };
      } finally {
        affinity(process.pid, allowed);
        generator.close();
      }
    }),
  rows: [
    rateRow(`${target.what} within a p95 of ${target.p95Ms} ms`, { goal: target.perNodePerS }),
    costRow('… their p95', 'p95Ms', fineMilliseconds),
    costRow("… the node's CPU for each", 'nodeMicros', microseconds),
    costRow("… the generator's", 'generatorMicros', microseconds),
    rateRow('… at any latency', {}, 'peakPerS'),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const oneCore = {
  about: "One node on one core, without replication: the highest rate that keeps each design target's p95",
  // The keys of the puts fill the largest memtable more than twice, and each window writes them all.
  full: {
    rounds: 3,
    nodes: 1,
    keys: 100_000,
    putKeys: 300_000,
    valueBytes: 1024,
    steps: 5,
    windowMs: 2000,
    warmupMs: 3000,
  },
  quick: { rounds: 1, keys: 1000, putKeys: 1000, steps: 2, windowMs: 200, warmupMs: 200 },
  workloads: TARGETS.filter(({ id }) => !id.startsWith('scan')).map(workloadOf),
};
