// Installs published packages that store through abstract-level or Keyv, and runs them on the original store and on ours.
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { startTestCluster } from '../../packages/norikv-server/dist/testing.js';
import { commandRunner } from '../support/command-runner.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

const PUBLISHED = {
  '@ethereumjs/mpt': '10.2.0',
  '@ethereumjs/util': '10.2.0',
  '@lodestar/db': '2.2.0',
  'aedes-persistence-level': '9.2.0',
  'blockstore-level': '4.0.1',
  'cache-manager': '8.0.1',
  cacheable: '4.0.0',
  'y-leveldb': '0.2.0',
  // What their suites and the programs of dependents/ need.
  chai: '6.3.0',
  'chai-as-promised': '8.0.2',
  'classic-level': '3.0.0',
  'interface-blockstore-tests': '9.0.1',
  keyv: '6.3.0',
  mqemitter: '7.2.0',
  multiformats: '14.0.8',
  yjs: '13.6.33',
};

/** Each store's module, and a file that only its directories have. */
const LEVELS = [
  ['classic-level', 'LOG'],
  [join(root, 'packages/nori-lsm/dist/abstract-level.js'), 'wal'],
];
const isSkipped = skipping(!IS_CI, 'set CI=true (needs the npm registry)');

describe.skipIf(isSkipped)('published packages', { timeout: 300_000 }, () => {
  const run = commandRunner();
  let project: string;

  beforeAll(async () => {
    project = mkdtempSync(join(tmpdir(), 'nori-dependents-'));
    cpSync(join(import.meta.dirname, 'dependents'), project, { recursive: true });
    writeFileSync(join(project, 'package.json'), JSON.stringify({ dependencies: PUBLISHED }));
    await run('npm', ['install', '--ignore-scripts', '--no-fund'], { cwd: project });
  }, 300_000);

  afterAll(() => rmSync(project, { recursive: true, force: true }));

  /** Runs a program of node:test, which must pass. Returns the lines of its tests. */
  const passedBy = async (program: string, variables: NodeJS.ProcessEnv): Promise<string[]> => {
    const args = ['--import', './hooks.mjs', '--test-reporter=tap', program];
    const { stdout } = await run(process.execPath, args, { cwd: project, env: { ...process.env, ...variables } }).catch(
      (error) => expect.fail(`With the store '${variables.STORE}': ${error.message}${error.stdout}`),
    );
    return stdout.match(/^ *ok .*/gm);
  };

  test.each([
    ['aedes-persistence-level', 'node_modules/aedes-persistence-level/test/test.js', 50],
    ['blockstore-level', 'blockstore.mjs', 10],
    ['@ethereumjs/mpt, @lodestar/db and y-leveldb', 'without-suites.mjs', 3],
  ])('%s: the same tests pass on classic-level and on NoriLevel', async (_, program, testsMin) => {
    const passed = [];
    for (const [STORE, ownFile] of LEVELS) {
      const TMPDIR = mkdtempSync(join(project, 'data-'));
      passed.push(await passedBy(program, { STORE, TMPDIR }));
      expect(readdirSync(TMPDIR, { recursive: true }).map((path) => basename(path))).toContain(ownFile);
    }
    expect(passed[1]).toEqual(passed[0]);
    expect(passed[0].length).toBeGreaterThanOrEqual(testsMin);
  });

  test('cache-manager and cacheable: the same tests pass on a Map and on KeyvNori', async () => {
    const cluster = await startTestCluster();
    onTestFinished(() => cluster.close());
    const onMap = await passedBy('caches.mjs', { STORE: '' });
    const STORE = join(root, 'packages/norikv-client/dist/keyv.js');
    expect(await passedBy('caches.mjs', { STORE, ENDPOINTS: String(cluster.endpoints) })).toEqual(onMap);
    expect(onMap).toHaveLength(2);
    expect(await cluster.client.count({})).toBeGreaterThan(0);
  });
});
