import { catchUp, failover, halfLoad, idle, load } from '../cluster/workloads.mjs';
import { fineMilliseconds, mebibytes, milliseconds, percent, perSecond, seconds } from '../figures.mjs';

const MANY = 512;
const BESIDE_REDIS = 64;

const cpuText = (list) => list.map((share) => share.toFixed(0)).join(' + ');

const connectionsText = ({ clients, toLeader }) =>
  clients === undefined ? '' : `; ${clients} connections${toLeader ? ' to the leader' : ''}`;

const errorsText = ({ errors }) => Object.entries(errors).map(([name, count]) => `; ${name} ${count} times`);

export const loadText = (result) =>
  `${perSecond(result.perSecond)}, p50 ${fineMilliseconds(result.p50Ms)}, p95 ${fineMilliseconds(result.p95Ms)}, ` +
  `p99 ${fineMilliseconds(result.p99Ms)}, max ${milliseconds(result.maxMs)}; CPU ${cpuText(result.serverCpu)} %, ` +
  `generator ${cpuText([result.generatorCpu])} %${connectionsText(result)}${errorsText(result).join('')}`;

const heldText = ({ heldShare, othersP95Ms }) =>
  heldShare === undefined
    ? ''
    : `; p95 ${fineMilliseconds(othersP95Ms)} excluding the ${percent(100 * heldShare)} ` +
      'that started within 10 ms of DAMON occupying a core';

const halfText = (result) => `${loadText(result)}${heldText(result)}`;

const idleText = ({ eachCpu, eachResident, peakResidentMib }) =>
  `CPU ${eachCpu.map(percent).join(', ')}; resident ${eachResident.map(mebibytes).join(', ')}, ` +
  `peak ${mebibytes(peakResidentMib)}`;

const failoverText = ({ medianGapS, perSecond: rate, failed, victim }) =>
  `median gap ${seconds(medianGapS)}; ${perSecond(rate)} overall; ${failed} writes failed; killed: ${victim}`;

const catchUpText = ({ healthyPerSecond, outagePerSecond, catchUpPerSecond, failed }) =>
  `healthy ${perSecond(healthyPerSecond)}, with two nodes ${perSecond(outagePerSecond)}, ` +
  `during catch-up ${perSecond(catchUpPerSecond)}; ${failed} writes failed`;

/** Builds the notes below the table from each store's first repetition. */
export const notesOf = (text) => (runs) => Object.entries(runs).map(([store, [first]]) => `${store}: ${text(first)}`);

const many = ({ id, what, nodes = 3, operation, callers = MANY, variants, floor, goal }) => ({
  id,
  variants: [...variants, 'other'],
  sharesServers: true,
  measure: load({ nodes, operation, callers }),
  rows: [{ what, figure: 'perSecond', floor, goal, format: perSecond }],
  notesOf: notesOf(loadText),
});

const one = ({ id, what, operation, floor, goal }) => ({
  id,
  variants: ['nori', 'etcd', 'etcd3', 'other'],
  sharesServers: true,
  measure: load({ nodes: 3, operation, callers: 1 }),
  rows: [{ what, figure: 'p50Ms', smallerIsBetter: true, floor, goal, format: fineMilliseconds }],
  notesOf: notesOf(loadText),
});

const half = ({ id, what, operation }) => ({
  id,
  variants: ['nori', 'other', 'etcd'],
  sharesServers: true,
  run: halfLoad({ nodes: 3, operation, callers: MANY }),
  rows: [
    {
      what: `three nodes, ${what} at half of etcd's peak rate, p95`,
      figure: 'p95Ms',
      smallerIsBetter: true,
      floor: { times: 0.5, of: 'etcd' },
      goal: { times: 0.2, of: 'etcd' },
      format: fineMilliseconds,
    },
  ],
  notesOf: notesOf(halfText),
});

