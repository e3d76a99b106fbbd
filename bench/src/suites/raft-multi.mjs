// The `raft-multi` suite: many Raft groups on three nodes, over TCP, with logs on disk.
import { fileURLToPath } from 'node:url';
import { factor, fineMilliseconds, kibibytes, milliseconds, percent, perSecond, seconds } from '../figures.mjs';
import { runChild } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

const CHILD = fileURLToPath(new URL('../raft-multi/child.mjs', import.meta.url));

const BYTES = 128;
const CALLERS = 256;
const GROUPS = 1024;
const GIB = 2 ** 30;
const FORMS = { one: 'one process', three: 'three processes' };

const sizesOf = ({ quick, durationS, warmupS }) => ({
  bytes: BYTES,
  groups: quick ? 96 : GROUPS,
  snapshotBytes: quick ? GIB / 16 : GIB,
  beforeMs: quick ? 2000 : 10_000,
  durationMs: durationS * 1000,
  warmupMs: warmupS * 1000,
});

/** Runs a job in a child process. */
const measure = (jobOf, execArgv = []) => {
  return (store, plan) =>
    inEmptyDirectory(store, (dir) => {
      const job = { ...sizesOf(plan), ...jobOf, store, dir };
      return runChild(job, [...execArgv, ...(plan.execArgvOf?.(store) ?? [])], CHILD);
    });
};

/** Runs a measurement twice: with all nodes in one process, and with one process per node. */
const inBothForms = ({ id, job, execArgv, rows, notesOf }) =>
  Object.entries(FORMS).map(([form, name]) => ({
    id: `${id}-${form}`,
    measure: measure({ ...job, form }, execArgv),
    rows: rows.map(({ quickWhat, ...row }) => ({
      ...row,
      what: `${row.what}: ${name}`,
      ...(quickWhat !== undefined && { quickWhat: `${quickWhat}: ${name}` }),
    })),
    notesOf: notesOf === undefined ? undefined : ({ nori }) => [notesOf(nori[0])],
  }));

const load = ({ p50Ms, p99Ms, cpuPercent, failed }) =>
  `p50 ${milliseconds(p50Ms)}, p99 ${milliseconds(p99Ms)}; ` +
  `CPU of all nodes ${cpuPercent.toFixed(0)} %; ${failed} failed`;

/** In execution order. No comparable Node.js library exists to use as a peer. */
const workloads = [
  ...inBothForms({
    id: 'one-group',
    job: { workload: 'oneGroup', callers: CALLERS },
    rows: [{ what: 'one group, 256 callers', figure: 'perSecond', floor: 20_000, goal: 60_000, format: perSecond }],
    notesOf: load,
  }),
  ...inBothForms({
    id: 'many-groups',
    job: { workload: 'manyGroups', callers: CALLERS },
    rows: [
      {
        what: '1,024 groups, 256 callers spread over them',
        quickWhat: '96 groups, 256 callers spread over them',
        figure: 'perSecond',
        floor: 10_000,
        goal: 30_000,
        format: perSecond,
      },
    ],
    notesOf: load,
  }),
  ...inBothForms({
    id: 'one-caller',
    job: { workload: 'oneGroup', callers: 1 },
    rows: [
      {
        what: 'one caller, median',
        figure: 'p50Ms',
        floor: 1.5,
        goal: 0.8,
        smallerIsBetter: true,
        format: fineMilliseconds,
      },
    ],
    notesOf: load,
  }),
  ...inBothForms({
    id: 'idle',
    job: { workload: 'idle', entries: 4 },
    execArgv: ['--expose-gc'],
    rows: [
      {
        what: '1,024 groups idle, CPU per node',
        quickWhat: '96 groups idle, CPU per node',
        figure: 'cpuPercent',
        floor: 3,
        goal: 1,
        smallerIsBetter: true,
        format: percent,
      },
      {
        what: '… heap per replica',
        figure: 'heapKib',
        floor: 40,
        goal: 16,
        smallerIsBetter: true,
        format: kibibytes,
      },
    ],
    notesOf: ({ elections }) => `${elections} elections while idle`,
  }),
  ...inBothForms({
    id: 'failover',
    job: { workload: 'failover' },
    rows: [
      {
        what: 'failover of a third of 1,024 groups',
        quickWhat: 'failover of a third of 96 groups',
        figure: 'seconds',
        floor: 4,
        goal: 2.5,
        smallerIsBetter: true,
        format: seconds,
      },
    ],
    notesOf: ({ answeredSeconds }) => `every group had applied a proposal after ${seconds(answeredSeconds)}`,
  }),
  ...inBothForms({
    id: 'lease-reads',
    job: { workload: 'leaseReads', distinct: CALLERS, groups: CALLERS },
    rows: [
      {
        what: 'lease reads, 256 groups per event loop iteration',
        figure: 'perSecond',
        floor: 300_000,
        goal: 1_000_000,
        format: perSecond,
      },
    ],
    notesOf: ({ missedPerSecond }) => `${missedPerSecond.toFixed(0)} reads/s had no valid lease`,
  }),
  ...inBothForms({
    id: 'snapshot',
    job: { workload: 'snapshot', perSecond: 5000 },
    rows: [
      {
        what: '1 GiB snapshot during 5,000 proposals/s, p99 increase',
        quickWhat: '64 MiB snapshot during 5,000 proposals/s, p99 increase',
        figure: 'ratio',
        floor: 5,
        goal: 2,
        smallerIsBetter: true,
        format: factor,
      },
      { what: '… elections', figure: 'elections', floor: 0, goal: 0, smallerIsBetter: true, format: String },
    ],
    notesOf: ({ seconds: took, before, during }) =>
      `installed after ${seconds(took)}; ` +
      `p99 ${milliseconds(before.p99Ms)} before (p50 ${milliseconds(before.p50Ms)}), ` +
      `${milliseconds(during.p99Ms)} during (p50 ${milliseconds(during.p50Ms)}); ${during.failed} failed`,
  }),
];

/** @type {import('../runner/rows.mjs').Suite} */
export const raftMulti = {
  about: 'One and 1,024 Raft groups on three nodes, idle groups and failover',
  full: { rounds: 3, durationS: 30, warmupS: 5 },
  quick: { rounds: 1, durationS: 3, warmupS: 1 },
  workloads,
};
