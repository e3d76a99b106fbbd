// Summarizes the reports that `npm test` left in .reports: what was skipped and how to enable it, what failed, and a
// last line `N passed, N failed`, with `, N skipped` when there are any. A failed check counts as a failed test, and so
// does a test file that could not be loaded. Exits with 1 if anything failed or nothing was tested.
//
//   node scripts/count-tests.mjs <exit code of npm test>
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const OTHER_SKIP = 'for another platform or Node.js version, or not selected';

/**
 * @param report vitest's JSON report, undefined if there is none
 * @param checks .reports/checks.json, undefined if there is none
 * @param exitCode of the run; what failed without being counted (an unhandled error, say) counts as one failure
 */
export function count(report, checks, exitCode) {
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
  if (failed === 0 && (passed === 0 || exitCode !== 0)) failed = 1;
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
 * @param remedies what the tests recorded through test/prerequisites.ts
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

function readText(name) {
  try {
    return readFileSync(new URL(`../.reports/${name}`, import.meta.url), 'utf8');
  } catch {
    return undefined;
  }
}

function read(name) {
  try {
    return JSON.parse(readText(`${name}.json`));
  } catch {
    return undefined;
  }
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const testResults = ['vitest', 'vitest-next'].flatMap((name) => read(name)?.testResults ?? []);
  const { passed, failed, skipped } = count({ testResults }, read('checks'), Number(process.argv[2] ?? 0));
  const remedies = (readText('skipped.jsonl')?.split('\n') ?? []).filter(Boolean).map((line) => JSON.parse(line));
  const root = fileURLToPath(new URL('..', import.meta.url));
  for (const each of skips({ testResults }, remedies, root)) console.log(`skipped ${each}`);
  for (const each of failures({ testResults }, read('checks'))) console.log(`failed  ${each}`);
  console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
  process.exitCode = failed > 0 ? 1 : 0;
}
