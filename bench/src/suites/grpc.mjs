import { microseconds } from '../figures.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @type {(operation: string, targets: number[]) => import('../runner/rows.mjs').Workload} */
const unary = (operation, targets) => ({
  id: `go-${operation}-64`,
  ...goLoad({ operation, callers: 64, driver: 'grpc', sizesOf: () => ({ nodes: 1 }) }),
  rows: [
    rateRow(`one node, unary ${operation}s, 64 callers`, versus('etcd', ...targets)),
    costRow("… the server's CPU per call", 'cpuMicros', microseconds),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const grpc = {
  about: "Plain gRPC without an SDK, beside etcd's own client",
  full: { rounds: 3, keys: 100_000, valueBytes: 100, windowMs: 4000, warmupMs: 6000 },
  quick: { rounds: 1, keys: 5000, windowMs: 500, warmupMs: 500 },
  workloads: [unary('put', [0.86, 0.95]), unary('get', [0.75, 0.9])],
};
