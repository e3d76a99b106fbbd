// Puts each known bug into the source and checks that the simulation finds it. README.md describes the two forms.
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { patched } from '../../../nori-raft/test/mutants/build.js';
import { WORLD_MUTANTS } from './mutants.js';
import { seedsOf } from './profiles.js';
import { runSeeds } from './run-seeds.js';

const { env } = process;
/** `all`, or ids. */
const SELECTED = env.NORI_WORLD_MUTANTS?.split(',');
/** Seeds of a mutant's profile that are tried when the recorded one no longer finds it. */
const SEEDS_MAX = Number(env.NORI_WORLD_MUTANT_SEEDS ?? 100);
/** Most seeds of their profiles find these, so the short form stays short when a change moves the seeds. */
const SHORT_FORM = [
  'expired-value-counts',
  'response-to-earlier-process',
  'scan-half-a-batch',
  'follower-pins-the-log',
];
const SEEDS_FILE = new URL('./mutant-seeds.json', import.meta.url);
const RAFT_PACKAGE = new URL('../../../nori-raft/', import.meta.url);

const recorded: Record<string, number> = JSON.parse(readFileSync(SEEDS_FILE, 'utf8'));

test('the patches of every mutant apply', () => {
  for (const { patches } of WORLD_MUTANTS) {
    for (const patch of patches) {
      const text = readFileSync(new URL(patch.file, RAFT_PACKAGE), 'utf8');
      expect.soft(() => patched(text, [patch])).not.toThrow();
    }
  }
});

for (const { id, profile, what, patches } of WORLD_MUTANTS) {
  if (!SELECTED?.includes('all') && !(SELECTED ?? SHORT_FORM).includes(id)) continue;
  test(`${id}: ${what}`, { timeout: 3_600_000 }, async () => {
    const known = recorded[id];
    const seeds = new Set([...(known === undefined ? [] : [known]), ...seedsOf([profile], 1, SEEDS_MAX)]);
    const results = await runSeeds({ patches, seeds: [...seeds], workers: Number(env.NORI_WORLD_WORKERS ?? 1) });
    const found = results.find(({ violation }) => violation !== undefined);
    expect(found, `survived ${results.length} seeds of ${profile}`).toBeDefined();
    if (env.NORI_WORLD_RECORD === undefined) return;
    process.stdout.write(`${id}: seed ${found!.seed}, ${results.length} tried: ${found!.violation!.slice(0, 160)}\n`);
    recorded[id] = found!.seed;
    const seedsById = Object.fromEntries(WORLD_MUTANTS.map((mutant) => [mutant.id, recorded[mutant.id]]));
    writeFileSync(SEEDS_FILE, `${JSON.stringify(seedsById, undefined, 2)}\n`);
  });
}

test('every mutant has a recorded seed', () => {
  expect(Object.keys(recorded).sort()).toEqual(WORLD_MUTANTS.map(({ id }) => id).sort());
});
