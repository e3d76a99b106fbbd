import { fineMilliseconds, kibibytes, microseconds } from '../figures.mjs';
import { median } from '../median.mjs';
import { costRow, rateRow } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @typedef {{ id: string, what: string, callers: number, perNodePerS: number, p95Ms: number }} Target */

export const NODES = 3;

/** @type {Target[]} Those of `norikv bench --targets`. */
export const TARGETS = [
  { id: 'put', what: 'puts', callers: 512, perNodePerS: 50_000, p95Ms: 20 },
  { id: 'get-linearizable', what: 'linearizable gets', callers: 512, perNodePerS: 100_000, p95Ms: 10 },
  { id: 'get-stale', what: 'stale gets', callers: 512, perNodePerS: 200_000, p95Ms: 5 },
  { id: 'scan-50', what: 'scans of 50 keys', callers: 16, perNodePerS: 1000, p95Ms: 15 },
];

/** @type {(before: Map<number, number>, after: Map<number, number>) => number} The upper bound of its bucket. */
const p95MsBetween = (before, after) => {
  const countAt = (bound) => after.get(bound) - (before.get(bound) ?? 0);
  const bounds = [...after.keys()].filter((bound) => countAt(bound) >= 0.95 * countAt(Number.POSITIVE_INFINITY));
  return 1000 * Math.min(...bounds);
};

/** @type {(target: Target) => import('../runner/rows.mjs').Workload} */
const workloadOf = ({ id, what, callers, perNodePerS }) => {
  const operation = id.replace('-50', '');
  const extend = async (cluster, generator, { targetPercent, windowMs }) => {
    const job = { operation, perSecond: (NODES * perNodePerS * targetPercent) / 100 };
    // Batches are smaller than at the peak, which needs other code to be optimized.
    await generator.run('paced', windowMs / 2, job);
    const before = await cluster.requestBuckets();
    const { p95Ms, failed } = await generator.run('paced', windowMs, job);
    const nodeP95Ms = p95MsBetween(before, await cluster.requestBuckets());
    return {
      offeredPerS: job.perSecond,
      pacedP95Ms: p95Ms,
      nodeP95Ms,
      errors: failed > 0 ? { failed } : {},
    };
  };
  return {
    id,
    ...goLoad({ operation, callers, extend }),
    variants: ['nori', 'other'],
    rows: [
      rateRow(`${what}, ${callers} callers`),
      costRow("… all nodes' CPU for each", 'cpuMicros', microseconds),
      costRow('… traffic for each', 'networkKib', kibibytes),
      costRow('… p95 at a fixed rate', 'pacedP95Ms', fineMilliseconds, { summarize: median }),
      costRow('… inside the nodes, at most', 'nodeP95Ms', fineMilliseconds, { summarize: median }),
      rateRow('… that rate', {}, 'offeredPerS'),
    ],
  };
};

/** @type {import('../runner/rows.mjs').Suite} */
export const targets = {
  about: 'The operations of the design targets: peak rate, CPU and traffic, and latency at a part of the target rate',
  full: { rounds: 7, nodes: NODES, keys: 100_000, valueBytes: 1024, windowMs: 1500, warmupMs: 7500, targetPercent: 10 },
  quick: { rounds: 1, keys: 5000, windowMs: 300, warmupMs: 300, targetPercent: 1 },
  workloads: TARGETS.map(workloadOf),
};
