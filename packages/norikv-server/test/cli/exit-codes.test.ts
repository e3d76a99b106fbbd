// Service managers are configured from the documented exit codes.
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { EXIT, STARTUP_EXIT } from '../../src/cli/failure.js';

const readPage = (name: string) => readFile(new URL(`../../../../docs/${name}`, import.meta.url), 'utf8');

test('docs/errors.md lists each startup error with its exit code', async () => {
  const table = (await readPage('errors.md')).split('<!-- startup errors -->')[1]!.split('<!--')[0]!;
  const rows = [...table.matchAll(/^\| `(\w+)` \| (\d) \|/gm)].map(([, code, exit]) => [code, Number(exit)]);
  expect(Object.fromEntries(rows)).toEqual(STARTUP_EXIT);
});

test('docs/cli.md has each exit code', async () => {
  const section = (await readPage('cli.md')).split('## Exit codes')[1]!.split('\n## ')[0]!;
  const codes = [...section.matchAll(/^\| (\d+) \|/gm)].map(([, code]) => Number(code));
  expect(codes).toEqual(Object.values(EXIT));
});
