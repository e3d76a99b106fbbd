// The entry point of the simulation's bundle: a worker thread that runs one seed for each message.
import { seedRuntime } from '../cluster/seeded-runtime.js';

// These modules must load after it.

import { parentPort } from 'node:worker_threads';
import { loadKeyHasher } from 'norikv-protocol';
import { loadReleased } from '../cluster/builds.js';
import { needsReleasedBuild, type Plan, planOf, type Run, SHORT_MS } from './plan.js';
import { type RunReport, runSimulation } from './run-simulation.js';

export interface SeedJob extends Run {
  /** Virtual time with faults. Default: {@link SHORT_MS}. */
  readonly forMs?: number;
  /** Runs in place of the seed's own plan. */
  readonly plan?: Plan;
  /** The number of one of the bundle's mutants. */
  readonly mutant?: number;
  /** The module of the latest release, for a run that upgrades. */
  readonly released?: string;
}

export interface SeedResult extends RunReport {
  /** The event log of a failing seed. */
  readonly lines: readonly string[];
  readonly cpuMs: number;
  readonly plan: Plan;
  /** It has run a second time, in another thread. */
  readonly isRepeated?: boolean;
}

const hasher = await loadKeyHasher();

const runJob = async ({ forMs = SHORT_MS, mutant, released, ...run }: SeedJob): Promise<SeedResult> => {
  Object.assign(globalThis, { NORI_MUTANT: mutant });
  const plan = run.plan ?? planOf(run, forMs);
  seedRuntime();
  if (needsReleasedBuild(plan)) await loadReleased(released!);
  const events: { readonly line: string; readonly atMs: number }[] = [];
  const before = process.threadCpuUsage();
  // A run may change its profile.
  const report = await runSimulation(structuredClone(plan), hasher, (line, atMs) => events.push({ line, atMs }));
  const { user, system } = process.threadCpuUsage(before);
  const lines = report.violation === undefined ? [] : events.sort((a, b) => a.atMs - b.atMs).map(({ line }) => line);
  return { ...report, plan, cpuMs: Math.round((user + system) / 1000), lines };
};

parentPort!.on('message', (job: SeedJob) =>
  runJob(job).then(
    (result) => parentPort!.postMessage(result),
    // An uncaught exception reaches the parent, and a rejection would not.
    (error) =>
      setImmediate(() => {
        throw error;
      }),
  ),
);
