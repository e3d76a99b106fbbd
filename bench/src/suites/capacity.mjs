import { grow, measureAt } from '../cluster/growing-node.mjs';
import { withVariant } from '../cluster/variants.mjs';
import { mebibytes, microseconds, milliseconds, seconds } from '../figures.mjs';
import { costRow, rateRow, zeroRow } from '../runner/rows.mjs';

/** The shares of `keys` at which the node is measured. */
const STEPS = { tenth: 0.1, third: 1 / 3, all: 1 };

/** @type {import('../runner/rows.mjs').Workload['measure']} */
const measure = (variant, plan) => {
  const settings = { 'replication-groups': 1, 'memory-budget': `${plan.budgetMib}MiB`, ...plan.settings };
  return withVariant(variant, { ...plan, nodes: 1, settings }, async (node) => {
    const result = {};
    let loaded = 0;
    for (const [step, share] of Object.entries(STEPS)) {
      const keys = Math.ceil(share * plan.keys);
      result[step] = { ...(await grow(node, plan, loaded, keys)), ...(await measureAt(node, plan, keys)) };
      loaded = keys;
    }
    return result;
  });
};

/** @type {(step: string) => import('../runner/rows.mjs').Row[]} */
const rowsOf = (step) => {
  const at = (figure) => (result) => result[step][figure];
  return [
    costRow(`tables with ${step === 'all' ? 'all' : `a ${step} of the`} keys`, at('tableMib'), mebibytes),
    costRow('… CPU for each key of the load', at('loadMicros'), microseconds),
    costRow('… p99.9 of steady overwrites', at('p999Ms'), milliseconds),
    rateRow('… random gets', {}, at('getsPerS')),
    costRow('… peak resident memory', at('residentMib'), mebibytes),
    costRow('… start', at('startS'), seconds),
    costRow('… start after a crash', at('crashStartS'), seconds),
    zeroRow('… failed requests', at('failed')),
  ];
};

/** @type {import('../runner/rows.mjs').Suite} */
export const capacity = {
  about: 'One node that grows to ten times its memory budget: overwrites, memory and the time to start',
  full: { rounds: 1, keys: 33_000_000, valueBytes: 100, budgetMib: 384, perSecond: 10_000, warmupS: 3, durationS: 30 },
  quick: { keys: 30_000, perSecond: 1000, warmupS: 0.2, durationS: 0.5 },
  workloads: [{ id: 'grow', variants: ['nori', 'other'], measure, rows: Object.keys(STEPS).flatMap(rowsOf) }],
};
