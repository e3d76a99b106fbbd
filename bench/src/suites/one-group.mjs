import { rateRow, versus } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/**
 * @type {(id: string, what: string, operation: string, callers: number, valueBytes: number, targets: number[]) =>
 *   import('../runner/rows.mjs').Workload}
 */
const throughput = (id, what, operation, callers, valueBytes, targets) => ({
  id,
  ...goLoad({
    operation,
    callers,
    sizesOf: ({ settings }) => ({ valueBytes, settings: { 'replication-groups': 1, ...settings } }),
  }),
  rows: [rateRow(`one Raft group: ${what}, ${callers} callers`, versus('etcd', ...targets))],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const oneGroup = {
  about: 'Puts and callback transfers with `replication-groups: 1`, beside etcd',
  full: { rounds: 5, nodes: 3, keys: 20_000, windowMs: 1500, warmupMs: 7500 },
  quick: { rounds: 1, keys: 1000, windowMs: 300, warmupMs: 300 },
  workloads: [
    throughput('put-16', 'puts', 'put', 16, 1024, [2.3, 4]),
    throughput('put-512', 'puts', 'put', 512, 1024, [3.5, 8]),
    throughput('transfer', 'callback transfers', 'transact-transfer', 64, 100, [3, 5]),
  ],
};
