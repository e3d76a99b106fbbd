// A patch that no longer applies would otherwise show only after minutes, as a bug that bugs.soak.test.ts fails to
// find.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

type Patches = Readonly<Record<string, readonly [find: RegExp, replace: string]>>;
const { BUGS }: { BUGS: Patches } = await import(new URL('./child/bugs.mjs', import.meta.url).href);

const program = readFileSync(new URL('../../dist/cli.cjs', import.meta.url), 'utf8');

test.each(Object.entries(BUGS))('the patch for "%s" applies to the build', (_name, [find, replace]) => {
  expect(program.replace(find, replace) !== program).toBe(true);
});
