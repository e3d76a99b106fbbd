// Assigns each test file to a tier by its suffix, and decides how it runs.
import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { filesBelow, readText, root } from '../support/workspace.js';
import { type Lane, listedLane } from './lanes.js';

/** A suffix such as `.e2e` puts a file in that tier; the default is `unit`. */
export const TIERS = ['static', 'unit', 'integration', 'e2e', 'sdks', 'release', 'soak'] as const;
export type Tier = (typeof TIERS)[number];

const QUICK_TIERS: readonly Tier[] = ['static', 'unit', 'integration'];

const TEST_FILE = /^(?:packages\/[^/]+\/)?test\/(.*)\.test\.ts$/;
const RELATIVE_IMPORT = /from '(\.[^']*)\.js'/g;

/** Code that starts programs or threads, or changes or measures the state of its process. */
const NEEDS_PROCESS: readonly RegExp[] = [
  /'node:(child_process|worker_threads)'|\/(chromium|prerequisites)\.js'/,
  /\bvi\.(mock|doMock|resetModules|stub\w+|useFakeTimers)\(/,
  /\bprocess\.(on|once|chdir|memoryUsage|getActiveResourcesInfo)\b|\bprocess\.env\.\w+ = /,
  /'node:(v8|vm|async_hooks|diagnostics_channel)'|\b(globalThis|WeakRef|FinalizationRegistry)\b/,
  // These can detach the buffer pool.
  /\btransfer: \[|\.transfer\(|\bMessageChannel\b|type: 'bytes'/,
];

/** A helper is evaluated once per process, so its top-level hooks would apply only to the first file. */
const TOP_LEVEL_HOOK = /^(before|after)(Each|All)\(/m;

const HAS_LONG_FORM = /\bIS_LONG\b/;
const HAS_ROUNDS = /\broundsFromEnv\(|\bIS_SOAK\b/;
const HAS_SEED = /\bseedFromEnv\(|from 'fast-check'/;

export interface TestFile {
  /** Relative to the repository root. */
  readonly path: string;
  readonly tier: Tier;
  readonly lane: Lane;
  /** Whether it runs in a worker process that other files use too. */
  readonly sharesWorker: boolean;
  /** Whether it may use package registries. */
  readonly downloads: boolean;
  /** Whether the release run adds it to its tiers: it is a quick test with further cases there. */
  readonly hasLongForm: boolean;
  /** Whether the soak runs it: it is in that tier, has more rounds there, or is a quick test with a seed. */
  readonly soaks: boolean;
}

const tierOf = (path: string): Tier => TIERS.find((tier) => path.endsWith(`.${tier}.test.ts`)) ?? 'unit';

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
  const needsProcess =
    NEEDS_PROCESS.some((pattern) => sources.some((text) => pattern.test(text))) ||
    sources.slice(1).some((text) => TOP_LEVEL_HOOK.test(text));
  const tier = tierOf(path);
  const isQuick = QUICK_TIERS.includes(tier);
  const lane = listedLane(path) ?? (isQuick ? 'per-core' : 'side-by-side');
  return {
    path,
    tier,
    lane,
    sharesWorker: !needsProcess && lane === 'per-core',
    // The tests of a package install only from archives.
    downloads: path.startsWith('test/') && !isQuick,
    hasLongForm: isQuick && sources.some((text) => HAS_LONG_FORM.test(text)),
    soaks: tier === 'soak' || sources.some((text) => HAS_ROUNDS.test(text) || (isQuick && HAS_SEED.test(text))),
  };
};

/** Every test file of the repository. */
export const testFiles = (): TestFile[] =>
  [...filesBelow('packages'), ...filesBelow('test')]
    .filter((path) => TEST_FILE.test(path))
    .map((path) => classify(path));
