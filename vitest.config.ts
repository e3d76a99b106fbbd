// One configuration covers the whole repository, with projects for each tier of test/runner/suites.ts. Packages import
// each other's sources, so a test never runs against a stale build. Tests that start a process or a worker thread use
// dist/, which scripts/test.sh builds first.
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { type TestFile, TIERS, type Tier, testFiles } from './test/runner/suites.js';

const local = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const source = (path: string): string => local(`./packages/${path}`);

/** Set by the scripts. By default every file can be selected by its name. */
const { NORI_TIERS, NORI_TEST_FOLDER = '', NORI_REPORTS } = process.env;
const allTiers = Object.keys(TIERS) as Tier[];
const tiers = NORI_TIERS ? (NORI_TIERS.split(',') as Tier[]) : allTiers;
const unknown = tiers.find((tier) => !allTiers.includes(tier));
if (unknown !== undefined) throw new Error(`There is no tier ${unknown}. Use one of ${allTiers.join(', ')}.`);

/** With this variable set, each Node.js process parses all root certificates at start, which takes 0.13 s. */
const WITHOUT_CERTIFICATES = { NODE_EXTRA_CA_CERTS: '' };
/** From Node.js 22 on, this shortens the start of the programs that tests run by a fifth. */
const COMPILE_CACHE = { NODE_COMPILE_CACHE: local('./node_modules/.cache/node-compile') };

const project = (tier: Tier, sharesWorker: boolean, files: readonly TestFile[]): TestProjectInlineConfiguration => ({
  // Invariants are checked: see nori-observe/src/invariants.ts.
  define: { 'globalThis.NORI_CHECKS': 'true' },
  resolve: {
    alias: [
      { find: /^(nori(?:kv)?-[a-z]+)$/, replacement: source('$1/src/index.ts') },
      { find: /^(nori-(?:observe|io|lsm|raft|swim)|norikv-client)\/([a-z-]+)$/, replacement: source('$1/src/$2.ts') },
      { find: /^fast-check$/, replacement: local('./test/runner/seeded-fast-check.ts') },
    ],
  },
  test: {
    // Vitest starts projects in alphabetical order, so the short files of shared workers fill the end.
    name: sharesWorker ? `${tier}-shared` : tier,
    include: files.map(({ path }) => path),
    setupFiles: [local('./test/runner/setup.ts')],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    // Starting a process and importing the sources again would take longer than most of these files.
    isolate: !sharesWorker,
    maxWorkers: TIERS[tier].runsAlone ? 1 : availableParallelism(),
    sequence: { groupOrder: allTiers.indexOf(tier) + 1 },
    env: { ...COMPILE_CACHE, ...(TIERS[tier].downloads ? { npm_config_audit: 'false' } : WITHOUT_CERTIFICATES) },
    // Each tier would otherwise transform the server's sources again.
    experimental: { fsModuleCache: true },
  },
});

const selected = testFiles().filter(({ path }) => path.startsWith(NORI_TEST_FOLDER));

export default defineConfig({
  test: {
    reporters: NORI_REPORTS
      ? ['default', ['json', { outputFile: `${NORI_REPORTS}/vitest-${tiers.join('-')}.json` }]]
      : ['default'],
    projects: tiers.flatMap((tier) =>
      [false, true].flatMap((shares) => {
        const files = selected.filter((file) => file.tier === tier && file.sharesWorker === shares);
        return files.length === 0 ? [] : [project(tier, shares, files)];
      }),
    ),
  },
});
