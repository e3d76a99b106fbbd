// The cluster simulation: real nodes and the real client in virtual time. README.md lists the environment variables.
import { availableParallelism } from 'node:os';
import { QUICK_RUNS } from './runner/fixed-runs.js';
import { testRuns } from './runner/test-seeds.js';

const { NORI_SEED, NORI_WORLD_SEEDS, NORI_WORLD_FEATURES: features } = process.env;

if ((NORI_SEED ?? NORI_WORLD_SEEDS ?? features) === undefined) {
  testRuns(QUICK_RUNS.map((run) => run.features).join('; '), QUICK_RUNS, 1);
} else {
  const runs = Array.from({ length: Number(NORI_WORLD_SEEDS ?? 1) }, (_, at) => ({
    seed: Number(NORI_SEED ?? 1) + at,
    features,
  }));
  testRuns(`${runs.length} runs from seed ${runs[0].seed}`, runs, availableParallelism());
}
