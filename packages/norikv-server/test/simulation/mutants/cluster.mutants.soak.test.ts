// Puts each known bug into the source and checks that the simulation finds it. See README.md.
import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { afterAll, beforeAll, test, vi } from 'vitest';
import { switchMutants } from '../../../../nori-raft/test/mutants/switch-mutants.js';
import { PROFILES } from '../runner/profiles.js';
import { runSeeds, runSeedsOn, SEED_TIMEOUT_MS, SeedRunner, simulationPatches } from '../runner/run-seeds.js';
import { placementOf, runsInTurn } from '../runner/runs.js';
import { WORLD_MUTANTS } from './mutants.js';

const { env } = process;
/** `all`, or ids. */
const SELECTED = (env.NORI_WORLD_MUTANTS ?? 'all').split(',');
/** Seeds of a mutant's profile that are tried when the recorded one no longer finds it. */
const SEEDS_MAX = Number(env.NORI_WORLD_MUTANT_SEEDS ?? 100);
const SEEDS_FILE = new URL('./mutant-seeds.json', import.meta.url);

const recorded: Record<string, number> = JSON.parse(readFileSync(SEEDS_FILE, 'utf8'));

const mutants = WORLD_MUTANTS.filter(({ id }) => SELECTED.includes('all') || SELECTED.includes(id));
const switched = switchMutants(
  mutants.map(({ patches }) => patches),
  simulationPatches(),
);
let runner: SeedRunner;

beforeAll(() => {
  runner = new SeedRunner(switched.patches);
});
afterAll(() => runner.close());

vi.setConfig({ maxConcurrency: availableParallelism(), testTimeout: (SEEDS_MAX + 1) * SEED_TIMEOUT_MS });

for (const [mutant, { id, profile, placement = 'spread', what, patches }] of mutants.entries()) {
  test.concurrent(`${id}: ${what}`, async ({ expect }) => {
    const known = recorded[id];
    const others = runsInTurn([profile], 1, 3 * SEEDS_MAX)
      .filter((run) => run.seed !== known && ('settings' in PROFILES[profile] || placementOf(run) === placement))
      .slice(0, SEEDS_MAX);
    const runs = known === undefined ? others : [{ profile, seed: known }, ...others];
    const run = { runs, workers: Number(env.NORI_WORLD_WORKERS ?? 1) };
    const results = await (switched.isSwitched[mutant]
      ? runSeedsOn(runner, { ...run, mutant })
      : runSeeds(run, patches));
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
