import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { count, failedIn, failures, skips, summarize } from '../../scripts/test/summary.mjs';

const file = (status: string, ...statuses: string[]) => ({
  status,
  assertionResults: statuses.map((each) => ({ status: each })),
});

test('tests are counted by their outcome', () => {
  const report = {
    testResults: [file('passed', 'passed', 'passed', 'skipped'), file('failed', 'passed', 'failed', 'failed', 'todo')],
  };
  expect(count(report, [])).toEqual({ passed: 3, failed: 2, skipped: 2 });
});

test('a file that could not be loaded counts as one failure', () => {
  expect(count({ testResults: [file('failed'), file('passed', 'passed')] }, [])).toMatchObject({ failed: 1 });
});

test('a failed check counts as a failure, a passed one not at all', () => {
  const checks = [{ outcome: 'passed' }, { outcome: 'failed' }, { outcome: 'skipped' }];
  expect(count({ testResults: [file('passed', 'passed')] }, checks)).toEqual({ passed: 1, failed: 1, skipped: 0 });
});

test('what failed is named, with the first line of its message', () => {
  const assertionResults = [
    { status: 'passed', fullName: 'fine' },
    { status: 'failed', fullName: 'a sum', failureMessages: ['expected 1 to be 2\n  at line 3'] },
  ];
  const testResults = [
    { name: 'a.test.ts', status: 'failed', message: '', assertionResults },
    { name: 'b.test.ts', status: 'failed', message: 'cannot be loaded\n  at all', assertionResults: [] },
  ];
  expect(failures({ testResults }, [{ name: 'types', outcome: 'failed' }])).toEqual([
    'check: types',
    'a.test.ts: a sum: expected 1 to be 2',
    'b.test.ts: cannot be loaded',
  ]);
});

test('each file with skipped tests is listed once, with what enables them', () => {
  const named = (name: string, ...statuses: string[]) => ({ ...file('passed', ...statuses), name: `/repo/${name}` });
  const testResults = [named('sdk.ts', 'skipped', 'passed', 'skipped'), named('all.ts', 'passed')];
  testResults.push(named('linux.ts', 'skipped', 'skipped'), named('linux.ts', 'skipped', 'passed'));
  const remedies = ['install Go', 'install Java', 'install Go'].map((remedy) => ({ file: '/repo/sdk.ts', remedy }));
  expect(skips({ testResults }, remedies, '/repo')).toEqual([
    'linux.ts (2): for another platform or Node.js version, or not selected',
    'sdk.ts (2): to enable, install Go; install Java',
  ]);
});

/** A step of tests that has left these reports. */
const stepWith = (exitCode: number, reports: Record<string, object[]>) => {
  const folder = mkdtempSync(join(tmpdir(), 'norikv-summary-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { testResults, checks, times = [] } = reports;
  if (testResults) writeFileSync(join(folder, 'vitest.json'), JSON.stringify({ testResults }));
  if (checks) writeFileSync(join(folder, 'checks.json'), JSON.stringify(checks));
  writeFileSync(join(folder, 'times.jsonl'), times.map((each) => `${JSON.stringify(each)}\n`).join(''));
  return { name: 'unit', kind: 'tests', folder, exitCode };
};
const PASSED = { testResults: [{ name: '/repo/a.ts', ...file('passed', 'passed') }] };

test('a run that tested nothing, or left no report, has failed', () => {
  for (const reports of [{}, { testResults: [] }]) {
    const { lines, isPassed } = summarize([stepWith(0, reports)], '/repo');
    expect([lines.at(-1), isPassed]).toEqual(['0 passed, 1 failed', false]);
  }
});

test('a step that failed although no test did counts as one failure', () => {
  expect(summarize([stepWith(1, PASSED), stepWith(0, PASSED)], '/repo')).toMatchObject({
    lines: [expect.stringContaining('the step unit exited with 1'), '2 passed, 1 failed'],
    isPassed: false,
  });
});

test('a run ends with the slowest files, and then the count', () => {
  const times = [1200, 30_000].map((wallMs) => ({ file: `/repo/${wallMs}.ts`, wallMs, cpuMs: 500 }));
  expect(summarize([stepWith(0, { ...PASSED, times })], '/repo')).toMatchObject({
    lines: [
      'slowest   30.0 s    0.5 s CPU  30000.ts (unit)',
      'slowest    1.2 s    0.5 s CPU  1200.ts (unit)',
      '1 passed, 0 failed',
    ],
    isPassed: true,
  });
});

test('the failed checks, the failed files and those of crashed workers are repeated', () => {
  const testResults = [
    { name: '/repo/fine.ts', ...file('passed', 'passed', 'skipped') },
    { name: '/repo/failed.ts', ...file('failed', 'failed') },
    { name: '/repo/crashed.ts', ...file('passed', 'passed', 'pending') },
  ];
  const checks = ['passed', 'failed', 'skipped'].map((outcome) => ({ name: `${outcome} check`, outcome }));
  expect(failedIn(stepWith(1, { testResults, checks }).folder, '/repo')).toEqual({
    checks: ['failed check'],
    files: ['failed.ts', 'crashed.ts'],
  });
});
