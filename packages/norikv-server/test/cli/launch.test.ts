import { mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { compileCacheDir } from '../../src/adapters/process/compile-cache.js';
import { keyCommands } from '../../src/cli/key-commands.js';
import { programOf } from '../../src/cli/peek-command.js';
import { buildProgram } from '../../src/cli/program.js';
import { toolCommands } from '../../src/cli/tool-commands.js';

const names = (commands: readonly { name(): string }[]) => commands.map((each) => each.name());

test('the launcher selects each small program for exactly its commands, after any global option', () => {
  const { commands, options } = buildProgram();
  const prefixes = options
    .filter(({ required }) => required)
    .flatMap(({ long, short }) => [[long!, 'get'], [`${long}=get`], [short ?? long!, 'status']]);
  for (const prefix of [[], ...prefixes, prefixes.flat()]) {
    const selected = (file: string) => names(commands).filter((name) => programOf([...prefix, name, 'get']) === file);
    expect([selected('./cli-keys.cjs'), selected('./cli-tools.cjs')]).toEqual([
      names(keyCommands()),
      names(toolCommands()),
    ]);
  }
  for (const args of [[], ['--help', 'get'], ['help', 'get'], ['--endpoints'], ['gett']])
    expect(programOf(args)).toBe('./cli.cjs');
});

test('the compile cache is only in a folder that belongs to the user', () => {
  const HOME = mkdtempSync(join(tmpdir(), 'norikv-home-'));
  onTestFinished(() => rmSync(HOME, { recursive: true }));
  const { uid } = statSync(HOME);
  expect(compileCacheDir({ HOME }, uid)).toBe(join(HOME, '.cache/norikv'));
  expect(compileCacheDir({ HOME, XDG_CACHE_HOME: join(HOME, 'x') }, uid)).toBe(join(HOME, 'x/norikv'));
  expect(compileCacheDir({ HOME, XDG_CACHE_HOME: 'relative' }, uid)).toBeUndefined();
  expect(compileCacheDir({ HOME: join(HOME, 'absent') }, uid)).toBeUndefined();
  expect(compileCacheDir({ HOME }, uid + 1)).toBeUndefined();
  mkdirSync(join(HOME, '.cache'));
  expect(compileCacheDir({ HOME }, uid + 1)).toBeUndefined();
});
