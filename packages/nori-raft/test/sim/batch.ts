// Runs batches of seeds, and checks that together they cover enough faults and activity.
import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { FAULT_TYPES } from './plan.js';
import { failureText, runSeed } from './run-seeds.js';
import { shrink, shrunkText } from './shrink.js';
import type { SimStats } from './simulation.js';

/** Seeds per test. A small number lets a long run show its progress. */
const SEEDS_EACH = 50;
/** A generous timeout: these tests do not measure speed. */
const TIMEOUT_MS = 600_000;

/** Runs a seed. If it fails, throws with its trace and its shrunk plan. */
function mustPass(seed: number): SimStats {
  const result = runSeed(seed);
  if (result.ok) return result.stats;
  const full = failureText(seed, runSeed(seed, { recording: true }));
  const shrunk = shrunkText(shrink(seed));
  throw new Error(
    `${full}\n\nCut down:\n${shrunk}\n\nAgain: NORI_SEED=${seed} npx vitest run packages/nori-raft/test/simulation`,
  );
}

/** The totals of a batch of seeds. */
interface Totals {
  seeds: number;
  readonly sums: Map<string, number>;
}

function add(totals: Totals, stats: SimStats): void {
  totals.seeds++;
  const { faults, completed, ...numbers } = stats;
  const all = { ...numbers, ...completed, ...faults };
  for (const [name, value] of Object.entries(all)) totals.sums.set(name, (totals.sums.get(name) ?? 0) + value);
}

/** Minimum averages per seed. */
const LEAST: Readonly<Record<string, number>> = {
  elections: 2,
  crashes: 4,
  crashesAtPoints: 0.4,
  failStops: 0.4,
  configs: 0.8,
  snapshots: 8,
  installs: 0.6,
  committed: 120,
  write: 90,
  lease: 25,
  index: 15,
  follower: 20,
  log: 8,
};

function expectCoverage({ seeds, sums }: Totals): void {
  const sum = (name: string) => sums.get(name) ?? 0;
  for (const [name, least] of Object.entries(LEAST)) {
    expect(sum(name) / seeds, `${name} a seed, over ${seeds} seeds`).toBeGreaterThan(least);
  }
  expect(sum('tornTails')).toBeGreaterThan(0);
  expect(sum('removed')).toBeGreaterThan(0);
  // Few outcomes may be unknown, because each weakens the linearizability check.
  expect(sum('unknown') / sum('write')).toBeLessThan(0.1);
  for (const type of FAULT_TYPES) expect(sum(type), type).toBeGreaterThan(0);
}

function integer(name: string, or: number): number {
  const text = process.env[name];
  return text === undefined || text === '' ? or : Number(text);
}

/**
 * Defines the tests of one of `parts` files, which share the seeds to run in parallel. `NORI_SEED=n` runs one seed.
 * `NORI_SEEDS` and `NORI_SEED_FROM` select a range.
 */
export function testSeeds(part: number, parts: number): void {
  if (process.env.NORI_SEED !== undefined) {
    const seed = seedFromEnv();
    if (seed % parts === part) test(`seed ${seed}`, { timeout: TIMEOUT_MS }, () => void mustPass(seed));
    return;
  }
  const from = integer('NORI_SEED_FROM', seedFromEnv());
  const count = roundsFromEnv(40, 300, 'NORI_SEEDS');
  const mine = Math.floor((count * (part + 1)) / parts) - Math.floor((count * part) / parts);
  const first = from + Math.floor((count * part) / parts);
  const totals: Totals = { seeds: 0, sums: new Map() };
  for (let at = 0; at < mine; at += SEEDS_EACH) {
    const until = Math.min(at + SEEDS_EACH, mine);
    test(`seeds ${first + at} to ${first + until - 1} hold all invariants and recover`, { timeout: TIMEOUT_MS }, () => {
      for (let i = at; i < until; i++) add(totals, mustPass(first + i));
    });
  }
  // Fewer seeds miss the rare events.
  if (mine < 100) return;
  test('the seeds cover every fault and enough activity', () => {
    if (totals.seeds < mine) throw new Error('Some seeds failed.');
    expectCoverage(totals);
  });
}
