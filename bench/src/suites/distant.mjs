import { STALE_KEYS, staleGetsInRegions } from '../cluster/regions.mjs';
import { fineMilliseconds } from '../figures.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** Each caller completes one request per round trip, so the peak needs many. */
const CALLERS = 8192;

/** @type {(id: string, operation: string, callers: number, row: Workload['rows'][0]) => Workload} */
const workload = (id, operation, callers, row) => ({
  id,
  ...goLoad({ operation, callers }),
  variants: ['nori', 'other'],
  rows: [row],
});

/** @type {(near: 'leader' | 'follower') => Workload} */
const staleBeside = (near) => ({
  id: `stale-${near}`,
  variants: ['regions', 'local'],
  takesSettings: true,
  run: (plan) => staleGetsInRegions(plan, near),
  rows: [
    costRow(`${STALE_KEYS} stale gets beside a ${near}, median`, 'p50Ms', fineMilliseconds, versus('local', 1.5, 1.1)),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const distant = {
  about: 'Peak puts and gets with a delay between the nodes, and stale gets beside one of them',
  full: { rounds: 6, nodes: 3, roundTripMs: 50, keys: 20_000, valueBytes: 1024, windowMs: 3000, warmupMs: 9000 },
  quick: { rounds: 1, keys: 1000, windowMs: 300, warmupMs: 300 },
  workloads: [
    workload('put-1', 'put-latency', 1, costRow("one caller's put, median", 'p50Ms', fineMilliseconds)),
    workload('put', 'put', CALLERS, rateRow(`puts, ${CALLERS} callers`)),
    workload('get', 'get-linearizable', CALLERS, rateRow(`linearizable gets, ${CALLERS} callers`)),
    staleBeside('leader'),
    staleBeside('follower'),
  ],
};
