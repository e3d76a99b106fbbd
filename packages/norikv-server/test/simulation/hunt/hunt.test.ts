// The hunt's decisions, with made-up results instead of simulation runs.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CI_RUNS } from '../runner/fixed-runs.js';
import { type Plan, planOf } from '../runner/plan.js';
import { isSampled } from '../runner/repeat.js';
import type { SeedJob, SeedResult } from '../runner/seeds-worker.js';
import { FailureStore, readFailure } from './failures.js';
import { type HuntOptions, hunt } from './hunt.js';

const newStore = (): FailureStore => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-hunt-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return new FailureStore(dir);
};

type Outcome = (plan: Plan, isRepeat: boolean) => Partial<SeedResult>;

/** Hunts in the seeds 1 to 10. */
const huntWith = async (store: FailureStore, outcome: Outcome, options: Partial<HuntOptions> = {}) => {
  const lines: string[] = [];
  const seeds: number[] = [];
  const run = async ({ plan: given, ...job }: SeedJob, earlier?: SeedResult) => {
    const plan = given ?? planOf(job);
    seeds.push(job.seed);
    const passed = { plan, coverage: {}, cpuMs: 1000, traceHash: '1-1-1-1', checkpoints: [], lines: [] };
    return { ...passed, ...outcome(plan, earlier !== undefined) } as SeedResult;
  };
  await hunt({
    cluster: { run },
    libraries: { run: async () => ({}) },
    store,
    commit: 'abc',
    simulations: ['cluster'],
    firstSeed: 1,
    seedsMax: 10,
    features: 'scans,retries',
    workers: 1,
    repeats: 'sample',
    shrinkMs: 0,
    signal: new AbortController().signal,
    print: (line) => lines.push(line),
    ...options,
  });
  return { output: lines.join('\n'), seeds, failures: store.files.map(readFailure) };
};

const failsIn4: Outcome = ({ seed }) => (seed === 4 ? { violation: 'A write is lost' } : {});

test('stores a failure, repeats it and the sample, and reports the seeds and pairs', async () => {
  const { output, seeds, failures } = await huntWith(newStore(), failsIn4);
  expect(seeds).toEqual([1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10]);
  const plan = planOf({ seed: 4, features: 'scans,retries' });
  expect(failures).toMatchObject([{ seed: 4, commit: 'abc', traceHash: '1-1-1-1', plan }]);
  expect(output).toMatch(/^FAILS cluster 4 .*: A write is lost/);
  expect(output).toContain('cluster: 10 seeds (1 to 10), 1 failed, at most 6 in a row passed');
  expect(output).toContain(` covered: ${plan.features}\n`);
});

test('reduces a plan only as long as it fails in the same way', async () => {
  const outcome: Outcome = ({ callers }) => ({ violation: callers.length > 1 ? 'n1 lost a write' : 'No scan ran' });
  const { failures } = await huntWith(newStore(), outcome, { seedsMax: 1, shrinkMs: Number.POSITIVE_INFINITY });
  expect(failures[0].reduced!.plan!.callers).toHaveLength(2);
  expect(failures[0].reduced!.plan!.sequences.flat()).toEqual([]);
});

test('replays a stored failure first, and drops it once its whole plan passes too', async () => {
  const store = newStore();
  await huntWith(store, failsIn4, { shrinkMs: Number.POSITIVE_INFINITY });
  const later = { firstSeed: 20, seedsMax: 1 };
  const still = await huntWith(store, (plan) => (plan.callers.length > 1 ? failsIn4(plan, false) : {}), later);
  expect(still).toMatchObject({ seeds: [4, 4, 20], failures: [{ seed: 4 }] });
  expect(still.output).toContain('STILL FAILS');
  expect((await huntWith(store, () => ({}), later)).failures).toEqual([]);
});

test('a seed whose second run has another hash fails, also in its replay', async () => {
  const store = newStore();
  const outcome: Outcome = ({ seed }, isRepeat) => ({
    checkpoints: ['1-1-1-1'],
    traceHash: seed === 2 && isRepeat ? '1-2-1-1' : '1-1-1-1',
  });
  const violation = 'The run does not repeat: it differs in its sockets in virtual second 2.';
  expect((await huntWith(store, outcome, { repeats: 'all' })).failures).toMatchObject([{ seed: 2, violation }]);
  expect((await huntWith(store, outcome)).failures).toMatchObject([{ seed: 2 }]);
});

test('a crashed thread and a library fail their seed, and the hunt goes on', async () => {
  const store = newStore();
  const crashes: Outcome = ({ seed }) => (seed === 3 ? expect.unreachable('Out of memory') : {});
  expect((await huntWith(store, crashes)).output).toContain('10 seeds (1 to 10), 1 failed');
  const libraries = { run: async ({ seed }) => (seed === 5 ? { violation: 'A member is missing' } : {}) };
  const { output, failures } = await huntWith(store, crashes, { simulations: ['swim'], libraries });
  expect(failures).toMatchObject([{ plan: { seed: 3 } }, { simulation: 'swim', seed: 5 }]);
  expect(output).toContain('NORI_SEED=5 npx vitest run packages/nori-swim');
});

test('an aborted hunt starts no further run', async () => {
  const stop = new AbortController();
  const outcome: Outcome = ({ seed }) => (seed === 2 ? (stop.abort() ?? {}) : {});
  expect((await huntWith(newStore(), outcome, { signal: stop.signal })).seeds).toEqual([1, 2]);
});

test('a plan is the same after it has been stored as JSON', () => {
  const plans = [...CI_RUNS, ...Array.from({ length: 100 }, (_, seed) => ({ seed }))].map((run) => planOf(run));
  expect(JSON.parse(JSON.stringify(plans))).toEqual(plans);
});

test('CI runs one of its seeds twice', () => {
  expect(CI_RUNS.filter(({ seed }) => isSampled(seed))).toHaveLength(1);
});
