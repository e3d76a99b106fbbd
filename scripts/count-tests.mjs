// Summarizes the reports that tiers of tests left in .reports: the slowest files, what was skipped and how to enable
// it, what failed, and a last line `N passed, N failed`, with `, N skipped` when there are any. A failed check counts
// as a failed test, and so does a test file that could not be loaded. Exits with 1 if anything failed or nothing was
// tested.
//
//   node scripts/count-tests.mjs <exit code of the tiers> <tier> …
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const OTHER_SKIP = 'for another platform or Node.js version, or not selected';

/**
 * @param report vitest's JSON report, undefined if there is none
 * @param checks the results of scripts/check.mjs, undefined if there are none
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

/** The files whose tests took longest, a line each. */
export function slowest(report, root, most) {
  return report.testResults
    .map(({ name, startTime, endTime }) => ({ name, ms: endTime - startTime }))
    .sort((a, b) => b.ms - a.ms)
    .slice(0, most)
    .map(({ name, ms }) => `${(ms / 1000).toFixed(1).padStart(5)} s  ${relative(root, name)}`);
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const [exitCode, ...tiers] = process.argv.slice(2);
  const root = fileURLToPath(new URL('..', import.meta.url));
  const folders = tiers.map((tier) => join(root, '.reports', tier)).filter((folder) => existsSync(folder));
  const read = (pattern, from = folders) =>
    from.flatMap((folder) =>
      readdirSync(folder).flatMap((name) => (pattern.test(name) ? readFileSync(join(folder, name), 'utf8') : [])),
    );
  const reportOf = (from) => ({
    testResults: read(/^vitest-.*\.json$/, from).flatMap((text) => JSON.parse(text).testResults),
  });
  const report = reportOf(folders);
  const checks = read(/^checks\.json$/).flatMap((text) => JSON.parse(text));
  const lines = read(/^skipped\.jsonl$/).flatMap((text) => text.trimEnd().split('\n'));
  const remedies = lines.map((line) => JSON.parse(line));

  // The static tests ignore the arguments that select tests, so they must not hide that none was selected.
  const selectable = folders.filter((folder) => !['check', 'lint', 'static', 'packaging'].includes(basename(folder)));
  const isEmpty = selectable.length > 0 && count(reportOf(selectable), [], 0).passed === 0;
  if (isEmpty) console.log('failed  no test of these tiers passed. `npx vitest run FILE` runs a file of any tier.');
  const { passed, failed, skipped } = count(report, checks, isEmpty ? 1 : Number(exitCode));
  for (const each of slowest(report, root, 5 * Math.min(tiers.length, 4))) console.log(`slowest ${each}`);
  for (const { name, outcome, reason } of checks)
    if (outcome === 'skipped') console.log(`skipped check ${name}: ${reason}`);
  for (const each of skips(report, remedies, root)) console.log(`skipped ${each}`);
  for (const each of failures(report, checks)) console.log(`failed  ${each}`);
  console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
  process.exitCode = failed > 0 ? 1 : 0;
}
