// Mutation tests: the simulations of the core and of MultiRaft must catch each injected bug. See mutants/README.md.
import { availableParallelism } from 'node:os';
import { describe, test, vi } from 'vitest';
import { COARSE_PROBES } from './mutants/core-mutants.js';
import { MULTI_MUTANTS } from './mutants/multi-mutants.js';
import { MUTANTS } from './mutants/mutants.js';
import { recordedSeeds, SEEDS_MAX } from './mutants/recorded-seeds.js';
import { hunt } from './mutants/run-mutant.js';

const recorded = recordedSeeds();

// Each mutant runs in a thread of its own.
vi.setConfig({ maxConcurrency: availableParallelism(), testTimeout: 900_000 });

/** `seedsMore`: the seeds to search when the recorded one no longer catches a mutant. */
const SIMULATIONS = [
  { simulator: 'core', mutants: MUTANTS, harmless: [[], [COARSE_PROBES]], harmlessSeeds: 20, seedsMore: 150 },
  { simulator: 'multi', mutants: MULTI_MUTANTS, harmless: [[]], harmlessSeeds: 5, seedsMore: 60 },
] as const;

for (const { simulator, mutants, harmless, harmlessSeeds, seedsMore } of SIMULATIONS) {
  describe.concurrent(`the ${simulator} simulation`, () => {
    for (const patches of harmless) {
      test(`passes ${patches.length === 0 ? 'without a mutant' : 'with coarse probes'}`, async ({ expect }) => {
        const { result, seeds, violation } = await hunt(patches, { seedsMax: SEEDS_MAX ?? harmlessSeeds, simulator });
        expect(result, `seed ${seeds}: ${violation}`).toBe('survived');
      });
    }

    for (const { id, what, patches } of mutants) {
      const from = recorded.get(id) ?? undefined;
      // A mutant without a seed has a directed test instead.
      if (from === undefined && SEEDS_MAX === undefined) continue;
      test(`catches ${id}: ${what}`, async ({ expect }) => {
        let found = SEEDS_MAX === undefined ? await hunt(patches, { from, seedsMax: 1, simulator }) : undefined;
        if (found === undefined || found.result === 'survived') {
          found = await hunt(patches, { seedsMax: SEEDS_MAX ?? seedsMore, simulator });
        }
        expect(found.result, `after ${found.seeds} seeds`).toBe('caught');
      });
    }
  });
}
