// The entry point of the simulation's bundle: a worker thread that runs one seed for each message.
import { parentPort } from 'node:worker_threads';
import { loadKeyHasher } from 'norikv-protocol';
import { loadReleased } from '../cluster/builds.js';
import { needsReleasedBuild, type Plan, planOf, type Run, SHORT_MS } from './plan.js';
import { type RunReport, runSimulation } from './run-simulation.js';
import { shrink } from './shrink.js';

export interface SeedJob extends Run {
  /** Virtual time with faults. Default: {@link SHORT_MS}. */
  readonly forMs?: number;
  /** Reduces the plan of a failing seed before it is reported. */
  readonly shrinks?: boolean;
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
}

/** An unhandled rejection would end a node's process, so it fails the seed that is running. */
let rejection: string | undefined;
process.on('unhandledRejection', (reason) => {
  rejection ??= `Unhandled rejection: ${reason instanceof Error ? reason.stack : reason}`;
});

const hasher = await loadKeyHasher();

const runPlan = async (plan: Plan): Promise<SeedResult> => {
  const events: { readonly line: string; readonly atMs: number }[] = [];
  rejection = undefined;
  const before = process.threadCpuUsage();
  const ended = await runSimulation(plan, hasher, (line, atMs) => events.push({ line, atMs }));
  const { user, system } = process.threadCpuUsage(before);
  const report = { ...ended, plan, cpuMs: Math.round((user + system) / 1000) };
  const violation = rejection ?? report.violation;
  if (violation === undefined) return { ...report, lines: [] };
  return { ...report, violation, lines: events.sort((a, b) => a.atMs - b.atMs).map(({ line }) => line) };
};

const runJob = async ({
  forMs = SHORT_MS,
  shrinks = false,
  mutant,
  released,
  ...run
}: SeedJob): Promise<SeedResult> => {
  Object.assign(globalThis, { NORI_MUTANT: mutant });
  const plan = planOf(run, forMs);
  if (needsReleasedBuild(plan)) await loadReleased(released!);
  const result = await runPlan(plan);
  // The rejection could be a late one of the previous mutant.
  if (mutant !== undefined && rejection !== undefined) return runPlan(plan);
  if (result.violation === undefined || !shrinks) return result;
  const least = await shrink(plan, async (less) => (await runPlan(less)).violation !== undefined);
  const reduced = await runPlan(least);
  if (reduced.violation === undefined) return result;
  return { ...reduced, lines: [`Reduced plan: ${JSON.stringify(least)}`, ...reduced.lines] };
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
