// Classifies test files by what they and their helpers do, so that a new file rarely needs an entry in a list.
import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { filesBelow, readText, root } from '../workspace.js';

const TEST_FILE = /^(packages\/[^/]+\/)?test\/.*\.test\.ts$/;
const RELATIVE_IMPORT = /from '(\.[^']*)\.js'/g;

/** Other programs or threads: they cost a second or more each, and may outlive a failed test. */
const STARTS_PROGRAMS = /'node:(child_process|worker_threads)'|\/(chromium|prerequisites)\.js'/;

/** Code that changes or measures the state of its process. */
const USES_PROCESS_STATE: readonly RegExp[] = [
  /\bvi\.(mock|doMock|resetModules|stub\w+|useFakeTimers)\(/,
  /\bprocess\.(on|once|chdir|memoryUsage|getActiveResourcesInfo)\b|\bprocess\.env\.\w+ = /,
  /'node:(v8|vm|async_hooks|diagnostics_channel)'|\b(globalThis|WeakRef|FinalizationRegistry)\b/,
  // These can detach the buffer pool.
  /\btransfer: \[|\.transfer\(|\bMessageChannel\b|type: 'bytes'/,
];

/** A helper is evaluated once per process, so its top-level hooks would apply only to the first file. */
const TOP_LEVEL_HOOK = /^(before|after)(Each|All)\(/m;

/** The names of files that run many random rounds. */
const RANDOMIZED = /(simulation|crash|fuzz|faults|metamorphic|-model|property)[^/]*$/;

/** The remaining files that take over four seconds in `npm test`, except for the main test of a subsystem. */
const OTHER_SLOW = new Set(readText('test/runner/slow-tests.txt').split('\n'));

export interface TestFile {
  /** Relative to the repository root. */
  readonly path: string;
  readonly startsPrograms: boolean;
  /** Whether `npm run test:fast` runs it. */
  readonly isFast: boolean;
  /** Whether it runs in a worker process that other files use too. */
  readonly sharesWorker: boolean;
}

const texts = new Map<string, string>();

const textOf = (path: string): string => {
  if (!texts.has(path)) texts.set(path, existsSync(join(root, path)) ? readText(path) : '');
  return texts.get(path)!;
};

/** @param read returns the text of a file, given its path from the repository root */
export const classify = (path: string, read: (path: string) => string = textOf): TestFile => {
  // The file, then the test code that it imports directly or indirectly.
  const modules = new Set([path]);
  for (const importer of modules) {
    for (const [, specifier] of read(importer).matchAll(RELATIVE_IMPORT)) {
      const imported = posix.join(posix.dirname(importer), `${specifier}.ts`);
      if (!imported.includes('/src/')) modules.add(imported);
    }
  }
  const sources = [...modules].map((each) => read(each));
  const occurs = (pattern: RegExp): boolean => sources.some((text) => pattern.test(text));
  const startsPrograms = occurs(STARTS_PROGRAMS);
  const isFast = !startsPrograms && !RANDOMIZED.test(path) && !OTHER_SLOW.has(path);
  const needsProcess = USES_PROCESS_STATE.some(occurs) || sources.slice(1).some((text) => TOP_LEVEL_HOOK.test(text));
  return { path, startsPrograms, isFast, sharesWorker: isFast && !needsProcess };
};

/** Every test file of the repository. */
export const testFiles = (): TestFile[] =>
  [...filesBelow('packages'), ...filesBelow('test')]
    .filter((path) => TEST_FILE.test(path))
    .map((path) => classify(path));
