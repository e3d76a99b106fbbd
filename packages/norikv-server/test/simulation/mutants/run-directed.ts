// Runs directed tests on patched source. All runs share one vitest process, and most runs of a file share a bundle and
// a thread: bundling the server and warming it up take much longer than a test.
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { JsonTestResults } from 'vitest/node';
import { buildTest, type Patch } from '../../../../nori-raft/test/mutants/build.js';
import { switchMutants } from '../../../../nori-raft/test/mutants/switch-mutants.js';

const TESTS = fileURLToPath(new URL('../..', import.meta.url));
/** Below this folder, the bundles find vitest, and vitest loads them without transforming them. */
const MODULES = fileURLToPath(new URL('../../../../../node_modules', import.meta.url));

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

/** Consecutive runs of one file in one thread. The position of each is the number of its mutant. */
interface Batch {
  readonly file: string;
  readonly patches: readonly Patch[];
  /** Positions among all runs. Undefined: that mutant has a batch of its own. */
  readonly runs: readonly (number | undefined)[];
}

const batchesOf = (runs: readonly DirectedRun[]): Batch[] =>
  [...new Set(runs.map(({ file }) => file))].flatMap((file) => {
    const own = [...runs.keys()].filter((at) => runs[at].file === file);
    const { patches, isSwitched } = switchMutants(own.map((at) => runs[at].patches));
    const apart = own.filter((_, i) => !isSwitched[i]).map((at) => ({ file, patches: runs[at].patches, runs: [at] }));
    if (apart.length === own.length) return apart;
    return [{ file, patches, runs: own.map((at, i) => (isSwitched[i] ? at : undefined)) }, ...apart];
  });

const loaderOf = (bundle: string, { runs }: Batch, names: readonly string[]): string => `
  import { afterEach, aroundAll, aroundEach, describe, test } from 'vitest';
  import { declareTests } from './${bundle}';
  for (const [mutant, at] of ${JSON.stringify(runs)}.entries()) {
    if (at === null) continue;
    describe(String(at), async () => {
      let last;
      globalThis.NORI_MUTANT = mutant;
      aroundAll((run) => {
        globalThis.NORI_MUTANT = mutant;
        return run();
      });
      aroundEach((run, { task, skip }) => {
        if (last?.result.state === 'fail') skip();
        last = task;
        globalThis.NORI_VIOLATION = undefined;
        return run();
      });
      afterEach(() => {
        if (globalThis.NORI_VIOLATION) throw globalThis.NORI_VIOLATION;
      });
      try {
        await declareTests();
      } catch (error) {
        // A file that builds its samples while it loads can violate an invariant before any test runs.
        if (!error.message.startsWith('Invariant violated')) throw error;
        test(${JSON.stringify(names)}[mutant], () => {
          throw error;
        });
      }
    });
  }`;

const escaped = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

const resultOf = (at: number, files: JsonTestResults['testResults']): DirectedResult => {
  const tests = files.flatMap((file) => file.assertionResults).filter((test) => test.ancestorTitles[0] === `${at}`);
  if (tests.length === 0)
    throw new Error(`A bundled test file did not load: ${files.map(({ message }) => message).join(' ')}`);
  const failed = tests.find(({ status }) => status === 'failed');
  const messages = failed?.failureMessages ?? [];
  // An assertion names the cause, also if a node has caught its error and the test has failed in another way.
  const message = messages.find((each) => each.startsWith('Error: Invariant violated')) ?? messages[0]!;
  return {
    passed: tests.filter(({ status }) => status === 'passed').map(({ fullName }) => fullName),
    failed: failed && { name: failed.title, message },
  };
};

/** Resolves with one result for each run. Those of a file that share a thread keep their order. */
export const runDirected = async (runs: readonly DirectedRun[], timeoutMs: number): Promise<DirectedResult[]> => {
  mkdirSync(join(MODULES, '.cache'), { recursive: true });
  const dir = mkdtempSync(join(MODULES, '.cache', 'mutants-'));
  try {
    for (const [at, batch] of batchesOf(runs).entries()) {
      await buildTest(join(dir, `${at}.mjs`), batch.patches, join(TESTS, batch.file));
      const names = batch.runs.map((run) => runs[run]?.names[0]);
      writeFileSync(join(dir, `${at}.test.mjs`), loaderOf(`${at}.mjs`, batch, names));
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
    return runs.map((_, at) => resultOf(at, testResults));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
};
