// The `cluster` table: one and three nodes, compared with etcd and Valkey.
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { etcdVersion, goClient } from '../cluster/go-programs.mjs';
import { findRedis } from '../cluster/peers.mjs';
import { stopServers } from '../cluster/servers.mjs';
import { catchUp, failover, halfLoad, idle, load } from '../cluster/workloads.mjs';
import { fineMilliseconds, mebibytes, milliseconds, percent, perSecond, seconds } from '../figures.mjs';
import { describeProfiles } from '../profile.mjs';
import { stopChildren, temporaryPath } from '../storage/children.mjs';
import { versionsOf } from '../storage/versions.mjs';

const STORES = ['nori', 'etcd', 'etcd3', 'redis'];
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

const idleText = ({ eachCpu, eachResident, peakResidentMib, shards }) =>
  `CPU ${eachCpu.map(percent).join(', ')}; resident ${eachResident.map(mebibytes).join(', ')}, ` +
  `peak ${mebibytes(peakResidentMib)}${shards === undefined ? '' : `; ${shards.join(', ')} shards`}`;

const failoverText = ({ medianGapS, perSecond: rate, failed, victim }) =>
  `median gap ${seconds(medianGapS)}; ${perSecond(rate)} overall; ${failed} writes failed; killed: ${victim}`;

const catchUpText = ({ healthyPerSecond, outagePerSecond, catchUpPerSecond, failed }) =>
  `healthy ${perSecond(healthyPerSecond)}, with two nodes ${perSecond(outagePerSecond)}, ` +
  `during catch-up ${perSecond(catchUpPerSecond)}; ${failed} writes failed`;

/** Builds the notes below the table from each store's first repetition. */
export const notesOf = (text) => (runs) => Object.entries(runs).map(([store, [first]]) => `${store}: ${text(first)}`);

const many = ({ id, what, nodes = 3, operation, callers = MANY, stores, floor, goal }) => ({
  id,
  stores,
  measure: load({ nodes, operation, callers }),
  rows: [{ what, figure: 'perSecond', floor, goal, format: perSecond }],
  notesOf: notesOf(loadText),
});

const one = ({ id, what, operation, floor, goal }) => ({
  id,
  stores: ['nori', 'etcd', 'etcd3'],
  measure: load({ nodes: 3, operation, callers: 1 }),
  rows: [{ what, figure: 'p50Ms', smallerIsBetter: true, floor, goal, format: fineMilliseconds }],
  notesOf: notesOf(loadText),
});

const half = ({ id, what, operation }) => ({
  id,
  stores: ['etcd', 'nori'],
  measure: halfLoad({ nodes: 3, operation, callers: MANY }),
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
const measurements = [
  many({
    id: 'put-512',
    what: 'three nodes, PUT, 512 callers',
    operation: 'put',
    stores: ['nori', 'etcd', 'etcd3'],
    floor: { times: 3.5, of: 'etcd' },
    goal: { times: 5, of: 'etcd' },
  }),
  many({
    id: 'get-lease-512',
    what: 'three nodes, GET `lease`, 512 callers',
    operation: 'get',
    stores: ['nori', 'etcd', 'etcd3'],
    floor: 50_000,
    goal: 100_000,
  }),
  many({
    id: 'get-linearizable-512',
    what: 'three nodes, GET `linearizable`, 512 callers',
    operation: 'get-linearizable',
    stores: ['nori', 'etcd', 'etcd3'],
    floor: 30_000,
    goal: 60_000,
  }),
  many({
    id: 'get-linearizable-64',
    what: 'three nodes, GET `linearizable`, 64 callers',
    operation: 'get-linearizable',
    callers: 64,
    stores: ['nori', 'etcd', 'etcd3'],
    floor: { times: 1, of: 'etcd' },
    goal: { times: 3, of: 'etcd' },
  }),
  many({
    id: 'get-stale-512',
    what: 'three nodes, GET `stale_ok`, 512 callers',
    operation: 'get-stale',
    stores: ['nori', 'etcd', 'etcd3'],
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
    stores: ['nori', 'etcd'],
    floor: { times: 4, of: 'etcd' },
    goal: { times: 7, of: 'etcd' },
  }),
  many({
    id: 'one-get-512',
    what: 'one node, GET, 512 callers',
    nodes: 1,
    operation: 'get',
    stores: ['nori', 'etcd'],
    floor: 80_000,
    goal: 150_000,
  }),
  many({
    id: 'one-put-64',
    what: 'one node, PUT, 64 callers',
    nodes: 1,
    operation: 'put',
    callers: BESIDE_REDIS,
    stores: ['nori', 'redis'],
    floor: { times: 1.3, of: 'redis' },
    goal: { times: 2, of: 'redis' },
  }),
  many({
    id: 'one-get-64',
    what: 'one node, GET, 64 callers',
    nodes: 1,
    operation: 'get',
    callers: BESIDE_REDIS,
    stores: ['nori', 'redis'],
    floor: { times: 0.7, of: 'redis' },
    goal: { times: 1, of: 'redis' },
  }),
  {
    id: 'idle',
    stores: ['nori', 'etcd'],
    measure: idle({ nodes: 3 }),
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
    stores: ['nori', 'etcd'],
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
    stores: ['nori'],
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

/** Each checks a store's prerequisites and returns the versions of its programs. It throws if one is missing. */
const PROBES = {
  nori: () => versionsOf(['norikv-server', 'norikv-client']),
  etcd: async () => {
    await goClient();
    return { etcd: await etcdVersion() };
  },
  etcd3: async () => ({ etcd: await etcdVersion(), ...versionsOf(['etcd3']) }),
  redis: () => {
    const { name, version } = findRedis();
    return { [name]: version, ...versionsOf(['ioredis']) };
  },
};

/** Probes only the `wanted` stores, because the first probe of etcd compiles it. */
const findStores = async (wanted) => {
  const available = [];
  const missing = {};
  const versions = {};
  for (const store of wanted) {
    try {
      Object.assign(versions, await PROBES[store]());
      available.push(store);
    } catch (error) {
      missing[store] = error.message;
    }
  }
  return { available, missing, versions, names: 'valkey' in versions ? { redis: 'valkey' } : {} };
};

/** Runs the measurement once under Node's profiler, with a profile for each node and for the load generator. */
const profile = async (measurement, plan) => {
  const dir = temporaryPath('profiles');
  const dirOf = (name) => join(dir, name);
  await measurement.measure('nori', { ...plan, execArgvOf: (name) => ['--cpu-prof', `--cpu-prof-dir=${dirOf(name)}`] });
  mkdirSync(dir, { recursive: true });
  return readdirSync(dir)
    .toSorted()
    .map((name) => `## ${name}\n\n${describeProfiles(dirOf(name))}`)
    .join('\n');
};

export const cluster = {
  measurements: measurements.map((measurement) => ({ ...measurement, goesOn: true })),
  stores: STORES,
  usesDisk: true,
  isTimed: true,
  defaults: { repetitions: 1, durationS: 60, warmupS: 10 },
  findStores,
  profile,
  stop: () => {
    stopServers();
    stopChildren();
  },
};
