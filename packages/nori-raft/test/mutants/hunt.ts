// Searches for the seed that catches each mutant, and records it in seeds.json. Run by hunt.mjs.
import { writeFileSync } from 'node:fs';
import { MULTI_MUTANTS } from './multi-mutants.js';
import type { Mutant } from './mutant.js';
import { MUTANTS } from './mutants.js';
import { recordedSeeds, SEEDS_FILE } from './recorded-seeds.js';
import { hunt } from './run-mutant.js';

const LISTS: Readonly<Record<'core' | 'multi', readonly Mutant[]>> = { core: MUTANTS, multi: MULTI_MUTANTS };

/** Searches seeds for the named mutants or simulations, or for all mutants if `names` is empty. */
export const huntAll = async (seedsMax: number, names: readonly string[]): Promise<void> => {
  const recorded = recordedSeeds();
  for (const simulator of ['core', 'multi'] as const) {
    for (const { id, patches } of LISTS[simulator]) {
      if (names.length > 0 && !names.includes(simulator) && !names.includes(id)) continue;
      const { result, seeds, violation } = await hunt(patches, { seedsMax, simulator });
      process.stdout.write(`${id}: ${result} after ${seeds} seeds. ${violation?.split('\n')[0] ?? ''}\n`);
      if (result === 'caught') recorded.set(id, seeds);
      else if ((recorded.get(id) ?? 0) <= seedsMax) recorded.set(id, null);
    }
  }
  // Write the IDs in list order, and drop those of deleted mutants.
  const ids = [...MUTANTS, ...MULTI_MUTANTS].map(({ id }) => id);
  const seeds = Object.fromEntries(ids.map((id) => [id, recorded.get(id) ?? null]));
  writeFileSync(SEEDS_FILE, `${JSON.stringify(seeds, undefined, 2)}\n`);
};
