// Runs batches of multi-group seeds, and checks that together they cover enough faults and activity.
import { seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { MULTI_FAULT_TYPES, REPAIR_FAULT_TYPES } from './plan.js';
import { type MultiRunResult, multiFailureText, runMultiSeed } from './run-seeds.js';
import { shrinkMulti, shrunkMultiText } from './shrink.js';

/**
 * Short runs that together meet {@link expectCoverage} with a margin. If a change to the simulation breaks that, add
 * seeds that have what is missing.
 */
const DEFAULT_SEEDS = [4, 13, 15, 19, 21, 23, 25, 26, 31, 36, 37, 39, 47, 48, 49, 59];
/** Seeds per test. A small number lets a long run show its progress. */
const SEEDS_EACH = 20;
/** A generous timeout: these tests do not measure speed. */
const TIMEOUT_MS = 600_000;

/** Runs a seed. If it fails, throws with its trace and its shrunk plan. */
async function mustPass(seed: number): Promise<MultiRunResult> {
  const result = await runMultiSeed(seed);
  if (result.violation === undefined) return result;
  const full = multiFailureText(seed, await runMultiSeed(seed, { recording: true }));
  const shrunk = shrunkMultiText(await shrinkMulti(seed));
  throw new Error(
    `${full}\n\nCut down:\n${shrunk}\n\n` +
      `Again: NORI_SEED=${seed} npx vitest run packages/nori-raft/test/multi-simulation`,
  );
}

/** Minimum averages per seed. */
const LEAST: Readonly<Record<string, number>> = {
  elections: 5,
  crashes: 4,
  crashesAtOperations: 0.5,
  failStops: 0.2,
  opensWithMore: 0.2,
  configs: 0.7,
  removed: 0.2,
  snapshotsSent: 1,
  installs: 1,
  checkpoints: 5,
  committed: 60,
  frames: 1500,
  framesLost: 20,
  confirmations: 4,
  hints: 100,
  write: 30,
  lease: 10,
  freshFollowers: 500,
  index: 4,
  follower: 6,
  log: 2,
};

function expectCoverage(results: readonly MultiRunResult[]): void {
  const sums = new Map<string, number>();
  for (const { stats } of results) {
    const { faults, completed, ...numbers } = stats;
    for (const [name, value] of Object.entries({ ...numbers, ...completed, ...faults })) {
      sums.set(name, (sums.get(name) ?? 0) + value);
    }
  }
  const sum = (name: string) => sums.get(name) ?? 0;
  for (const [name, least] of Object.entries(LEAST)) {
    expect(sum(name) / results.length, `${name} a seed, over ${results.length} seeds`).toBeGreaterThan(least);
  }
  for (const name of ['refusals', 'noSpace', 'damagesFound', 'resurrectionsTried', 'historyEntries'])
    expect(sum(name), name).toBeGreaterThan(0);
  for (const name of ['halts', 'replacedWithinLog', 'replacedBeyondLog']) expect(sum(name), name).toBeGreaterThan(0);
  // Few outcomes may be unknown, because each weakens the linearizability check.
  expect(sum('unknown') / sum('write')).toBeLessThan(0.2);
  for (const type of [...MULTI_FAULT_TYPES, ...REPAIR_FAULT_TYPES]) expect(sum(type), type).toBeGreaterThan(0);
}

function integer(name: string, or: number): number {
  const text = process.env[name];
  return text === undefined || text === '' ? or : Number(text);
}

/** `NORI_SEED=n` runs one seed. `NORI_SEEDS` and `NORI_SEED_FROM` select a range. */
export function testMultiSeeds(): void {
  if (process.env.NORI_SEED !== undefined) {
    const seed = seedFromEnv();
    test(`seed ${seed}`, { timeout: TIMEOUT_MS }, () => mustPass(seed));
    return;
  }
  const from = integer('NORI_SEED_FROM', 0);
  const count = integer('NORI_SEEDS', 0);
  const isDefault = from === 0 && count === 0;
  const seeds = isDefault ? DEFAULT_SEEDS : Array.from({ length: count || 50 }, (_, i) => (from || 1) + i);
  const results: MultiRunResult[] = [];
  for (let at = 0; at < seeds.length; at += SEEDS_EACH) {
    const batch = seeds.slice(at, at + SEEDS_EACH);
    test(`${batch.length} seeds from ${batch[0]} on hold all invariants and recover`, {
      timeout: TIMEOUT_MS,
    }, async () => {
      for (const seed of batch) results.push(await mustPass(seed));
    });
  }
  test('the seeds cover every fault and enough activity, and differ from each other', () => {
    if (results.length < seeds.length) throw new Error('Some seeds failed.');
    if (isDefault || seeds.length >= 50) expectCoverage(results);
    const hashes = results.slice(0, SEEDS_EACH).map(({ traceHash }) => traceHash);
    expect(new Set(hashes).size).toBe(hashes.length);
  });
  test('a seed gives the same trace when it runs again with recording', async () => {
    const again = await runMultiSeed(seeds[0]!, { recording: true });
    expect(again.traceHash).toBe(results[0]?.traceHash);
    expect(again.stats).toEqual(results[0]?.stats);
  });
}
