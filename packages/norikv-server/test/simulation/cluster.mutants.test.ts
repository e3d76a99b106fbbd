// Puts each known bug into the source and checks that the simulation finds it. See README.md.
import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { test, vi } from 'vitest';
import { WORLD_MUTANTS } from './mutants.js';
import { PROFILES, placementOf, seedsOf } from './profiles.js';
import { runSeeds, SEED_TIMEOUT_MS } from './run-seeds.js';

const { env } = process;
/** `all`, or ids. */
const SELECTED = (env.NORI_WORLD_MUTANTS ?? 'all').split(',');
/** Seeds of a mutant's profile that are tried when the recorded one no longer finds it. */
const SEEDS_MAX = Number(env.NORI_WORLD_MUTANT_SEEDS ?? 100);
const SEEDS_FILE = new URL('./mutant-seeds.json', import.meta.url);

const recorded: Record<string, number> = JSON.parse(readFileSync(SEEDS_FILE, 'utf8'));

// Each mutant runs in a thread of its own.
vi.setConfig({ maxConcurrency: availableParallelism(), testTimeout: (SEEDS_MAX + 1) * SEED_TIMEOUT_MS });

for (const { id, profile, placement = 'spread', what, patches } of WORLD_MUTANTS) {
  if (!SELECTED.includes('all') && !SELECTED.includes(id)) continue;
  test.concurrent(`${id}: ${what}`, async ({ expect }) => {
    const known = recorded[id];
    const isSuitable = (seed: number): boolean => 'settings' in PROFILES[profile] || placementOf(seed) === placement;
    const seeds = new Set([...(known === undefined ? [] : [known]), ...seedsOf([profile], 1, SEEDS_MAX, isSuitable)]);
    const results = await runSeeds({ patches, seeds: [...seeds], workers: Number(env.NORI_WORLD_WORKERS ?? 1) });
    const found = results.find(({ violation }) => violation !== undefined);
    expect(found, `survived ${results.length} seeds of ${profile}`).toBeDefined();
    if (found!.seed === known) return;
    process.stdout.write(
      `${id}: new seed ${found!.seed}, ${results.length} tried: ${found!.violation!.slice(0, 160)}\n`,
    );
    if (env.NORI_WORLD_RECORD === undefined) return;
    recorded[id] = found!.seed;
    const seedsById = Object.fromEntries(WORLD_MUTANTS.map((mutant) => [mutant.id, recorded[mutant.id]]));
    writeFileSync(SEEDS_FILE, `${JSON.stringify(seedsById, undefined, 2)}\n`);
  });
}
