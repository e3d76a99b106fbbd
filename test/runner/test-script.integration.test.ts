// scripts/test/test.mjs, in a repository of its own whose steps are shell scripts that leave reports.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { root } from '../support/workspace.js';
import { passedFiles } from './progress.js';

/** Logs its arguments. A step fails while a file has its name with `.broken`, and reports its file `bad` for that. */
const STEP = `echo "$*$NORI_LANE" >> ran
[ ! -e "$NORI_REPORTS/passed.txt" ] || echo resumed >> ran
if [ -e "$1.interrupted.broken" ]; then echo good > "$NORI_REPORTS/passed.txt"; kill $PPID; exec sleep 60; fi
status=passed; [ ! -e "$1.broken" ] || status=failed
file() { echo "{\\"name\\":\\"$PWD/$1\\",\\"status\\":\\"$2\\",\\"assertionResults\\":[{\\"status\\":\\"$2\\"}]}"; }
[ "$1" = build ] || echo "{\\"testResults\\":[$(file good passed),$(file bad $status)]}" > "$NORI_REPORTS/vitest.json"
[ $status = passed ]`;

const step = (name, more) => ({
  name,
  kind: 'tests',
  command: ['sh', 'step.sh', name],
  env: { NORI_LANE: '' },
  ...more,
});
const STEPS = [
  step('build', { kind: 'build' }),
  step('a'),
  step('b', { isBackground: true }),
  step('c', { after: 'b' }),
];

const createRepository = (steps = STEPS) => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-test-script-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const name of ['test', 'summary', 'subsystems']) {
    cpSync(join(root, `scripts/test/${name}.mjs`), join(dir, `scripts/test/${name}.mjs`));
  }
  mkdirSync(join(dir, 'packages'));
  writeFileSync(join(dir, 'step.sh'), STEP);
  const suites = JSON.stringify({ all: { steps } });
  writeFileSync(join(dir, 'scripts/test/suites.mjs'), `export const SUITES = ${suites}, selectionOf = undefined;`);
  return (broken, ...args) => {
    writeFileSync(join(dir, 'ran'), '');
    for (const name of broken) writeFileSync(join(dir, `${name}.broken`), '');
    const { status, stdout } = spawnSync(process.execPath, ['scripts/test/test.mjs', 'all', ...args], { cwd: dir });
    for (const name of broken) rmSync(join(dir, `${name}.broken`));
    const ran = readFileSync(join(dir, 'ran'), 'utf8').match(/.+/g) ?? [];
    return { status, ran, last: stdout.toString().trimEnd().split('\n').at(-1) };
  };
};

test('every step runs despite failures, and --failed repeats the failed files until they pass', () => {
  const run = createRepository();
  expect(run(['a', 'b'])).toEqual({ status: 1, ran: ['build', 'a', 'b', 'c'], last: '4 passed, 2 failed' });
  expect(run(['b'], '--failed')).toMatchObject({ status: 1, ran: ['build', 'a bad', 'b bad'] });
  expect(run([], '--failed')).toMatchObject({ status: 0, ran: ['build', 'b bad'] });
  expect(run([], '--failed')).toEqual({ status: 0, ran: [], last: '0 passed, 0 failed' });
});

test('--failed repeats a file in any lane, because the fix may have moved it', () => {
  const run = createRepository([step('a', { env: { NORI_LANE: '-alone' } })]);
  expect(run(['a']).ran).toEqual(['a-alone']);
  expect(run([], '--failed').ran).toEqual(['a bad']);
});

test('a failed build ends the run, and --failed runs the steps that it did not reach', () => {
  const run = createRepository();
  expect(run([], '--failed')).toEqual({ status: 1, ran: [], last: '0 passed, 1 failed' });
  expect(run([]).status).toBe(0);
  expect(run(['build'])).toEqual({ status: 1, ran: ['build'], last: '0 passed, 1 failed' });
  expect(run([], '--failed')).toEqual({ status: 0, ran: ['build', 'a', 'b', 'c'], last: '6 passed, 0 failed' });
});

test('--failed resumes an interrupted step, and a new run forgets what had passed', () => {
  const run = createRepository();
  expect(run(['a.interrupted'])).toMatchObject({ status: 130, ran: ['build', 'a'] });
  expect(run([], '--failed')).toMatchObject({ status: 0, ran: ['build', 'a', 'resumed', 'b', 'c'] });
  expect(run([]).ran).toEqual(['build', 'a', 'b', 'c']);
});

test('vitest records only the files without a failure or an unhandled error', () => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-progress-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const bodies = {
    good: '',
    bad: 'throw new Error("wrong")',
    stray: 'Promise.reject(1); await new Promise((go) => setTimeout(go, 20))',
  };
  for (const [name, body] of Object.entries(bodies)) {
    writeFileSync(join(dir, `${name}.test.mjs`), `test('it', async () => { ${body} });`);
  }
  writeFileSync(
    join(dir, 'vitest.config.mjs'),
    `import { progressReporter } from ${JSON.stringify(join(root, 'test/runner/progress.ts'))};
    export default { test: { globals: true, maxWorkers: 1, reporters: [progressReporter('.')] } };`,
  );
  spawnSync(process.execPath, [join(root, 'node_modules/vitest/vitest.mjs'), 'run'], { cwd: dir });
  expect(passedFiles(dir)).toEqual(['good.test.mjs']);
  expect(readFileSync(join(dir, 'failures.txt'), 'utf8')).toMatch(/^bad.test.mjs: it\nwrong\nError: wrong/);
});
