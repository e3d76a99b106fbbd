import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from '../support/workspace.js';

/** Runs vitest with this folder's configuration, and returns its JSON report. */
export const runVitest = async (args: readonly string[], env: Record<string, string> = {}) => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-encrypted-'));
  const report = join(dir, 'report.json');
  const options = ['--config=test/encrypted-storage/vitest.config.ts', '--reporter=json', `--outputFile=${report}`];
  try {
    const failure = await new Promise((resolve) => {
      const vitest = join(root, 'node_modules/vitest/vitest.mjs');
      execFile(
        process.execPath,
        [vitest, 'run', ...options, ...args],
        { cwd: root, env: { ...process.env, NORI_REPORTS: '', ...env } },
        resolve,
      );
    });
    const { testResults } = JSON.parse(await readFile(report, 'utf8').catch(() => Promise.reject(failure)));
    const tests = testResults.flatMap((file) => file.assertionResults);
    const [passed, failed] = ['passed', 'failed'].map((wanted) => tests.filter(({ status }) => status === wanted));
    return { failure, passed, failed };
  } finally {
    await rm(dir, { recursive: true });
  }
};
