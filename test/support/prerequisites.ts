// Tests that need more than Node.js declare it here, so that `npm test` can list what it skipped and how to enable it.
import { spawnSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { expect } from 'vitest';

/** Set by scripts/test/test.mjs. */
const REPORTS = process.env.NORI_REPORTS;

/** CI installs every prerequisite, so a missing one fails its tests there instead of skipping them. */
export const IS_CI: boolean = !['', '0', 'false'].includes(process.env.CI ?? '');

/** Whether a program is installed and works: it exits with 0. */
export function runs(command: string, ...args: readonly string[]): boolean {
  return spawnSync(command, args, { stdio: 'ignore', timeout: 60_000 }).status === 0;
}

/**
 * For `test.skipIf`: returns `isSkipped`, and records `remedy` for the summary of scripts/test/summary.mjs.
 * Use it for tests that CI may skip as well, such as long forms.
 * @param remedy what to do so that the tests run, such as `set NORI_SEEDS=1000`
 */
export function skipping(isSkipped: boolean, remedy: string): boolean {
  if (!isSkipped || !REPORTS) return isSkipped;
  appendFileSync(`${REPORTS}/skipped.jsonl`, `${JSON.stringify({ file: expect.getState().testPath, remedy })}\n`);
  return true;
}

/**
 * For `test.skipIf`: whether to skip tests for want of a prerequisite. Always false in CI.
 * @param remedy how to get the prerequisite, such as `install Go 1.27 or later`
 */
export function lacking(isPresent: boolean, remedy: string): boolean {
  return skipping(!isPresent && !IS_CI, remedy);
}
