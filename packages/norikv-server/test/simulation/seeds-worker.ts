// The entry point of the simulation's bundle: runs seeds in a worker thread and reports the result of each.
import { parentPort, workerData } from 'node:worker_threads';
import { type KeyHasher, loadKeyHasher } from 'norikv-protocol';
import { type Plan, planOf, SHORT_MS } from './plan.js';
import { shrink } from './shrink.js';
import { type RunReport, runSimulation } from './simulation.js';

export interface SeedWork {
  readonly seeds: readonly number[];
  /** Virtual time with faults. Default: {@link SHORT_MS}. */
  readonly forMs?: number;
  /** Reduces the plan of a failing seed before it is reported. */
  readonly shrinks?: boolean;
  /** Default: all workers stop after the first failing seed. */
  readonly keepsGoing?: boolean;
}

export interface SeedResult extends RunReport {
  /** The event log of a failing seed. */
  readonly lines: readonly string[];
}

/** `next` holds the position of the next seed, and is shared by all workers. */
const { work, next } = workerData as { readonly work: SeedWork; readonly next: Int32Array };
const { seeds, forMs = SHORT_MS, shrinks = false, keepsGoing = false } = work;

/** An unhandled rejection would end a node's process, so it fails the seed that is running. */
let rejection: string | undefined;
process.on('unhandledRejection', (reason) => {
  rejection ??= `Unhandled rejection: ${reason instanceof Error ? reason.stack : reason}`;
});

const runPlan = async (plan: Plan, hasher: KeyHasher): Promise<SeedResult> => {
  const events: { readonly line: string; readonly atMs: number }[] = [];
  rejection = undefined;
  const report = await runSimulation(plan, hasher, (line, atMs) => events.push({ line, atMs }));
  const violation = rejection ?? report.violation;
  if (violation === undefined) return { ...report, lines: [] };
  return { ...report, violation, lines: events.sort((a, b) => a.atMs - b.atMs).map(({ line }) => line) };
};

const hasher = await loadKeyHasher();
for (let at = Atomics.add(next, 0, 1); at < seeds.length; at = Atomics.add(next, 0, 1)) {
  const plan = planOf(seeds[at]!, forMs);
  let result = await runPlan(plan, hasher);
  if (result.violation !== undefined && !keepsGoing) Atomics.store(next, 0, seeds.length);
  if (result.violation !== undefined && shrinks) {
    const least = await shrink(plan, async (less) => (await runPlan(less, hasher)).violation !== undefined);
    const reduced = await runPlan(least, hasher);
    if (reduced.violation !== undefined) {
      result = { ...reduced, lines: [`Reduced plan: ${JSON.stringify(least)}`, ...reduced.lines] };
    }
  }
  parentPort!.postMessage(result);
}
