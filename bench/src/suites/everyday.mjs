import { fineMilliseconds, microseconds } from '../figures.mjs';
import { costRow, rateRow, versus, withManyGroups } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** @type {() => Plan} */
const small = () => ({ valueBytes: 100 });
/** @type {(plan: Plan) => Plan} */
const many = ({ readKeys }) => ({ keys: readKeys });

/**
 * @type {(id: string, what: string, operation: string, callers: number, targets: number[],
 *   sizesOf?: (plan: Plan) => Plan) => Workload}
 */
const throughput = (id, what, operation, callers, targets, sizesOf) => ({
  id,
  ...goLoad({ operation, callers, sizesOf }),
  rows: [rateRow(`${what}, ${callers} callers`, versus('etcd', ...targets))],
});

/**
 * @type {(id: string, what: string, operation: string, warmWith: string, targets: number[],
 *   sizesOf?: (plan: Plan) => Plan) => Workload}
 */
const latency = (id, what, operation, warmWith, targets, sizesOf) => ({
  id,
  ...goLoad({ operation, callers: 4, warmWith, sizesOf }),
  rows: [costRow(`${what}, median`, 'p50Ms', fineMilliseconds, versus('etcd', ...targets))],
});

/** @type {(workload: Workload) => Workload} The figure means nothing for etcd, which has no event loop. */
const withBusiestLoop = (workload) => ({
  ...workload,
  rows: [...workload.rows, costRow("… CPU of the busiest node's main thread for each", 'loopMicros', microseconds)],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const everyday = {
  about: 'Puts, transactions, watches, scans and gets through the Go clients, beside etcd',
  full: { rounds: 6, nodes: 3, keys: 20_000, readKeys: 100_000, valueBytes: 1024, windowMs: 1500, warmupMs: 10_000 },
  quick: { rounds: 2, keys: 1000, readKeys: 2000, windowMs: 300, warmupMs: 300 },
  workloads: [
    withManyGroups(latency('put-1', "one caller's put", 'put-latency', 'put', [0.9, 0.5])),
    withManyGroups(throughput('put-16', 'puts', 'put', 16, [2.3, 4])),
    throughput('put-64', 'puts', 'put', 64, [2.5, 5]),
    withManyGroups(throughput('put-512', 'puts', 'put', 512, [3.5, 8])),
    withManyGroups(throughput('txn-64', 'two-key transactions', 'txn', 64, [2, 5], small)),
    throughput('txn-512', 'two-key transactions', 'txn', 512, [2, 5], small),
    throughput('increment', 'increments of one key', 'increment', 64, [10, 50], small),
    withManyGroups(throughput('counter', 'a record and a shared counter', 'put-and-count', 64, [10, 50], small)),
    withManyGroups(throughput('transfer-64', 'transfers between any keys', 'transfer', 64, [1.2, 3], small)),
    throughput('transfer-512', 'transfers between any keys', 'transfer', 512, [1, 3], small),
    throughput('transfer-hot', 'transfers among 10 keys', 'hot-transfer', 64, [1, 5], small),
    throughput('watched-transfer', 'transfers under a watch', 'watched-transfer', 64, [1, 3], small),
    latency('transfer-latency', 'transfer to its last event', 'transfer-latency', 'watched-transfer', [1, 0.5], small),
    latency('key-latency', 'put to event, watching a key', 'key-latency', 'fan-out', [1.1, 0.5], small),
    latency('prefix-latency', 'put to event, watching a prefix', 'prefix-latency', 'fan-out', [1, 0.5], small),
    throughput('fan-out-64', 'events to each of ten watchers', 'fan-out', 64, [2, 5], small),
    throughput('fan-out-512', 'events to each of ten watchers', 'fan-out', 512, [2, 5], small),
    // The `ycsb` suite has the scans beside etcd.
    {
      id: 'scan',
      ...goLoad({ operation: 'scan', callers: 16, sizesOf: many }),
      variants: ['nori', 'other'],
      rows: [rateRow('scans of 50 keys, 16 callers')],
    },
    // Gets come last, because they can make `auto` spread the leaders.
    latency('get-1', "one caller's get", 'get-latency', 'get', [0.8, 0.4], many),
    throughput('get-64', 'linearizable gets', 'get-linearizable', 64, [1, 3], many),
    throughput('get-512', 'linearizable gets', 'get-linearizable', 512, [4, 15], many),
    throughput('lease-512', 'lease gets', 'get-lease', 512, [4, 15], many),
    withBusiestLoop(throughput('stale-512', 'stale gets', 'get-stale', 512, [4, 15], many)),
  ],
};
