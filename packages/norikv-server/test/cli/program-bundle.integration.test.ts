import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

test("the wrappers of the command's modules share one key, which leaves V8 room for other objects' classes", () => {
  const program = readFileSync(new URL('../../dist/cli.cjs', import.meta.url), 'utf8');
  const keys = program
    .matchAll(/\b__(?:esm|commonJS)\d*\(\s*\{\s*(?:async\s*)?([^(]*)\(/g)
    .map(([, key]) => key.trim());
  expect(new Set(keys)).toEqual(new Set(['load']));
});
