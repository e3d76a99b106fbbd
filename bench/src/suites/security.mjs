import { seconds } from '../figures.mjs';
import { costRow, rateRow, versus, zeroRow } from '../runner/rows.mjs';
import { measureReconnects } from '../security/reconnect.mjs';
import { measureRound } from '../security/throughput.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const TLS = { off: 'off', on: 'tls' };
const ONE_NODE = { nodes: 1, callers: 256, floor: 0.85, goal: 0.95 };
const ROWS = {
  'tls-get': { what: 'TLS, one node, gets, 256 callers', ...TLS, ...ONE_NODE, operation: 'get' },
  'tls-put': { what: 'TLS, one node, puts, 256 callers', ...TLS, ...ONE_NODE, operation: 'put' },
  'tls-cluster': {
    what: 'TLS, three nodes, puts, 512 callers',
    ...{ ...TLS, nodes: 3, callers: 512, operation: 'put', floor: 0.75, goal: 0.9 },
  },
  auth: {
    what: 'authorization, one node with TLS, gets, 256 callers',
    ...{ ...ONE_NODE, off: 'tls', on: 'auth', operation: 'get', floor: 0.97, goal: 0.99 },
  },
};

/** @type {(entry: [string, any]) => Workload} Each round has new clusters, and several pairs of intervals. */
const throughput = ([id, load]) => ({
  id,
  variants: ['on', 'off'],
  run: async (plan) => {
    const rounds = [];
    for (let round = 0; round < plan.rounds; round++) rounds.push(await measureRound(load, plan, round));
    return { on: rounds.flatMap(({ on }) => on), off: rounds.flatMap(({ off }) => off) };
  },
  rows: [rateRow(load.what, versus('off', load.floor, load.goal))],
});

/** @type {Workload} */
const reconnect = {
  id: 'reconnect',
  variants: ['on', 'off'],
  run: measureReconnects,
  rows: [
    costRow('all clients reconnect at once, beside puts', 'seconds', seconds, { floor: Infinity, goal: 2 }),
    zeroRow('… elections', 'elections'),
  ],
};

/** @type {import('../runner/rows.mjs').Suite} */
export const security = {
  about: 'TLS and authorization, on against off, and a storm of reconnects',
  full: {
    rounds: 3,
    pairs: 10,
    warmupPairs: 3,
    intervalMs: 500,
    keys: 20_000,
    clients: 1000,
    nodesPerClient: 1,
    writesPerS: 1000,
  },
  quick: { rounds: 1, pairs: 2, warmupPairs: 1, keys: 2000, clients: 30 },
  workloads: [...Object.entries(ROWS).map(throughput), reconnect],
};
