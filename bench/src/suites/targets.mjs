import { load } from '../cluster/workloads.mjs';
import { kibibytes, microseconds, milliseconds } from '../figures.mjs';
import { inRounds, sum } from '../runner/compare.mjs';
import { costRow, rateRow } from '../runner/rows.mjs';

/** @typedef {{ id: string, what: string, callers: number, perNodePerS: number, p95Ms: number }} Target */

export const NODES = 3;

/** @type {Target[]} Those of `norikv bench --targets`. Each `id` is an operation of ../cluster/drivers.mjs. */
export const TARGETS = [
  { id: 'put', what: 'puts', callers: 512, perNodePerS: 50_000, p95Ms: 20 },
  { id: 'get-linearizable', what: 'linearizable gets', callers: 512, perNodePerS: 100_000, p95Ms: 10 },
  { id: 'get-stale', what: 'stale gets', callers: 512, perNodePerS: 200_000, p95Ms: 5 },
  { id: 'scan-50', what: 'scans of 50 keys', callers: 16, perNodePerS: 1000, p95Ms: 15 },
];

/** @type {(target: Target) => import('../runner/rows.mjs').Workload} */
const workloadOf = ({ id, what, callers, perNodePerS }) => ({
  id,
  variants: ['nori', 'other'],
  sharesServers: true,
  run: async (plan) => {
    const job = { nodes: NODES, operation: id, callers };
    const offeredPerS = (NODES * perNodePerS * plan.targetPercent) / 100;
    await inRounds({ ...plan, rounds: 1 }, (variant) => load(job)(variant, plan));
    return inRounds(plan, async (variant) => {
      const peak = await load(job)(variant, plan);
      const paced = await load({ ...job, perSecond: offeredPerS })(variant, plan);
      return {
        ...peak,
        errors: { ...peak.errors, ...paced.errors },
        cpuMicros: (sum(peak.serverCpu) * 1e4) / peak.perSecond,
        networkKib: peak.loopbackBytesPerS / peak.perSecond / 1024,
        offeredPerS,
        pacedP95Ms: paced.p95Ms,
      };
    });
  },
  rows: [
    rateRow(`${what}, ${callers} callers`),
    costRow("… all nodes' CPU for each", 'cpuMicros', microseconds),
    costRow('… traffic for each', 'networkKib', kibibytes),
    costRow('… p95 at a fixed rate', 'pacedP95Ms', milliseconds),
    rateRow('… that rate', {}, 'offeredPerS'),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const targets = {
  about: 'The operations of the design targets: peak rate, CPU and traffic, and latency at a part of the target rate',
  full: { rounds: 3, keys: 100_000, valueBytes: 1024, durationS: 3, warmupS: 2, targetPercent: 10 },
  quick: { rounds: 1, keys: 5000, durationS: 0.3, warmupS: 0.3, targetPercent: 1 },
  workloads: TARGETS.map(workloadOf),
};
