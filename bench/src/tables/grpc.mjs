// The `grpc` table: plain unary gRPC to any node, without a NoriKV SDK.
import { passingOn } from '../cluster/passing-on.mjs';
import { load } from '../cluster/workloads.mjs';
import { fineMilliseconds, microseconds, perSecond } from '../figures.mjs';
import { cluster, loadText, notesOf } from './cluster.mjs';

const STORES = ['nori', 'etcd'];
const VALUE_BYTES = 100;
const CALLERS = 64;

/** Closed-loop load on one node through `client`. */
const ask = (operation, client) => async (store, plan) => {
  const measure = load({ nodes: 1, operation, callers: CALLERS, client });
  const result = await measure(store, { ...plan, valueBytes: VALUE_BYTES });
  return { ...result, cpuMicros: (result.serverCpu[0] * 1e4) / result.perSecond };
};

const cpu = ({ operation, floor, goal }) => ({
  id: `cpu-${operation}`,
  stores: ['nori'],
  measure: ask(operation, 'grpc'),
  rows: [
    {
      what: `one node, unary ${operation.toUpperCase()}, server CPU per call`,
      figure: 'cpuMicros',
      smallerIsBetter: true,
      floor,
      goal,
      format: microseconds,
    },
  ],
  notesOf: notesOf(loadText),
});

const passed = (operation) => ({
  id: `passed-${operation}`,
  stores: ['nori'],
  measure: passingOn(operation),
  rows: [
    {
      what: `three nodes, forwarded ${operation.toUpperCase()}, added median latency`,
      figure: 'addedMs',
      smallerIsBetter: true,
      floor: 0.5,
      goal: 0.15,
      format: fineMilliseconds,
    },
  ],
  notesOf: notesOf(
    ({ directMs, passedMs }) =>
      `${fineMilliseconds(directMs)} at the leader, ${fineMilliseconds(passedMs)} at another node`,
  ),
});

const fromGo = (operation) => ({
  id: `go-${operation}-${CALLERS}`,
  stores: STORES,
  measure: ask(operation, 'go'),
  rows: [
    {
      what: `one node, ${operation.toUpperCase()} from Go, ${CALLERS} callers; etcd: its own client`,
      figure: 'perSecond',
      floor: { times: 1, of: 'etcd' },
      goal: { times: 2, of: 'etcd' },
      format: perSecond,
    },
  ],
  notesOf: notesOf(loadText),
});

const measurements = [
  cpu({ operation: 'get', floor: 60, goal: 25 }),
  cpu({ operation: 'put', floor: 80, goal: 40 }),
  passed('get'),
  passed('put'),
  fromGo('put'),
  fromGo('get'),
];

/** Reuses the `cluster` table's setup with different measurements. */
export const grpc = {
  ...cluster,
  measurements: measurements.map((measurement) => ({ ...measurement, goesOn: true })),
  stores: STORES,
  defaults: { repetitions: 1, durationS: 20, warmupS: 5 },
};
