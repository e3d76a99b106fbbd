// A patch that no longer applies would otherwise show only after minutes, as a bug that bugs.soak.test.ts fails to
// find.
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

type Patches = Readonly<Record<string, readonly [find: string | RegExp, replace: string]>>;
const { BUGS }: { BUGS: Patches } = await import(new URL('./child/bugs.mjs', import.meta.url).href);

const modules = ['../../dist/', '../../../nori-raft/dist/'].flatMap((path) => {
  const dir = new URL(path, import.meta.url);
  const names = readdirSync(dir).filter((name) => name.endsWith('.js'));
  return names.map((name) => readFileSync(new URL(name, dir), 'utf8'));
});

test.each(Object.entries(BUGS))('the patch for "%s" applies to the build', (_name, [find, replace]) => {
  expect(modules.some((text) => text.replace(find, replace) !== text)).toBe(true);
});
