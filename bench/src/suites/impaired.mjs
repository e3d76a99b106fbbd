import { factor, seconds } from '../figures.mjs';
import { fullLoad, missingLink, slowDisk } from '../impaired/scenarios.mjs';
import { costRow, zeroRow } from '../runner/rows.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** @type {(placement: string, suffix: string) => Workload[]} */
const workloadsOf = (placement, suffix) => [
  ...Object.entries({ disk: 16, 'disk-512': 512 }).map(([id, callers]) => ({
    id: `${id}${suffix}`,
    measure: (_, plan) => slowDisk(plan, { placement, callers }),
    rows: [
      costRow(
        `put p99 beside a slow disk, ${callers} callers, ${placement}`,
        ({ healthy, slow }) => slow.p99Ms / healthy.p99Ms,
        factor,
        { floor: 2, goal: 1.2 },
      ),
    ],
  })),
  ...['refused', 'dropped'].map((how) => ({
    id: `${how}${suffix}`,
    measure: (_, plan) => missingLink(plan, { placement, how }),
    rows: [
      costRow(`start of the last failed call, traffic ${how}, ${placement}`, 'lastFailureS', seconds, {
        floor: 15,
        goal: 5,
      }),
    ],
  })),
  {
    id: `load${suffix}`,
    measure: (_, plan) => fullLoad(plan, { placement }),
    rows: [zeroRow(`impairments at full load, ${placement}`, 'impairments')],
  },
];

/** @type {import('../runner/rows.mjs').Suite} */
export const impaired = {
  about: 'Puts beside one slow disk, calls beside one missing link, and false alarms at full load',
  full: { rounds: 1, windowMs: 15_000, loadMs: 300_000 },
  quick: { windowMs: 5000, loadMs: 30_000 },
  workloads: [...workloadsOf('spread', ''), ...workloadsOf('gather', '-gather')],
};
