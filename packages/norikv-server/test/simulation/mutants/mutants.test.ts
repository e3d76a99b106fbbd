// Checks that the known bugs can still be put into the source. The .mutants.test.ts files run them.
import { readFileSync } from 'node:fs';
import { transform } from 'esbuild';
import { expect, test } from 'vitest';
import { patched, pathOf } from '../../../../nori-raft/test/mutants/build.js';
import { DIRECTED_MUTANTS } from './directed-mutants.js';
import { WORLD_MUTANTS } from './mutants.js';
import { runsOf } from './search.js';

// The mutants share a bundle, so a syntax error in one would fail them all.
test('the patches of every mutant apply, and give valid source', async () => {
  const checks = [...WORLD_MUTANTS, ...DIRECTED_MUTANTS].flatMap(({ id, patches }) =>
    [...new Set(patches.map(({ file }) => file))].map(async (file) => {
      const own = patches.filter((patch) => patch.file === file);
      await transform(patched(readFileSync(pathOf(file), 'utf8'), own), { loader: 'ts', sourcefile: id });
    }),
  );
  const failures = (await Promise.allSettled(checks)).flatMap(({ reason }) => reason?.message ?? []);
  expect(failures).toEqual([]);
});

test('every directed mutant names a test that exists', () => {
  for (const {
    id,
    test: { file, name },
  } of DIRECTED_MUTANTS) {
    const text = readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8');
    expect.soft(text.includes(name), `${id} needs "${name}" in ${file}`).toBe(true);
  }
});

test('every mutant of the simulation has runs to search', () => {
  for (const search of new Set(WORLD_MUTANTS.map(({ search }) => search))) {
    expect.soft(runsOf(search, 1, 1), search).toHaveLength(1);
  }
});
