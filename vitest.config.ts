// One run covers the whole repository. Packages import each other's sources, so a test never runs against a stale
// build. Tests that start a process or a worker thread use dist/, which `npm test` builds first.
import { fileURLToPath } from 'node:url';
import { defineConfig, type TestProjectInlineConfiguration, type ViteUserConfig } from 'vitest/config';
import { type TestFile, testFiles } from './test/runner/suites.js';

const local = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const source = (path: string) => local(`./packages/${path}`);

/** The tests that download from the npm registry. */
const INSTALLING = ['test/install.test.ts', 'test/release.test.ts'];

/** With this variable set, each Node.js 20 process parses all root certificates at start, which takes 0.13 s. */
const WITHOUT_CERTIFICATES = { NODE_EXTRA_CA_CERTS: '' };

type ProjectOptions = NonNullable<TestProjectInlineConfiguration['test']>;

const project = (files: readonly TestFile[], options: ProjectOptions): TestProjectInlineConfiguration => ({
  // Invariants are checked: see nori-observe/src/invariants.ts.
  define: { 'globalThis.NORI_CHECKS': 'true' },
  resolve: {
    alias: [
      { find: /^(nori(?:kv)?-[a-z]+)$/, replacement: source('$1/src/index.ts') },
      { find: /^(nori-(?:observe|io|lsm|raft|swim)|norikv-client)\/([a-z-]+)$/, replacement: source('$1/src/$2.ts') },
    ],
  },
  test: {
    include: files.map(({ path }) => path),
    setupFiles: [local('./test/runner/setup.ts')],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    ...options,
  },
});

/** Vitest starts the projects in alphabetical order, so the long files come first and the short ones fill the end. */
export const configFor = (files: readonly TestFile[]): ViteUserConfig => {
  const installing = files.filter(({ path }) => INSTALLING.includes(path));
  const shared = files.filter(({ sharesWorker }) => sharesWorker);
  const isolated = files.filter((file) => !installing.includes(file) && !shared.includes(file));
  return defineConfig({
    test: {
      maxWorkers: 3,
      projects: [
        project(installing, { name: 'install', env: { npm_config_audit: 'false' } }),
        project(isolated, { name: 'isolated', env: WITHOUT_CERTIFICATES }),
        // Starting a process and importing the sources again would take longer than most of these files.
        project(shared, { name: 'shared', env: WITHOUT_CERTIFICATES, isolate: false }),
      ],
    },
  });
};

/** Set by scripts/test-package.sh. */
const FOLDER = process.env.NORI_TEST_FOLDER ?? '';

export default configFor(testFiles().filter(({ path }) => path.startsWith(FOLDER)));
