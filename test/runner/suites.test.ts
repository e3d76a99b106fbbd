import { expect, test } from 'vitest';
import { workspacePackages } from '../workspace.js';
import { classify, testFiles } from './suites.js';

const FILE = 'packages/p/test/unit/a.test.ts';
const HELPER = 'packages/p/test/helper.ts';
const IMPORTS = "import { a } from '../../src/a.js';\nimport { b } from '../helper.js';\n";
const classified = (texts: Readonly<Record<string, string>>) => classify(FILE, (path) => texts[path] ?? '');

test('the fast tests cover every package', () => {
  const fast = testFiles().filter(({ isFast }) => isFast);
  const isCovered = (folder: string) => fast.some(({ path }) => path.startsWith(`packages/${folder}/`));
  expect(workspacePackages().filter(({ folder }) => !isCovered(folder))).toEqual([]);
});

test('a plain file is fast and shares a worker, whatever the product code does', () => {
  const texts = { [FILE]: `${IMPORTS}afterEach(close);`, 'packages/p/src/a.ts': "import 'node:worker_threads';" };
  expect(classified(texts)).toMatchObject({ isFast: true, sharesWorker: true });
});

test('a file whose helper starts programs is slow and isolated', () => {
  const texts = { [FILE]: IMPORTS, [HELPER]: "import { spawn } from 'node:child_process';" };
  expect(classified(texts)).toMatchObject({ isFast: false, sharesWorker: false });
});

test.each(["vi.mock('x');", 'process.memoryUsage();', 'afterEach(close);'])('a helper with %s isolates', (code) => {
  expect(classified({ [FILE]: IMPORTS, [HELPER]: code })).toMatchObject({ isFast: true, sharesWorker: false });
});

test('byte arrays are equal only with the same class and bytes', () => {
  expect(Uint8Array.of(0, 1, 2).subarray(1)).toEqual(Uint8Array.of(1, 2));
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 3));
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 2, 0));
  expect(Buffer.of(1, 2)).not.toStrictEqual(Uint8Array.of(1, 2));
});
