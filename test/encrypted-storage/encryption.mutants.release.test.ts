import { expect, test } from 'vitest';
import { MUTANTS } from './mutants.js';
import { runVitest } from './run-vitest.js';

test.each(Object.entries(MUTANTS))('finds the mutant that %s', { timeout: 900_000 }, async (name, mutant) => {
  const { failed } = await runVitest(['-t', mutant.test], { NORI_ENCRYPTION_MUTANT: name });
  expect(failed.flatMap(({ failureMessages }) => failureMessages).join('\n')).toContain(mutant.symptom);
});
