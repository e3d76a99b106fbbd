// Checks that the known bugs can still be put into the source. raft.mutants.soak.test.ts runs them.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { patched } from './mutants/build.js';
import { MULTI_MUTANTS } from './mutants/multi-mutants.js';
import { MUTANTS } from './mutants/mutants.js';
import { recordedSeeds } from './mutants/recorded-seeds.js';

const ALL = [...MUTANTS, ...MULTI_MUTANTS];
const recorded = recordedSeeds();

test('mutant IDs are unique and match seeds.json', () => {
  expect([...recorded.keys()].sort()).toEqual(ALL.map(({ id }) => id).sort());
});

test('every mutant of the core has a recorded seed', () => {
  expect(MUTANTS.filter(({ id }) => typeof recorded.get(id) !== 'number')).toEqual([]);
});

test('a patch that does not match exactly once throws', () => {
  const patch = { file: 'src/x.ts', find: 'a', replace: 'b' };
  expect(patched('xax', [patch])).toBe('xbx');
  expect(() => patched('axa', [patch])).toThrow('2 times');
  expect(() => patched('x', [patch])).toThrow('0 times');
});

test('every patch applies', () => {
  for (const { id, patches } of ALL) {
    for (const patch of patches) {
      const text = readFileSync(new URL(`../${patch.file}`, import.meta.url), 'utf8');
      expect.soft(() => patched(text, [patch]), id).not.toThrow();
    }
  }
});
