// Summarizes the reports that the steps of test.mjs left: the slowest files, what was skipped and how to enable it, what
// failed, and a last line `N passed, N failed`, with `, N skipped` when there are any. A failed check counts as a failed
// test, and so does a test file that could not be loaded.
import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';

const SLOWEST_SHOWN = 20;
const OTHER_SKIP = 'for another platform or Node.js version, or not selected';

/**
 * @param report vitest's JSON report, undefined if there is none
 * @param checks the results of scripts/check/check.mjs, undefined if there are none
 */
export function count(report, checks) {
  let passed = 0;
  let failed = 0;
  let skipped = 0;
  for (const file of report?.testResults ?? []) {
    let failedHere = 0;
    for (const { status } of file.assertionResults) {
      if (status === 'passed') passed++;
      else if (status === 'failed') failedHere++;
      else skipped++;
    }
    failed += failedHere === 0 && file.status === 'failed' ? 1 : failedHere;
  }
  failed += (checks ?? []).filter(({ outcome }) => outcome === 'failed').length;
  return { passed, failed, skipped };
}

/** What failed, a line each: where, which test, and the first line of its message. */
export function failures(report, checks) {
  const line = (...parts) => parts.map((part) => String(part ?? '').split('\n', 1)[0]).join(': ');
  const tests = (report?.testResults ?? []).flatMap(({ name, status, message, assertionResults }) => {
    const failed = assertionResults.filter((each) => each.status === 'failed');
    if (failed.length === 0) return status === 'failed' ? [line(name, message)] : [];
    return failed.map(({ fullName, failureMessages }) => line(name, fullName, failureMessages?.[0]));
  });
  return [
    ...(checks ?? []).filter(({ outcome }) => outcome === 'failed').map(({ name }) => line('check', name)),
    ...tests,
  ];
}

/**
 * The files that have skipped tests, a line each, with what enables them.
 * @param remedies what the tests recorded through test/support/prerequisites.ts
 */
export function skips(report, remedies, root) {
  // A file that ran on two Node.js versions is listed with the larger count.
  const counts = new Map();
  for (const { name, assertionResults } of report?.testResults ?? []) {
    const skipped = assertionResults.filter(({ status }) => status !== 'passed' && status !== 'failed').length;
    if (skipped > (counts.get(name) ?? 0)) counts.set(name, skipped);
  }
  const lines = [...counts].map(([name, skipped]) => {
    const own = new Set(remedies.filter(({ file }) => file === name).map(({ remedy }) => remedy));
    const reason = own.size === 0 ? OTHER_SKIP : `to enable, ${[...own].join('; ')}`;
    return `${relative(root, name)} (${skipped}): ${reason}`;
  });
  return lines.sort();
}

/**
 * A line for each file that ran, the slowest first.
 * @param {readonly { file: string, step: string, wallMs: number, cpuMs: number }[]} times from test/runner/setup.ts
 * @param {string} root
 * @returns {string[]}
 */
export function slowest(times, root) {
  const seconds = (ms) => `${(ms / 1000).toFixed(1).padStart(6)} s`;
  return times
    .toSorted((a, b) => b.wallMs - a.wallMs)
    .map(
      ({ file, step, wallMs, cpuMs }) => `${seconds(wallMs)} ${seconds(cpuMs)} CPU  ${relative(root, file)} (${step})`,
    );
}

/** @type {(folder: string) => { testResults: object[], checks: object[], remedies: object[], times: object[] }} */
function readReports(folder) {
  const read = (name) => (existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8') : '');
  const readLines = (name) => (read(name).match(/.+/g) ?? []).map((line) => JSON.parse(line));
  return {
    testResults: JSON.parse(read('vitest.json') || '{}').testResults ?? [],
    checks: JSON.parse(read('checks.json') || '[]'),
    remedies: readLines('skipped.jsonl'),
    times: readLines('times.jsonl'),
  };
}

/** @type {(folder: string, root: string) => { checks: string[], files: string[] }} What failed in one step. */
export function failedIn(folder, root) {
  const { testResults, checks } = readReports(folder);
  // The file of a worker that crashed has tests without a result.
  const hasFailed = ({ status, assertionResults }) =>
    status === 'failed' || assertionResults.some((each) => each.status === 'pending');
  return {
    checks: checks.filter(({ outcome }) => outcome === 'failed').map(({ name }) => name),
    files: testResults.filter(hasFailed).map(({ name }) => relative(root, name)),
  };
}

/**
 * @param {readonly { name: string, kind: string, folder: string, exitCode: number }[]} steps those that ran
 * @param {string} root
 * @returns {{ lines: string[], times: string, isPassed: boolean }} `times` lists every file
 */
export function summarize(steps, root) {
  const reports = steps.map((step) => ({ ...step, ...readReports(step.folder) }));
  const all = (field, from = reports) => from.flatMap((each) => each[field]);
  const report = { testResults: all('testResults') };
  const checks = all('checks');
  const times = slowest(
    reports.flatMap(({ name, times: own }) => own.map((each) => ({ ...each, step: name }))),
    root,
  );

  // Each is a failure that no test or check accounts for.
  const problems = reports
    .filter((each) => each.exitCode !== 0 && failures(each, each.checks).length === 0)
    .map(({ name, exitCode }) => `the step ${name} exited with ${exitCode}, see its output above`);
  const testSteps = reports.filter(({ kind }) => kind === 'tests');
  const tested = count({ testResults: all('testResults', testSteps) }, []);
  if (testSteps.length > 0 && tested.passed + tested.failed === 0) {
    problems.push('no test of this command ran. `npx vitest run FILE` runs a file of any tier.');
  }

  const { passed, failed, skipped } = count(report, checks);
  const skippedChecks = checks.filter(({ outcome }) => outcome === 'skipped');
  const lines = [
    ...times.slice(0, SLOWEST_SHOWN).map((line) => `slowest ${line}`),
    ...skippedChecks.map(({ name, reason }) => `skipped check ${name}: ${reason}`),
    ...skips(report, all('remedies'), root).map((line) => `skipped ${line}`),
    ...[...failures(report, checks), ...problems].map((line) => `failed  ${line}`),
    `${passed} passed, ${failed + problems.length} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`,
  ];
  return { lines, times: `${times.join('\n')}\n`, isPassed: failed + problems.length === 0 };
}
