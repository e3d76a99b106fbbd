// Runs directed tests on patched source. Each run is bundled, and all share one vitest process: starting vitest and
// transforming the server for each mutant would take much longer than the tests.
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { JsonTestResults } from 'vitest/node';
import { buildTest, type Patch } from '../../../nori-raft/test/mutants/build.js';

const TESTS = fileURLToPath(new URL('..', import.meta.url));
/** Below this folder, the bundles find vitest, and vitest loads them without transforming them. */
const MODULES = fileURLToPath(new URL('../../../../node_modules', import.meta.url));

export interface DirectedRun {
  readonly file: string;
  /** Parts of the names of the tests to run. */
  readonly names: readonly string[];
  readonly patches: readonly Patch[];
}

export interface DirectedResult {
  /** The full names of the tests that have passed. */
  readonly passed: readonly string[];
  /** The first test that has failed. It ends the run. */
  readonly failed: { readonly name: string; readonly message: string } | undefined;
}

const loaderOf = (at: number): string => `
  import { aroundEach, describe } from 'vitest';
  let last;
  aroundEach((run, { task, skip }) => {
    if (last?.result.state === 'fail') skip();
    last = task;
    return run();
  });
  describe('${at}', () => import('./${at}.mjs'));`;

const escaped = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

const resultOf = ({ assertionResults: tests, message }: JsonTestResults['testResults'][number]): DirectedResult => {
  if (tests.length === 0) throw new Error(`A bundled test file did not load: ${message}`);
  const failed = tests.find(({ status }) => status === 'failed');
  return {
    passed: tests.filter(({ status }) => status === 'passed').map(({ fullName }) => fullName),
    failed: failed && { name: failed.title, message: failed.failureMessages![0]! },
  };
};

/** Resolves with one result for each run. */
export const runDirected = async (runs: readonly DirectedRun[], timeoutMs: number): Promise<DirectedResult[]> => {
  mkdirSync(join(MODULES, '.cache'), { recursive: true });
  const dir = mkdtempSync(join(MODULES, '.cache', 'mutants-'));
  try {
    for (const [at, { file, patches }] of runs.entries()) {
      await buildTest(join(dir, `${at}.mjs`), patches, join(TESTS, file));
      writeFileSync(join(dir, `${at}.test.mjs`), loaderOf(at));
    }
    const outputFile = join(dir, 'report.json');
    const test = {
      testNamePattern: runs.map(({ names }, at) => `^${at} .*(${names.map(escaped).join('|')})`).join('|'),
      pool: 'threads',
      maxWorkers: availableParallelism(),
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      reporters: ['json'],
      outputFile,
    };
    writeFileSync(join(dir, 'vitest.config.mjs'), `export default ${JSON.stringify({ test })};`);
    // Failing tests are expected, so only a missing report shows that vitest itself has failed.
    const error = await new Promise((exited) => {
      execFile(process.execPath, [join(MODULES, 'vitest/vitest.mjs'), 'run'], { cwd: dir }, exited);
    });
    if (!existsSync(outputFile)) throw error;
    const { testResults }: JsonTestResults = JSON.parse(readFileSync(outputFile, 'utf8'));
    return runs.map((_, at) => resultOf(testResults.find(({ name }) => name.endsWith(`/${at}.test.mjs`))!));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
};
