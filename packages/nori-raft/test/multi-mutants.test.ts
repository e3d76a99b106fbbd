// Mutation tests of MultiRaft and its log: the multi-group simulation must catch each injected bug.
// See mutants/README.md.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { skipping } from '../../../test/prerequisites.js';
import { patched } from './mutants/build.js';
import { MULTI_MUTANTS } from './mutants/multi-mutants.js';
import { MUTANTS } from './mutants/mutants.js';
import { IS_LONG_FORM, recordedSeeds, SEEDS_MAX } from './mutants/recorded-seeds.js';
import { type Hunt, hunt } from './mutants/run-mutant.js';

/** Seeds to search when the recorded one no longer catches a mutant. */
const SEEDS_MORE = 60;
const TIMEOUT_MS = 900_000;

/** The default run: cheap mutants of quiescence, staleness, the log, the driver and the state machine. */
const SHORT_FORM = [
  'rest-commit-not-compared',
  'staleness-as-of-the-receipt',
  'wal-write-failure-ignored',
  'log-let-go-under-cold-groups',
  'driver-does-not-wait-for-the-disk',
  'mark-before-the-data',
  'log-dropped-before-the-state-is-durable',
  'removed-group-still-written',
];

const recorded = recordedSeeds();

test('mutant IDs are unique and match seeds.json', () => {
  const ids = [...MUTANTS, ...MULTI_MUTANTS].map(({ id }) => id);
  expect(new Set(ids).size).toBe(ids.length);
  expect([...recorded.keys()].sort()).toEqual([...ids].sort());
  expect(ids).toEqual(expect.arrayContaining(SHORT_FORM));
});

test('every patch applies, including those of skipped mutants', () => {
  const problems: string[] = [];
  for (const { id, patches } of [...MUTANTS, ...MULTI_MUTANTS]) {
    for (const patch of patches) {
      try {
        patched(readFileSync(new URL(`../${patch.file}`, import.meta.url), 'utf8'), [patch]);
      } catch (error) {
        problems.push(`${id}: ${(error as Error).message}`);
      }
    }
  }
  expect(problems).toEqual([]);
});

test('the multi-group simulation passes without a mutant', { timeout: TIMEOUT_MS }, async () => {
  const { result, seeds, violation } = await hunt([], {
    seedsMax: SEEDS_MAX ?? (IS_LONG_FORM ? 5 : 1),
    simulator: 'multi',
  });
  expect(result, `seed ${seeds}: ${violation}`).toBe('survived');
});

const isShort = skipping(!IS_LONG_FORM, 'set NORI_RAFT_MUTANT_SEEDS=recorded');

for (const { id, what, patches } of MULTI_MUTANTS) {
  const seed = recorded.get(id) ?? undefined;
  const isSkipped = isShort ? !SHORT_FORM.includes(id) : SEEDS_MAX === undefined && seed === undefined;
  test.skipIf(isSkipped)(`${id}: ${what}`, { timeout: TIMEOUT_MS }, async () => {
    let found: Hunt;
    if (SEEDS_MAX !== undefined) found = await hunt(patches, { seedsMax: SEEDS_MAX, simulator: 'multi' });
    else {
      found = await hunt(patches, { from: seed!, seedsMax: 1, simulator: 'multi' });
      if (found.result === 'survived') found = await hunt(patches, { seedsMax: SEEDS_MORE, simulator: 'multi' });
    }
    expect(found.result, `after ${found.seeds} seeds`).toBe('caught');
  });
}
