import { describe, expect, test } from 'vitest';
import { filesBelow, readText, workspacePackages } from '../support/workspace.js';

const THIS_FILE = 'test/tooling/repository.static.test.ts';
const TEXT = /\.(ts|mjs|js|json|yaml|yml|md|sh|grit|proto|toml)$|(^|\/)(run|Dockerfile)$/;
// Generated files and local data.
const SKIPPED = /^pnpm-lock\.yaml$|^data\/|\.tmp\//;

const files = filesBelow('.').filter((path) => TEXT.test(path) && !SKIPPED.test(path) && path !== THIS_FILE);

/** `file:line: text` of every line that matches. */
function linesMatching(pattern: RegExp, paths: readonly string[]): string[] {
  return paths.flatMap((path) =>
    readText(path)
      .split('\n')
      .flatMap((line, i) => (pattern.test(line) ? [`${path}:${i + 1}: ${line.trim()}`] : [])),
  );
}

describe('the files of the repository', () => {
  test('contain no paths of a developer machine', () => {
    expect(linesMatching(/(^|[\s'"`(=:])\/(work|root|home)\//, files)).toEqual([]);
  });

  test('hard-code no temporary directory in sources', () => {
    const sources = files.filter((path) => /^packages\/[^/]+\/src\//.test(path));
    expect(linesMatching(/['"`]\/tmp\b/, sources)).toEqual([]);
  });

  test('assert types only in test/cross-package/public-types.ts, because tests are not type-checked', () => {
    expect(linesMatching(/\b(expectTypeOf|assertType)\b/, files)).toEqual([]);
  });

  test('name no package registry', () => {
    expect(linesMatching(/registry\.(npmjs|yarnpkg)\.|npm\.pkg\.github\.com|artifactory|_authToken/i, files)).toEqual(
      [],
    );
    expect(filesBelow('.').filter((path) => path.endsWith('.npmrc'))).toEqual([]);
  });

  test('refer to data outside the repository only in .ci/run', () => {
    const outside = linesMatching(/\.\.\/shared(?![\w-])|\bshared\/(etcd|notes|design)/, files);
    expect(outside.filter((line) => !line.startsWith('.ci/run:'))).toEqual([]);
  });

  test('link to no repository that the project is not known to own', () => {
    // The Go module path is a released import name, not an address to install from.
    expect(linesMatching(/github(\.com[/:]|:)norikv\/norikv(?!\/clients\/go)/, files)).toEqual([]);
  });

  test('contain no focused tests', () => {
    const tests = files.filter((path) => path.endsWith('.test.ts'));
    expect(tests.length).toBeGreaterThan(0);
    expect(linesMatching(/\b(test|it|describe|suite)(\.\w+)*\.only\b/, tests)).toEqual([]);
  });
});

const packages = workspacePackages();

test.each(packages)('$folder is named after its folder and declares its license', (each) => {
  expect(each.manifest.name).toBe(each.folder);
  expect(each.manifest.license).toBe('MIT');
});

const published = packages.filter(({ manifest }) => manifest.private !== true);

test.each(published)('$folder has a README, and exports that point to dist', ({ folder, manifest }) => {
  expect(readText(`packages/${folder}/README.md`)).toMatch(new RegExp(`^# ${folder}\\b`));
  expect(Object.keys(manifest.exports ?? {})).toContain('.');
  for (const [subpath, target] of Object.entries(manifest.exports ?? {})) {
    // `startNode` has no CommonJS copy.
    if (typeof target === 'string' || (folder === 'norikv-server' && subpath === '.')) continue;
    const built = `./dist/${subpath === '.' ? 'index' : subpath.slice(2)}`;
    // Node uses the first condition it supports, so `import` and `require` load one file. Bundlers use `module`.
    expect(Object.entries(target as object), subpath).toEqual([
      ['import', { types: `${built}.d.ts`, default: `${built}.js` }],
      ['module-sync', `${built}.js`],
      ['module', `${built}.js`],
      ['default', { types: `${built}.d.cts`, default: `${built}.cjs` }],
    ]);
  }
});
