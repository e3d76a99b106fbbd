import { readFile } from 'node:fs/promises';
import { expect, test, vi } from 'vitest';

const read = (path: string) => readFile(new URL(path, import.meta.url), 'utf8');

test('the example of RaftCore prints the documented output', async () => {
  const print = vi.spyOn(console, 'log').mockImplementation(() => {});
  // @ts-expect-error a script without declarations
  await import('./readme-example.mjs');
  expect(print.mock.calls).toEqual([[[42, 42, 42]]]);
  print.mockRestore();
  expect(await read('../MULTI-RAFT.md')).toContain(`\`\`\`js\n${await read('./readme-example.mjs')}\`\`\``);
});

test('MULTI-RAFT.md names every error code', async () => {
  const [readme, errors] = await Promise.all(['../MULTI-RAFT.md', '../src/errors.ts'].map(read));
  const codes = [...errors!.matchAll(/\| '(RAFT_[A-Z_]+)'/g)].map(([, code]) => code!);
  expect(codes.length).toBeGreaterThan(20);
  expect(codes.filter((code) => !readme!.includes(`\`${code}\``))).toEqual([]);
});

test.each([
  ['MultiRaftOptions', '../src/multi/multi-options.ts', 15],
  ['RaftOptions', '../src/core/options.ts', 15],
])('every member of %s has a doc comment for the API reference', async (name, file, least) => {
  const source = await read(file);
  const [, body] = new RegExp(`export interface ${name} \\{\\n(.*?)\\n\\}`, 's').exec(source)!;
  const options = [...body!.matchAll(/^ {2}readonly (\w+)\??:/gm)].map(([, option]) => option!);
  expect(options.length).toBeGreaterThan(least);
  expect(options.filter((option) => !new RegExp(`\\*/\\s+readonly ${option}\\b`).test(body!))).toEqual([]);
});
