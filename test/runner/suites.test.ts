import fc from 'fast-check';
import { seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { SUITES } from '../../scripts/test/suites.mjs';
import { workspacePackages } from '../support/workspace.js';
import { LISTS } from './lanes.js';
import { classify, testFiles } from './suites.js';

const files = testFiles();
const FILE = 'packages/p/test/unit/a.test.ts';
const HELPER = 'packages/p/test/helper.ts';
const IMPORTS = "import { a } from '../../src/a.js';\nimport { b } from '../helper.js';\n";
const classified = (texts: Readonly<Record<string, string>>) => classify(FILE, (path) => texts[path] ?? '');

test('the unit tests cover every package', () => {
  const unit = files.filter(({ tier }) => tier === 'unit');
  const isCovered = (folder: string) => unit.some(({ path }) => path.startsWith(`packages/${folder}/`));
  expect(workspacePackages().filter(({ folder }) => !isCovered(folder))).toEqual([]);
});

test.each([
  ['packages/p/test/core/a.test.ts', 'unit'],
  ['packages/p/test/cluster/a.test.ts', 'unit'],
  ['packages/p/test/release.test.ts', 'unit'],
  ['packages/p/test/core/a.integration.test.ts', 'integration'],
  ['packages/p/test/cluster/a.e2e.test.ts', 'e2e'],
  ['packages/p/test/cluster/a.release.test.ts', 'release'],
  ['test/clients/a.test.ts', 'unit'],
  ['test/a.soak.test.ts', 'soak'],
])('%s is in the tier %s', (path, tier) => {
  expect(classify(path, () => '').tier).toBe(tier);
});

test('no file has the suffix of a tier that does not exist', () => {
  const strays = files.filter(({ path, tier }) => tier === 'unit' && /\.[^/]*\.test\.ts$/.test(path));
  expect(strays.map(({ path }) => path)).toEqual([]);
});

test.each([
  ['quick', ['unit']],
  ['unit', ['unit']],
  ['integration', ['integration']],
  ['e2e', ['e2e']],
  ['sdks', ['sdks']],
  ['ci', ['unit', 'integration', 'e2e', 'sdks']],
  ['release', ['e2e', 'sdks', 'release']],
  ['soak', ['soak']],
])('the suite %s runs each file of %j once', (suite, tiers) => {
  const steps = SUITES[suite].steps.flatMap(({ env }) => (env?.NORI_LANE === undefined ? [] : env));
  const runsOf = ({ tier, lane }) =>
    steps.filter(({ NORI_TIERS, NORI_LANE }) => NORI_LANE === lane && NORI_TIERS.split(',').includes(tier)).length;
  expect(files.filter((file) => runsOf(file) !== (tiers.includes(file.tier) ? 1 : 0))).toEqual([]);
});

test('every entry in the lists of lanes names a file', () => {
  const paths = files.map(({ path }) => path);
  const parts = Object.values(LISTS).flat();
  expect(parts.filter((part) => !paths.some((path) => path.includes(part)))).toEqual([]);
});

test('the release run repeats the quick tests that have a long form', () => {
  expect(classified({ [FILE]: IMPORTS }).hasLongForm).toBe(false);
  expect(classified({ [FILE]: IMPORTS, [HELPER]: `IS_${'LONG'}` }).hasLongForm).toBe(true);
});

test('the soak runs the files that have more rounds there', () => {
  expect(classified({ [FILE]: IMPORTS }).soaks).toBe(false);
  expect(classified({ [FILE]: IMPORTS, [HELPER]: `rounds${'FromEnv'}(1, 9)` }).soaks).toBe(true);
});

test('the soak gives a fresh seed to the quick tests that have one', () => {
  for (const helper of [`seed${'FromEnv'}()`, `import fc from '${'fast-check'}';`]) {
    expect(classified({ [FILE]: IMPORTS, [HELPER]: helper }).soaks).toBe(true);
  }
});

test('a plain file shares a worker, whatever the product code does', () => {
  const texts = { [FILE]: `${IMPORTS}afterEach(close);`, 'packages/p/src/a.ts': "import 'node:worker_threads';" };
  expect(classified(texts).sharesWorker).toBe(true);
});

test.each([
  "import { spawn } from 'node:child_process';",
  "vi.mock('x');",
  'process.memoryUsage();',
  'afterEach(close);',
])('a helper with %s isolates', (code) =>
  expect(classified({ [FILE]: IMPORTS, [HELPER]: code }).sharesWorker).toBe(false),
);

test('fast-check uses the seed of the other randomized tests', async () => {
  expect(await fc.sample(fc.integer(), { numRuns: 5 })).toEqual(
    await fc.sample(fc.integer(), { numRuns: 5, seed: seedFromEnv() }),
  );
});

test('byte arrays are equal only with the same class and bytes', () => {
  expect(Uint8Array.of(0, 1, 2).subarray(1)).toEqual(Uint8Array.of(1, 2));
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 3));
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 2, 0));
  expect(Buffer.of(1, 2)).not.toStrictEqual(Uint8Array.of(1, 2));
});
