import { expect, test } from 'vitest';
import { readText } from '../support/workspace.js';
import { MUTANTS } from './mutants.js';

test.each(Object.entries(MUTANTS))('each patch of the mutant that %s matches once', (_, { patches }) => {
  for (const [file, from] of patches) expect(readText(`packages/${file}`).split(from).length, from).toBe(2);
});
