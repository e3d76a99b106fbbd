// The `raft-core` suite: the Raft core without disk or network, and its simulator.
import { fileURLToPath } from 'node:url';
import { factor, kibibytes, microseconds, perSecond } from '../figures.mjs';
import { runChild } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

const CHILD = fileURLToPath(new URL('../raft/child.mjs', import.meta.url));

const sizesOf = (plan) =>
  plan.quick
    ? { durationMs: 1000, warmupMs: 500, replicas: 1000, seeds: 20, warmupSeeds: 5 }
    : { durationMs: 5000, warmupMs: 2000, replicas: 10_000, seeds: 300, warmupSeeds: 30 };

/** Runs a job in a child process. */
const measure = (jobOf, execArgv = []) => {
  return (store, plan) =>
    inEmptyDirectory(store, (dir) => {
      const job = { ...sizesOf(plan), ...jobOf, store, dir };
      return runChild(job, [...execArgv, ...(plan.execArgvOf?.(store) ?? [])], CHILD);
    });
};

/** In execution order. No comparable JavaScript library exists to use as a peer. */
const workloads = [
  {
    id: 'step',
    measure: measure({ workload: 'stepAnswers', valueBytes: 128 }),
    rows: [
      {
        what: '`step` of an append response in steady state',
        figure: 'micros',
        floor: 3,
        goal: 1,
        smallerIsBetter: true,
        format: microseconds,
      },
    ],
  },
  {
    id: 'commit',
    measure: measure({ workload: 'commitBatches', batch: 16, valueBytes: 128 }),
    rows: [
      {
        what: 'propose, replicate, commit, apply: three replicas, batches of 16',
        figure: 'perSecond',
        floor: 150_000,
        goal: 500_000,
        smallerIsBetter: false,
        format: perSecond,
      },
    ],
  },
  {
    id: 'rest',
    measure: measure({ workload: 'restingGroups', entries: 20, kept: 4, valueBytes: 128 }, ['--expose-gc']),
    rows: [
      {
        what: 'heap per idle replica, 10,000 replicas',
        quickWhat: 'heap per idle replica, 1,000 replicas',
        figure: 'kib',
        floor: 24,
        goal: 8,
        smallerIsBetter: true,
        format: kibibytes,
      },
    ],
  },
  {
    id: 'simulator',
    measure: measure({ workload: 'simulate' }),
    rows: [
      {
        what: 'simulator speed relative to real time',
        figure: 'timesRealTime',
        floor: 20,
        goal: 200,
        smallerIsBetter: false,
        format: factor,
      },
    ],
  },
];

/** @type {import('../runner/rows.mjs').Suite} */
export const raftCore = {
  about: 'The nori-raft core, without I/O',
  full: { rounds: 3 },
  quick: { rounds: 1 },
  workloads,
};
