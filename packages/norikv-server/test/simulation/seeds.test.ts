// The cluster simulation: real nodes and the real client in virtual time. README.md lists the environment variables.
import { availableParallelism } from 'node:os';
import { firstSeedOf, QUICK_PROFILES, seedsOf } from './profiles.js';
import { testSeeds } from './test-seeds.js';

const { NORI_SEED, NORI_WORLD_SEEDS, NORI_WORLD_PROFILE } = process.env;

if ((NORI_SEED ?? NORI_WORLD_SEEDS ?? NORI_WORLD_PROFILE) === undefined) {
  testSeeds(QUICK_PROFILES.join(', '), QUICK_PROFILES.map(firstSeedOf), 1);
} else {
  const seeds = seedsOf(NORI_WORLD_PROFILE?.split(','), Number(NORI_SEED ?? 1), Number(NORI_WORLD_SEEDS ?? 50));
  testSeeds(`${seeds.length} seeds from ${seeds[0]}`, seeds, availableParallelism());
}