/** In execution order. */
const workloads = [
  many({
    id: 'put-512',
    what: 'three nodes, PUT, 512 callers',
    operation: 'put',
    variants: ['nori', 'etcd', 'etcd3'],
    floor: { times: 3.5, of: 'etcd' },
    goal: { times: 5, of: 'etcd' },
  }),
  many({
    id: 'get-lease-512',
    what: 'three nodes, GET `lease`, 512 callers',
    operation: 'get',
    variants: ['nori', 'etcd', 'etcd3'],
    floor: 50_000,
    goal: 100_000,
  }),
  many({
    id: 'get-linearizable-512',
    what: 'three nodes, GET `linearizable`, 512 callers',
    operation: 'get-linearizable',
    variants: ['nori', 'etcd', 'etcd3'],
    floor: 30_000,
    goal: 60_000,
  }),
  many({
    id: 'get-linearizable-64',
    what: 'three nodes, GET `linearizable`, 64 callers',
    operation: 'get-linearizable',
    callers: 64,
    variants: ['nori', 'etcd', 'etcd3'],
    floor: { times: 1, of: 'etcd' },
    goal: { times: 3, of: 'etcd' },
  }),
  many({
    id: 'get-stale-512',
    what: 'three nodes, GET `stale_ok`, 512 callers',
    operation: 'get-stale',
    variants: ['nori', 'etcd', 'etcd3'],
    floor: 60_000,
    goal: 150_000,
  }),
  one({
    id: 'put-1',
    what: 'three nodes, PUT, one caller, median',
    operation: 'put',
    floor: { times: 0.85, of: 'etcd' },
    goal: { times: 0.6, of: 'etcd' },
  }),
  one({
    id: 'get-lease-1',
    what: 'three nodes, GET `lease`, one caller, median',
    operation: 'get',
    floor: { times: 0.8, of: 'etcd' },
    goal: { times: 0.4, of: 'etcd' },
  }),
  half({ id: 'half-put', what: 'PUT', operation: 'put' }),
  half({ id: 'half-get', what: 'GET `lease`', operation: 'get' }),
  half({ id: 'half-stale', what: 'GET `stale_ok`', operation: 'get-stale' }),
  half({ id: 'half-scan', what: 'SCAN of 1 KiB', operation: 'scan' }),
  many({
    id: 'one-put-512',
    what: 'one node, PUT, 512 callers',
    nodes: 1,
    operation: 'put',
    variants: ['nori', 'etcd'],
    floor: { times: 4, of: 'etcd' },
    goal: { times: 7, of: 'etcd' },
  }),
  many({
    id: 'one-get-512',
    what: 'one node, GET, 512 callers',
    nodes: 1,
    operation: 'get',
    variants: ['nori', 'etcd'],
    floor: 80_000,
    goal: 150_000,
  }),
  many({
    id: 'one-put-64',
    what: 'one node, PUT, 64 callers',
    nodes: 1,
    operation: 'put',
    callers: BESIDE_REDIS,
    variants: ['nori', 'redis'],
    floor: { times: 1.3, of: 'redis' },
    goal: { times: 2, of: 'redis' },
  }),
  many({
    id: 'one-get-64',
    what: 'one node, GET, 64 callers',
    nodes: 1,
    operation: 'get',
    callers: BESIDE_REDIS,
    variants: ['nori', 'redis'],
    floor: { times: 0.7, of: 'redis' },
    goal: { times: 1, of: 'redis' },
  }),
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
    notesOf: notesOf(idleText),
  },
  {
    id: 'failover',
    variants: ['nori', 'etcd', 'other'],
    measure: failover({ nodes: 3 }),
    rows: [
      {
        what: 'leader killed under load, longest gap in writes of a key',
        figure: 'longestGapS',
        smallerIsBetter: true,
        floor: 2.5,
        goal: 1.5,
        format: seconds,
      },
    ],
    notesOf: notesOf(failoverText),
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
    notesOf: notesOf(catchUpText),
  },
];

/** @type {import('../runner/rows.mjs').Suite} */
export const cluster = {
  about: 'The Node.js client beside etcd and Valkey; half load, idle nodes, failover and catching up',
  full: { rounds: 3, keys: 100_000, valueBytes: 1024, durationS: 10, warmupS: 5 },
  quick: { rounds: 1, keys: 10_000, durationS: 1, warmupS: 1 },
  workloads,
};
