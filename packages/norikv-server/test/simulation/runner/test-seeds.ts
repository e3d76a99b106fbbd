// Declares a test that runs seeds of the cluster simulation. README.md lists the environment variables.
import { expect, onTestFinished, test } from 'vitest';
import { lacking } from '../../../../../test/support/prerequisites.js';
import { BASE, hasReleased } from '../../cluster/released-build.js';
import { missingCoverage, totalCoverage } from './coverage.js';
import { needsReleasedBuild, planOf, type Run, SHORT_MS } from './plan.js';
import { reduce } from './repeat.js';
import { runSeedsOn, SEED_TIMEOUT_MS, SeedRunner, simulationPatches } from './run-seeds.js';

const { env } = process;
const FOR_MS = Number(env.NORI_WORLD_MS ?? SHORT_MS);
const KEEPS_GOING = env.NORI_WORLD_KEEP_GOING !== undefined;
/** How long the first failure is reduced. */
const SHRINK_MS = 2 * SEED_TIMEOUT_MS;
/** The timeout allows for repeats and for that reduction. */
const EXTRA_RUNS = 20;

const canRun = (run: Run): boolean =>
  !(
    needsReleasedBuild(planOf(run)) &&
    lacking(hasReleased(BASE.commit), 'fetch the full git history (git fetch --unshallow)')
  );

export const testRuns = (title: string, wanted: readonly Run[], workers: number): void => {
  const runs = wanted.filter(canRun);
  const timeout = Math.min((runs.length + EXTRA_RUNS) * SEED_TIMEOUT_MS * Math.ceil(FOR_MS / SHORT_MS), 2 ** 31 - 1);
  test(`a cluster keeps its guarantees under injected faults (${title})`, { timeout }, async () => {
    const runner = new SeedRunner(simulationPatches());
    onTestFinished(() => runner.close());
    const results = await runSeedsOn(runner, {
      runs,
      forMs: FOR_MS,
      workers: Number(env.NORI_WORLD_WORKERS ?? workers),
      keepsGoing: KEEPS_GOING,
      repeats: 'sample',
      onResult: (result) => {
        if (env.NORI_VERBOSE === undefined && result.violation === undefined) return;
        process.stdout.write(`${JSON.stringify({ ...result, lines: undefined, checkpoints: undefined })}\n`);
      },
    });
    if (env.NORI_VERBOSE !== undefined) process.stdout.write(`${JSON.stringify(totalCoverage(results))}\n`);
    const failed = results.filter(({ violation }) => violation !== undefined);
    const named = runs.find(({ seed }) => seed === failed[0]?.seed)?.features;
    const variables = `${named ? `NORI_WORLD_FEATURES=${named} ` : ''}NORI_SEED=${failed[0]?.seed} NORI_WORLD_MS=${FOR_MS}`;
    const reduced = failed.length > 0 && !KEEPS_GOING ? await reduce(runner, failed[0], SHRINK_MS) : undefined;
    const lines = reduced ? [`Reduced plan: ${JSON.stringify(reduced.plan)}`, ...reduced.lines] : failed[0]?.lines;
    expect(
      failed.map(({ seed, features, violation }) => `seed ${seed} (${features}): ${violation}`),
      `${variables} reproduces the first failure in seeds.integration.test.ts:\n${lines?.join('\n')}`,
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
