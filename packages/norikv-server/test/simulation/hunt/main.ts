// `npm run hunt`: its options, threads and exit code.
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { buildSimulator } from '../../../../nori-raft/test/mutants/build.js';
import { BASE, hasReleased } from '../../cluster/released-build.js';
import { parseFeatures } from '../runner/combinations.js';
import { SeedRunner, simulationPatches } from '../runner/run-seeds.js';
import { ThreadPool } from '../runner/thread-pool.js';
import { type Failure, FailureStore, readFailure } from './failures.js';
import { type HuntOptions, hunt, replay } from './hunt.js';
import { LIBRARY_TESTS, type LibraryJob, type LibraryResult } from './libraries.js';
import { describeExclusions } from './report.js';

const SIMULATIONS = ['cluster', ...Object.keys(LIBRARY_TESTS)] as Failure['simulation'][];
/** A run that takes longer is in an endless loop. */
const RUN_TIMEOUT_MS = 10 * 60_000;
const MINUTES = 10;
/** Node's timers cannot wait much longer. */
const MINUTES_MAX = 30_000;

const USAGE = `usage: npm run hunt -- [OPTION…]
  --minutes N      start no run after this time. Default: ${MINUTES}, or no limit with --seeds
  --seeds N        end after so many seeds of the first simulation
  --seed S         the first seed. Default: a random one
  --only A,B       some of ${SIMULATIONS.join(', ')}
  --features A,B   the features of every cluster seed. Default: each seed draws its own
  --workers N      concurrent runs. Default: one per core
  --repeat-all     run every cluster seed twice, not only failures and one in 50
  --shrink-s N     how long each failure is reduced, or 0. Default: 60
  --failures DIR   where failures are stored. Default: .reports/hunt
  --replay FILE    only run this stored failure, and print its event log
  --exclusions     only list the excluded combinations, with their reasons`;

const readOptions = (args: string[]) => {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  const numbers = { minutes: text, seeds: text, seed: text, workers: text, 'shrink-s': text };
  const names = { only: text, features: text, failures: text, replay: text };
  const options = { ...numbers, ...names, 'repeat-all': flag, exclusions: flag, help: flag };
  const { values } = parseArgs({ args, options });
  const integer = (name: keyof typeof numbers, least: number): number | undefined => {
    const value = values[name];
    if (value === undefined) return undefined;
    if (/^\d{1,12}$/.test(value) && Number(value) >= least) return Number(value);
    throw new Error(`--${name} must be a whole number of at least ${least}, with at most 12 digits`);
  };
  const minutes = Number(values.minutes ?? (values.seeds === undefined ? MINUTES : MINUTES_MAX));
  if (!(minutes > 0 && minutes <= MINUTES_MAX))
    throw new Error(`--minutes must be above 0, and at most ${MINUTES_MAX}`);
  const only = values.only?.split(',') ?? SIMULATIONS;
  const unknown = only.find((name) => !(SIMULATIONS as string[]).includes(name));
  if (unknown !== undefined) throw new Error(`"${unknown}" is no simulation`);
  if (values.features !== undefined) parseFeatures(values.features);
  return {
    ...values,
    minutes,
    replayed: values.replay === undefined ? undefined : readFailure(values.replay),
    simulations: SIMULATIONS.filter((name) => only.includes(name)),
    firstSeed: integer('seed', 0) ?? randomInt(1, 2 ** 32),
    seedsMax: integer('seeds', 1) ?? Number.POSITIVE_INFINITY,
    workers: integer('workers', 1) ?? availableParallelism(),
    shrinkMs: 1000 * (integer('shrink-s', 0) ?? 60),
    repeats: values['repeat-all'] ? ('all' as const) : ('sample' as const),
  };
};

type Runners = Pick<HuntOptions, 'cluster' | 'libraries'>;

const replayOne = async (runners: Runners, failure: Failure): Promise<boolean> => {
  const failed = await replay(runners, failure);
  const lines = failed
    ? [...(failed.lines ?? []), failed.violation, `trace hash: ${failed.traceHash}`]
    : ['It passes.'];
  console.log(lines.join('\n'));
  return failed === undefined;
};

const huntAll = async (runners: Runners, options: ReturnType<typeof readOptions>): Promise<boolean> => {
  const stop = new AbortController();
  // A signal lets the current runs end, and prints the report. npm passes on a copy at once, but a later one kills.
  const onSignal = (name: NodeJS.Signals): void => {
    stop.abort();
    setTimeout(() => process.off(name, onSignal), 1000).unref();
  };
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, onSignal);
  setTimeout(() => stop.abort(), options.minutes * 60_000).unref();
  const git = ['describe', '--always', '--dirty', '--abbrev=12', '--exclude=*'];
  const commit = spawnSync('git', git, { encoding: 'utf8' }).stdout.trim();
  const store = new FailureStore(options.failures ?? '.reports/hunt');
  console.log(`hunt at ${commit} from --seed ${options.firstSeed}, after ${store.files.length} stored failures`);
  await hunt({ ...options, ...runners, store, commit, signal: stop.signal, print: console.log });
  return store.files.length === 0;
};

/** @returns the exit code: 1 if a failure remains, and 2 if the hunt could not start */
export const main = async (args: string[]): Promise<number> => {
  let options: ReturnType<typeof readOptions>;
  try {
    options = readOptions(args);
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  if (options.help || options.exclusions) {
    console.log(options.help ? USAGE : describeExclusions().join('\n'));
    return 0;
  }
  if (!hasReleased(BASE.commit)) {
    console.error('Upgrades need the released commits. Fetch the full git history: git fetch --unshallow');
    return 2;
  }
  const cluster = new SeedRunner(simulationPatches(), RUN_TIMEOUT_MS);
  const build = (bundle: string) => buildSimulator(bundle, [], 'libraries');
  const libraries = new ThreadPool<LibraryJob, LibraryResult>(build, RUN_TIMEOUT_MS);
  try {
    // An error of a build must not count as a failure of every seed.
    await Promise.all([cluster.built, cluster.released, libraries.built]);
    const runners = { cluster, libraries };
    return (await (options.replayed ? replayOne(runners, options.replayed) : huntAll(runners, options))) ? 0 : 1;
  } finally {
    await Promise.all([cluster.close(), libraries.close()]);
  }
};
