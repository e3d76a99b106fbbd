import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const MODULE = new URL('../../../src/adapters/process/compile-cache.ts', import.meta.url).href;
const LAUNCHER = `import { runCached, saveCompileCache } from '${MODULE}';
  const [path, use] = process.argv.slice(1);
  runCached(path, { use, isNode: use === 'start' });
  saveCompileCache();`;

const setUp = (source: string) => {
  const HOME = mkdtempSync(join(tmpdir(), 'norikv-home-'));
  onTestFinished(() => rmSync(HOME, { recursive: true }));
  const program = join(HOME, 'program.cjs');
  writeFileSync(program, source);
  const run = (use: string, env = {}): string =>
    execFileSync(process.execPath, ['--input-type=module', '--eval', LAUNCHER, program, use], {
      env: { HOME, ...env },
      encoding: 'utf8',
    });
  const cache = (): string => {
    const [name, ...others] = readdirSync(join(HOME, '.cache/norikv'));
    expect(others).toEqual([]);
    return join(HOME, '.cache/norikv', name!);
  };
  return { HOME, program, run, cache };
};

test('V8 accepts the cache of a node that has changed its flags, so the next start does not write it again', () => {
  const { run, cache } = setUp("require('node:v8').setFlagsFromString('--no-allocation-site-pretenuring');");
  run('start');
  const { ino } = statSync(cache());
  run('start');
  expect(statSync(cache()).ino).toBe(ino);
});

test('each command adds its functions to the cache once', () => {
  const { run, cache } = setUp(`({ get() {}, put() { return '${'x'.repeat(5000)}'; } })[process.argv[2]]();`);
  run('get');
  expect(statSync(cache()).size).toBeLessThan(5000);
  run('put');
  const { ino, size } = statSync(cache());
  expect(size).toBeGreaterThan(5000);
  run('get');
  expect(statSync(cache()).ino).toBe(ino);
});

test('neither the cache of another source of the same length nor a damaged cache runs', () => {
  const { program, run, cache } = setUp("console.log('older');");
  expect(run('get')).toBe('older\n');
  writeFileSync(program, "console.log('newer');");
  expect(run('get')).toBe('newer\n');
  writeFileSync(cache(), readFileSync(cache(), 'latin1').replace('newer', 'wrong'), 'latin1');
  expect(run('get')).toBe('newer\n');
});

test('a program runs, and leaves no file, with the cache turned off or in a place that cannot be written', () => {
  const { HOME, program, run } = setUp("console.log('ran');");
  expect(run('get', { NODE_DISABLE_COMPILE_CACHE: '1' })).toBe('ran\n');
  expect(run('get', { NODE_COMPILE_CACHE: join(program, 'cache') })).toBe('ran\n');
  expect(readdirSync(HOME)).toEqual(['program.cjs']);
});
