// Puts each known bug into the source and checks that the simulation finds it. See README.md.
import { availableParallelism } from 'node:os';
import { afterAll, beforeAll, test, vi } from 'vitest';
import { switchMutants } from '../../../../nori-raft/test/mutants/switch-mutants.js';
import type { Run } from '../runner/plan.js';
import { runSeeds, runSeedsOn, SEED_TIMEOUT_MS, SeedRunner, simulationPatches } from '../runner/run-seeds.js';
import { WORLD_MUTANTS } from './mutants.js';
import { runsOf } from './search.js';

const { env } = process;
/** `all`, or ids. */
const SELECTED = (env.NORI_WORLD_MUTANTS ?? 'all').split(',');
const SEEDS_MAX = Number(env.NORI_WORLD_MUTANT_SEEDS ?? 100);
const FIRST_SEED = Number(env.NORI_FIRST_SEED ?? 1);
/** The errors of a patch that no longer fits its source. */
const BROKEN = /is not a function|is not defined|Cannot read properties/;

const mutants = WORLD_MUTANTS.filter(({ id }) => SELECTED.includes('all') || SELECTED.includes(id));
const switched = switchMutants(
  mutants.map(({ patches }) => patches),
  simulationPatches(),
);
let runner: SeedRunner;
/** Many mutants are found by the same run. */
const unpatched = new Map<string, Promise<string | undefined>>();
const violationWithoutMutant = (run: Run): Promise<string | undefined> =>
  unpatched.getOrInsertComputed(JSON.stringify(run), async () => (await runner.run(run)).violation);

beforeAll(() => {
  runner = new SeedRunner(switched.patches);
});
afterAll(() => runner.close());

vi.setConfig({ maxConcurrency: availableParallelism(), testTimeout: (SEEDS_MAX + 1) * SEED_TIMEOUT_MS });

for (const [mutant, { id, search, what, patches }] of mutants.entries()) {
  test.concurrent(`${id}: ${what}`, async ({ expect }) => {
    const run = { runs: runsOf(search, FIRST_SEED, SEEDS_MAX) };
    const results = await (switched.isSwitched[mutant]
      ? runSeedsOn(runner, { ...run, mutant })
      : runSeeds(run, patches));
    const found = results.find(({ violation }) => violation !== undefined);
    expect(found, `survived ${results.length} seeds of ${search}`).toBeDefined();
    process.stdout.write(`${id}: seed ${found.seed}, ${results.length} tried: ${found.violation.slice(0, 160)}\n`);
    expect(found.violation, 'a broken patch does not count').not.toMatch(BROKEN);
    const violation = await violationWithoutMutant(run.runs.at(results.length - 1));
    expect(violation, `seed ${found.seed} of ${search} fails without the mutant too`).toBeUndefined();
  });
}
