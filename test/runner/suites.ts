// Assigns each test file to a tier by its suffix, and decides whether it can share a worker process.
import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { filesBelow, readText, root } from '../workspace.js';

export type Tier = 'static' | 'unit' | 'integration' | 'e2e' | 'sdks' | 'release';

interface TierRules {
  /** One file runs at a time, because real clusters have real deadlines. Other tiers run one file per core. */
  readonly runsAlone?: boolean;
  /** Its tests may use package registries. */
  readonly downloads?: boolean;
}

/** In the order in which they run. A suffix such as `.e2e` puts a file in that tier; the default is `unit`. */
export const TIERS: Readonly<Record<Tier, TierRules>> = {
  static: {},
  unit: {},
  integration: {},
  e2e: { runsAlone: true },
  sdks: { runsAlone: true, downloads: true },
  release: { runsAlone: true, downloads: true },
};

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

export interface TestFile {
  /** Relative to the repository root. */
  readonly path: string;
  readonly tier: Tier;
  /** Whether it runs in a worker process that other files use too. */
  readonly sharesWorker: boolean;
}

const tierOf = (path: string): Tier =>
  (Object.keys(TIERS) as Tier[]).find((tier) => path.endsWith(`.${tier}.test.ts`)) ?? 'unit';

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
  return { path, tier, sharesWorker: !needsProcess && !TIERS[tier].runsAlone };
};

/** Every test file of the repository. */
export const testFiles = (): TestFile[] =>
  [...filesBelow('packages'), ...filesBelow('test')]
    .filter((path) => TEST_FILE.test(path))
    .map((path) => classify(path));
