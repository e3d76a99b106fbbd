import { factor } from '../figures.mjs';
import { loseZone, repairUnderLoad, replaceNode } from '../repair/failures.mjs';
import { compareScrubbing } from '../repair/scrub.mjs';
import { costRow, rateRow, versus, zeroRow } from '../runner/rows.mjs';

/** @type {import('../runner/rows.mjs').Suite} */
export const repair = {
  about: 'Repair, the scrub, a lost zone and replacing a node; needs 15 GiB',
  full: { rounds: 1, replaced: 2 ** 21, records: 2 ** 18, pairs: 16, windowMs: 10_000 },
  quick: { replaced: 50_000, records: 20_000, pairs: 2, windowMs: 2000 },
  workloads: [
    {
      id: 'repair',
      measure: (_, plan) => repairUnderLoad(plan),
      rows: [zeroRow('requests that fail during a repair')],
    },
    {
      id: 'zone',
      measure: (_, plan) => loseZone(plan),
      rows: [zeroRow('requests that fail without a zone, failover included')],
    },
    ...['get', 'put'].map((operation) => ({
      id: `scrub-${operation}`,
      variants: ['on', 'off'],
      run: (plan) => compareScrubbing(plan, operation),
      rows: [rateRow(`${operation}s while scrubbing`, versus('off', 0.95, 0.99))],
    })),
    {
      id: 'replace',
      measure: (_, plan) => replaceNode(plan),
      rows: [
        costRow(
          'replacing a node, against loading it by puts',
          (result) => result.seconds / result.loadSeconds,
          factor,
          { floor: 1, goal: 0.25 },
        ),
      ],
    },
  ],
};
