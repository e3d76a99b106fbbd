import { catchUp, idle, load } from '../cluster/workloads.mjs';
import { fineMilliseconds, mebibytes, percent, seconds } from '../figures.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const MANY = 512;

/** @type {(id: string, operation: string, callers: number, nodes?: number) => Workload} */
const closed = (id, operation, callers, nodes = 3) => ({
  id,
  variants: ['nori', 'other'],
  sharesServers: true,
  measure: load({ nodes, operation, callers }),
  rows: [
    callers === 1
      ? costRow(`${operation}, one caller, median`, 'p50Ms', fineMilliseconds)
      : rateRow(`${operation}, ${callers} callers`),
  ],
});

/** @type {(operation: string, floor: number, goal: number) => Workload} */
const besideRedis = (operation, floor, goal) => ({
  ...closed(`one-${operation}-64`, operation, 64, 1),
  variants: ['nori', 'redis', 'other'],
  rows: [rateRow(`one node, ${operation}, 64 callers`, versus('redis', floor, goal))],
});

/** In execution order. */
const workloads = [
  closed('put-1', 'put', 1),
  closed('put-512', 'put', MANY),
  closed('scan', 'scan-50', 16),
  closed('get-lease-1', 'get-lease', 1),
  closed('get-lease-512', 'get-lease', MANY),
  closed('get-linearizable-512', 'get-linearizable', MANY),
  closed('get-stale-512', 'get-stale', MANY),
  besideRedis('put', 1.3, 2),
  besideRedis('get', 0.7, 1),
  {
    id: 'idle',
    variants: ['nori', 'etcd', 'other'],
    run: idle({ nodes: 3 }),
    rows: [
      {
        what: 'idle with all 1,024 shards, CPU per node',
        figure: 'cpuPercent',
        floor: { times: 1, of: 'etcd' },
        goal: { times: 0.5, of: 'etcd' },
        format: percent,
      },
      { what: '… resident memory per node', figure: 'residentMib', floor: 350, goal: 200, format: mebibytes },
    ].map((row) => ({ ...row, smallerIsBetter: true })),
  },
  {
    id: 'catch-up',
    variants: ['nori', 'other'],
    measure: catchUp({ callers: MANY }),
    rows: [
      {
        what: 'node down for 30 s under saturating writes, time until it is ready again',
        quickWhat: 'node down for 4 s under saturating writes, time until it is ready again',
        figure: 'readyS',
        smallerIsBetter: true,
        floor: 90,
        goal: 45,
        format: seconds,
      },
      {
        what: '… put rate during catch-up, relative to the healthy rate',
        figure: 'keptPercent',
        floor: 40,
        goal: 60,
        format: percent,
      },
    ],
  },
];

/** @type {import('../runner/rows.mjs').Suite} */
export const cluster = {
  about: 'The Node.js client, also beside Valkey; idle nodes, and catching up',
  full: { rounds: 3, keys: 100_000, valueBytes: 1024, durationS: 10, warmupS: 5 },
  quick: { rounds: 1, keys: 10_000, durationS: 1, warmupS: 1 },
  workloads,
};
