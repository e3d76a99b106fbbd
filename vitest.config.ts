// One configuration covers the whole repository, with projects for each lane of test/runner/lanes.ts. Packages import
// each other's sources, so a test never runs against a stale build. Tests that start a process or a worker thread use
// dist/, which scripts/test/test.mjs builds first.
import { fileURLToPath } from 'node:url';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { bindImportsPlugin } from './test/runner/bind-imports.js';
import { LANES, type Lane, startRank } from './test/runner/lanes.js';
import { passedFiles, progressReporter } from './test/runner/progress.js';
import { type TestFile, TIERS, type Tier, testFiles } from './test/runner/suites.js';

const local = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const source = (path: string): string => local(`./packages/${path}`);

/** Set by the scripts. By default every file can be selected by its name. */
const { NORI_TIERS, NORI_LANE, NORI_TEST_FOLDER = '', NORI_REPORTS } = process.env;
const tiers = NORI_TIERS ? (NORI_TIERS.split(',') as Tier[]) : TIERS;
const unknown = tiers.find((tier) => !TIERS.includes(tier));
if (unknown !== undefined) throw new Error(`There is no tier ${unknown}. Use one of ${TIERS.join(', ')}.`);
const lanes = Object.keys(LANES) as Lane[];

/** With this variable set, each Node.js process parses all root certificates at start, which takes 0.13 s. */
const WITHOUT_CERTIFICATES = { NODE_EXTRA_CA_CERTS: '' };
/** This shortens the start of the programs that tests run by a fifth. */
const COMPILE_CACHE = { NODE_COMPILE_CACHE: local('./node_modules/.cache/node-compile') };

type Kind = Pick<TestFile, 'lane' | 'sharesWorker' | 'downloads'>;

/** Vitest starts projects in alphabetical order, so the short files of shared workers fill the end. */
const nameOf = ({ lane, sharesWorker, downloads }: Kind): string =>
  `${lane}${sharesWorker ? '-shared' : ''}${downloads ? '-downloads' : ''}`;

const project = (kind: Kind, files: readonly TestFile[]): TestProjectInlineConfiguration => ({
  // Invariants are checked: see nori-observe/src/invariants.ts.
  define: { 'globalThis.NORI_CHECKS': 'true' },
  plugins: [bindImportsPlugin],
  resolve: {
    alias: [
      { find: /^(nori(?:kv)?-[a-z]+)$/, replacement: source('$1/src/index.ts') },
      { find: /^(nori-(?:observe|io|lsm|raft|swim)|norikv-client)\/([a-z-]+)$/, replacement: source('$1/src/$2.ts') },
      { find: /^fast-check$/, replacement: local('./test/runner/seeded-fast-check.ts') },
    ],
  },
  test: {
    name: nameOf(kind),
    include: files.map(({ path }) => path),
    setupFiles: [local('./test/runner/setup.ts')],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    // Starting a process and importing the sources again would take longer than most of these files.
    isolate: !kind.sharesWorker,
    maxWorkers: LANES[kind.lane],
    sequence: { groupOrder: lanes.indexOf(kind.lane) + 1 },
    env: { ...COMPILE_CACHE, ...(kind.downloads ? { npm_config_audit: 'false' } : WITHOUT_CERTIFICATES) },
    // Each step would otherwise transform the server's sources again.
    fsModuleCache: true,
  },
});

/** A long file that starts late would leave the other cores idle. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort((a, b) => startRank(a.moduleId) - startRank(b.moduleId));
  }
}

const passed = new Set(NORI_REPORTS ? passedFiles(NORI_REPORTS) : []);

const isSelected = ({ path, tier, lane, hasLongForm, soaks }: TestFile): boolean =>
  path.startsWith(NORI_TEST_FOLDER) &&
  !passed.has(path) &&
  (!NORI_LANE || lane === NORI_LANE) &&
  (tiers.includes(tier) || (hasLongForm && tiers.includes('release')) || (soaks && tiers.includes('soak')));

const selected = testFiles().filter(isSelected);
const kinds = new Map(selected.map((file) => [nameOf(file), file]));
const projects = [...kinds].map(([name, kind]) =>
  project(
    kind,
    selected.filter((file) => nameOf(file) === name),
  ),
);

export default defineConfig({
  test: {
    reporters: NORI_REPORTS
      ? ['default', ['json', { outputFile: `${NORI_REPORTS}/vitest.json` }], progressReporter(NORI_REPORTS)]
      : ['default'],
    sequence: { sequencer: LongestFirst },
    // Vitest needs a project even if nothing is selected.
    projects: projects.length > 0 ? projects : [{ test: { include: [] } }],
  },
});
