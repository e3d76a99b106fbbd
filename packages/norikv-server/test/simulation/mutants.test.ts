// Checks that the known bugs can still be put into the source. The .mutants.test.ts files run them.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { patched } from '../../../nori-raft/test/mutants/build.js';
import { DIRECTED_MUTANTS } from './directed-mutants.js';
import recorded from './mutant-seeds.json';
import { WORLD_MUTANTS } from './mutants.js';

const RAFT_PACKAGE = new URL('../../../nori-raft/', import.meta.url);

test('the patches of every mutant apply', () => {
  for (const { patches } of [...WORLD_MUTANTS, ...DIRECTED_MUTANTS]) {
    for (const patch of patches) {
      const text = readFileSync(new URL(patch.file, RAFT_PACKAGE), 'utf8');
      expect.soft(() => patched(text, [patch])).not.toThrow();
    }
  }
});

test('every directed mutant names a test that exists', () => {
  for (const {
    id,
    test: { file, name },
  } of DIRECTED_MUTANTS) {
    const text = readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');
    expect.soft(text.includes(name), `${id} needs "${name}" in ${file}`).toBe(true);
  }
});

test('every mutant of the simulation has a recorded seed', () => {
  expect(Object.keys(recorded).sort()).toEqual(WORLD_MUTANTS.map(({ id }) => id).sort());
});
