// Declares a test that runs seeds of the cluster simulation. README.md lists the environment variables.
import { expect, test } from 'vitest';
import { lacking } from '../../../../../test/support/prerequisites.js';
import { BASE, hasReleased } from '../../cluster/released-build.js';
import { missingCoverage, totalCoverage } from './coverage.js';
import { needsReleasedBuild, planOf, type Run, SHORT_MS } from './plan.js';
import { runSeeds, SEED_TIMEOUT_MS } from './run-seeds.js';

const { env } = process;
const FOR_MS = Number(env.NORI_WORLD_MS ?? SHORT_MS);
const KEEPS_GOING = env.NORI_WORLD_KEEP_GOING !== undefined;
/** Reducing a failing seed repeats it about this often. */
const SHRINK_RUNS = 20;

const canRun = (run: Run): boolean =>
  !(
    needsReleasedBuild(planOf(run)) &&
    lacking(hasReleased(BASE.commit), 'fetch the full git history (git fetch --unshallow)')
  );

export const testRuns = (title: string, wanted: readonly Run[], workers: number): void => {
  const runs = wanted.filter(canRun);
  const timeout = Math.min((runs.length + SHRINK_RUNS) * SEED_TIMEOUT_MS * Math.ceil(FOR_MS / SHORT_MS), 2 ** 31 - 1);
  test(`a cluster keeps its guarantees under injected faults (${title})`, { timeout }, async () => {
    const results = await runSeeds({
      runs,
      forMs: FOR_MS,
      workers: Number(env.NORI_WORLD_WORKERS ?? workers),
      keepsGoing: KEEPS_GOING,
      shrinks: !KEEPS_GOING,
      onResult: (result) => {
        if (env.NORI_VERBOSE === undefined && result.violation === undefined) return;
        process.stdout.write(`${JSON.stringify({ ...result, lines: undefined })}\n`);
      },
    });
    if (env.NORI_VERBOSE !== undefined) process.stdout.write(`${JSON.stringify(totalCoverage(results))}\n`);
    const failed = results.filter(({ violation }) => violation !== undefined);
    const named = runs.find(({ seed }) => seed === failed[0]?.seed)?.features;
    const variables = `${named ? `NORI_WORLD_FEATURES=${named} ` : ''}NORI_SEED=${failed[0]?.seed} NORI_WORLD_MS=${FOR_MS}`;
    expect(
      failed.map(({ seed, features, violation }) => `seed ${seed} (${features}): ${violation}`),
      `${variables} reproduces the first failure in seeds.integration.test.ts:\n${failed[0]?.lines.join('\n')}`,
    ).toEqual([]);
    expect(results).toHaveLength(runs.length);
    for (const { seed, features, operations } of results) {
      // The final check alone reads 64 keys. A run that loses its quorum ends with other checks.
      const finalReads = features.includes('recovery') ? 0 : 63;
      expect(operations, `operations of seed ${seed} (${features})`).toBeGreaterThan(finalReads);
    }
    expect(missingCoverage(results), 'events that no seed reached').toEqual([]);
  });
};
