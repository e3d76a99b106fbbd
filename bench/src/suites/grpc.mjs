// The `grpc` suite: plain unary gRPC to any node, without a NoriKV SDK.
import { passingOn } from '../cluster/passing-on.mjs';
import { load } from '../cluster/workloads.mjs';
import { fineMilliseconds, microseconds, perSecond } from '../figures.mjs';
import { loadText, notesOf } from './cluster.mjs';

const CALLERS = 64;

/** Closed-loop load on one node through `client`. */
const ask = (operation, client) => async (store, plan) => {
  const measure = load({ nodes: 1, operation, callers: CALLERS, client });
  const result = await measure(store, plan);
  return { ...result, cpuMicros: (result.serverCpu[0] * 1e4) / result.perSecond };
};

const cpu = ({ operation, floor, goal }) => ({
  id: `cpu-${operation}`,
  variants: ['nori', 'other'],
  sharesServers: true,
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

const fromGo = (operation, floor, goal) => ({
  id: `go-${operation}-${CALLERS}`,
  variants: ['nori', 'etcd', 'other'],
  sharesServers: true,
  measure: ask(operation, 'go'),
  rows: [
    {
      what: `one node, ${operation.toUpperCase()} from Go, ${CALLERS} callers; etcd: its own client`,
      figure: 'perSecond',
      floor: { times: floor, of: 'etcd' },
      goal: { times: goal, of: 'etcd' },
      format: perSecond,
    },
  ],
  notesOf: notesOf(loadText),
});

const workloads = [
  cpu({ operation: 'get', floor: 60, goal: 25 }),
  cpu({ operation: 'put', floor: 80, goal: 40 }),
  passed('get'),
  passed('put'),
  fromGo('put', 0.86, 0.95),
  fromGo('get', 0.75, 0.9),
];

/** @type {import('../runner/rows.mjs').Suite} */
export const grpc = {
  about: 'Plain gRPC without an SDK, and forwarding',
  full: { rounds: 3, keys: 100_000, valueBytes: 100, durationS: 4, warmupS: 3 },
  quick: { rounds: 1, keys: 5000, durationS: 1, warmupS: 1 },
  workloads,
};
