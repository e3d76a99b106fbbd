// The cluster simulation: real nodes and the real client in virtual time. README.md lists the environment variables.
import { availableParallelism } from 'node:os';
import { QUICK_RUNS } from './runner/fixed-runs.js';
import { profilesMatching, runsInTurn } from './runner/runs.js';
import { testRuns } from './runner/test-seeds.js';

const { NORI_SEED, NORI_WORLD_SEEDS, NORI_WORLD_PROFILE } = process.env;

if ((NORI_SEED ?? NORI_WORLD_SEEDS ?? NORI_WORLD_PROFILE) === undefined) {
  testRuns(QUICK_RUNS.map(({ profile }) => profile).join(', '), QUICK_RUNS, 1);
} else {
  const profiles = profilesMatching(NORI_WORLD_PROFILE ?? '*');
  const runs = runsInTurn(profiles, Number(NORI_SEED ?? 1), Number(NORI_WORLD_SEEDS ?? profiles.length));
  testRuns(`${runs.length} runs from seed ${runs[0].seed}`, runs, availableParallelism());
}
