// Replays the stored failures, and then runs consecutive seeds of the simulations until the time is over.
import { planOf } from '../runner/plan.js';
import { isUnrepeatable, type Repeats, reduce, runChecked } from '../runner/repeat.js';
import type { SeedJob, SeedResult } from '../runner/seeds-worker.js';
import type { Runner } from '../runner/thread-pool.js';
import { type FailedRun, type Failure, type FailureStore, readFailure } from './failures.js';
import { LIBRARY_TESTS, type LibraryJob, type LibraryResult } from './libraries.js';
import { type ClusterRun, describeCoverage, describeSeeds, type HuntedRun } from './report.js';

type SimulationName = Failure['simulation'];

/** The share of the time that each library gets, against 1 for the cluster. */
const LIBRARY_WEIGHT = 0.025;
const PRINTED_CHARACTERS = 300;

export interface HuntOptions {
  readonly cluster: Runner<SeedJob, SeedResult>;
  readonly libraries: Runner<LibraryJob, LibraryResult>;
  readonly store: FailureStore;
  readonly commit: string;
  readonly simulations: readonly SimulationName[];
  readonly firstSeed: number;
  /** The hunt ends when the first of `simulations` has run so many. */
  readonly seedsMax: number;
  readonly features?: string;
  readonly workers: number;
  readonly repeats: Repeats;
  /** For each failure. */
  readonly shrinkMs: number;
  /** No run starts once it is aborted. */
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

/** The progress of one simulation. */
interface Search {
  readonly simulation: SimulationName;
  readonly runs: HuntedRun[];
  started: number;
  weightedMs: number;
}

const crashed = (error: Error): FailedRun => ({ violation: `The thread ended: ${error.stack}` });

const failedRunOf = ({ violation, traceHash, plan, lines }: Partial<SeedResult>): FailedRun => ({
  violation: violation!,
  traceHash,
  plan,
  lines,
});

const oneLine = (violation: string): string => violation.slice(0, PRINTED_CHARACTERS).replaceAll(/\s+/g, ' ');

/** Runs a stored failure: its reduced plan, and the whole one if that passes. Undefined: it passes now. */
export const replay = async (
  { cluster, libraries }: Pick<HuntOptions, 'cluster' | 'libraries'>,
  { simulation, seed, plan, reduced, violation }: Failure,
): Promise<FailedRun | undefined> => {
  const runs: (() => Promise<Partial<SeedResult>>)[] =
    simulation === 'cluster'
      ? [...(reduced ? [reduced.plan] : []), plan].map((each) => () => {
          const job = { seed, plan: each };
          return isUnrepeatable(violation) ? runChecked(cluster, job, 'all') : cluster.run(job);
        })
      : [() => libraries.run({ library: simulation, seed })];
  for (const run of runs) {
    const result = await run().catch(crashed);
    if (result.violation !== undefined) return failedRunOf(result);
  }
  return undefined;
};

const replayStored = async (options: HuntOptions, file: string): Promise<void> => {
  const failed = await replay(options, readFailure(file));
  if (failed === undefined) options.store.drop(file);
  options.print(failed ? `STILL FAILS ${file}: ${oneLine(failed.violation)}` : `passes now, dropped: ${file}`);
};

const huntCluster = async (options: HuntOptions, seed: number): Promise<ClusterRun> => {
  const { cluster, store, commit, features, repeats, shrinkMs, print } = options;
  const job = { seed, features };
  const result: Partial<SeedResult> = await runChecked(cluster, job, repeats).catch(crashed);
  const { violation, plan = planOf(job), coverage = {}, cpuMs, isRepeated } = result;
  if (violation !== undefined) {
    const failure: Failure = { simulation: 'cluster', ...job, commit, ...failedRunOf({ ...result, plan }) };
    print(`FAILS cluster ${seed} (${plan.features}): ${oneLine(violation)}\n  ${store.put(failure)}`);
    const reduced = result.plan && (await reduce(cluster, result as SeedResult, shrinkMs));
    if (reduced !== undefined) store.put({ ...failure, reduced: failedRunOf(reduced) });
  }
  return { seed, hasFailed: violation !== undefined, features: plan.features, coverage, cpuMs, isRepeated };
};

const huntLibrary = async ({ libraries, store, commit, print }: HuntOptions, job: LibraryJob): Promise<HuntedRun> => {
  const { library, seed } = job;
  const { violation, traceHash } = await libraries.run(job).catch(crashed);
  if (violation !== undefined) {
    const file = store.put({ simulation: library, seed, commit, violation, traceHash });
    const command = `NORI_SEED=${seed} npx vitest run ${LIBRARY_TESTS[library]}`;
    print(`FAILS ${library} ${seed}: ${oneLine(violation)}\n  ${file}\n  ${command}`);
  }
  return { seed, hasFailed: violation !== undefined };
};

/** Prints each failure as it occurs, and a report at the end. */
export const hunt = async (options: HuntOptions): Promise<void> => {
  const { store, simulations, firstSeed, seedsMax, workers, signal, print } = options;
  const stored = store.files;
  const searches: Search[] = simulations.map((simulation) => ({ simulation, runs: [], started: 0, weightedMs: 0 }));
  const work = async (): Promise<void> => {
    while (!signal.aborted && stored.length > 0) await replayStored(options, stored.shift()!);
    while (!signal.aborted && searches[0].started < seedsMax) {
      const [search] = searches.toSorted((a, b) => a.weightedMs - b.weightedMs);
      const { simulation } = search;
      const seed = firstSeed + search.started++;
      const startMs = performance.now();
      const isCluster = simulation === 'cluster';
      const run = isCluster ? huntCluster(options, seed) : huntLibrary(options, { library: simulation, seed });
      search.runs.push(await run);
      search.weightedMs += (performance.now() - startMs) / (isCluster ? 1 : LIBRARY_WEIGHT);
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
  for (const { simulation, runs } of searches) {
    if (runs.length === 0) continue;
    print(describeSeeds(simulation, runs));
    if (simulation === 'cluster') for (const line of describeCoverage(runs as ClusterRun[])) print(`  ${line}`);
  }
  print(`stored failures: ${store.files.length}`);
};
