// Mutation tests of the core: the simulation must catch each injected bug. See mutants/README.md.
import { expect, test } from 'vitest';
import { skipping } from '../../../test/prerequisites.js';
import { patched } from './mutants/build.js';
import { COARSE_PROBES } from './mutants/core-mutants.js';
import { MUTANTS } from './mutants/mutants.js';
import { IS_LONG_FORM, recordedSeeds, SEEDS_MAX } from './mutants/recorded-seeds.js';
import { type Hunt, hunt } from './mutants/run-mutant.js';

/** Seeds to search when the recorded one no longer catches a mutant. */
const SEEDS_MORE = 150;
const TIMEOUT_MS = 900_000;

/** These livelock the cluster, and take minutes to reach the simulation's event limit. */
const SLOW = ['append-done-of-replaced-entries', 'probe-ignores-hint-and-repeats'];

const recorded = recordedSeeds();

test('the simulation passes without a mutant', { timeout: TIMEOUT_MS }, async () => {
  const { result, seeds, violation } = await hunt([], { seedsMax: SEEDS_MAX ?? (IS_LONG_FORM ? 20 : 3) });
  expect(result, `seed ${seeds}: ${violation}`).toBe('survived');
});

test('the simulation passes with coarse probes, which some mutants need', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { result, seeds, violation } = await hunt([COARSE_PROBES], { seedsMax: SEEDS_MAX ?? (IS_LONG_FORM ? 20 : 8) });
  expect(result, `seed ${seeds}: ${violation}`).toBe('survived');
});

test('mutant IDs are unique and have a recorded seed', () => {
  const ids = MUTANTS.map(({ id }) => id);
  expect(new Set(ids).size).toBe(ids.length);
  expect(ids.filter((id) => typeof recorded.get(id) !== 'number')).toEqual([]);
});

test('a patch that does not match exactly once throws', () => {
  const patch = { file: 'src/x.ts', find: 'a', replace: 'b' };
  expect(patched('xax', [patch])).toBe('xbx');
  expect(() => patched('axa', [patch])).toThrow('2 times');
  expect(() => patched('x', [patch])).toThrow('0 times');
});

const isShort = skipping(!IS_LONG_FORM, 'set NORI_RAFT_MUTANT_SEEDS=recorded');

for (const [at, { id, what, patches }] of MUTANTS.entries()) {
  test.skipIf(isShort && (at % 3 !== 0 || SLOW.includes(id)))(`${id}: ${what}`, { timeout: TIMEOUT_MS }, async () => {
    let found: Hunt;
    if (SEEDS_MAX !== undefined) found = await hunt(patches, { seedsMax: SEEDS_MAX });
    else {
      found = await hunt(patches, { from: recorded.get(id) ?? 1, seedsMax: 1 });
      if (found.result === 'survived') found = await hunt(patches, { seedsMax: SEEDS_MORE });
    }
    expect(found.result, `after ${found.seeds} seeds`).toBe('caught');
  });
}
