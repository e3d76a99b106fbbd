import { expect, test } from 'vitest';
// @ts-expect-error a script without declarations
import { count, failures, skips, slowest } from '../scripts/count-tests.mjs';

const file = (status: string, ...statuses: string[]) => ({
  status,
  assertionResults: statuses.map((each) => ({ status: each })),
});

test('tests are counted by their outcome', () => {
  const report = {
    testResults: [file('passed', 'passed', 'passed', 'skipped'), file('failed', 'passed', 'failed', 'failed', 'todo')],
  };
  expect(count(report, [], 1)).toEqual({ passed: 3, failed: 2, skipped: 2 });
});

test('a file that could not be loaded counts as one failure', () => {
  expect(count({ testResults: [file('failed'), file('passed', 'passed')] }, [], 1)).toMatchObject({ failed: 1 });
});

test('a failed check counts as a failure, a passed one not at all', () => {
  const checks = [{ outcome: 'passed' }, { outcome: 'failed' }, { outcome: 'skipped' }];
  expect(count({ testResults: [file('passed', 'passed')] }, checks, 1)).toEqual({ passed: 1, failed: 1, skipped: 0 });
});

test('a run that tested nothing, or left no report, has failed', () => {
  expect(count(undefined, undefined, 0)).toEqual({ passed: 0, failed: 1, skipped: 0 });
  expect(count({ testResults: [] }, [], 0)).toEqual({ passed: 0, failed: 1, skipped: 0 });
});

test('a run that failed although no test did counts as one failure', () => {
  expect(count({ testResults: [file('passed', 'passed')] }, [], 1)).toEqual({ passed: 1, failed: 1, skipped: 0 });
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

test('the slowest files are listed first', () => {
  const testResults = [1200, 30_000, 5].map((ms) => ({ name: `/repo/${ms}.ts`, startTime: 7, endTime: 7 + ms }));
  expect(slowest({ testResults }, '/repo', 2)).toEqual([' 30.0 s  30000.ts', '  1.2 s  1200.ts']);
});
