// The root package `norikv` bundles all published packages, so it must list their exports and dependencies.
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import { expect, onTestFinished, test } from 'vitest';
// @ts-expect-error a script without declarations
import { entriesOfNorikv } from '../../scripts/build/assemble.mjs';
// @ts-expect-error a script without declarations
import { writeCommonJs } from '../../scripts/build/commonjs.mjs';
// @ts-expect-error a script without declarations
import { outdatedFiles } from '../../scripts/release/version.mjs';
import { filesBelow, type Manifest, readText, root, workspacePackages } from '../support/workspace.js';

interface RootManifest extends Manifest {
  readonly version: string;
}

const manifest = JSON.parse(readText('package.json')) as RootManifest;
const published = workspacePackages().filter((each) => each.manifest.private !== true);
const entries = entriesOfNorikv() as { readonly subpath: string; readonly file: string }[];

test('it exports what each package exports, with types, for ES modules and CommonJS', () => {
  const exported = Object.fromEntries(
    entries.map(({ subpath, file }) => {
      const built = `./dist/${file}`;
      const types = { import: `${built}.d.ts`, default: `${built}.d.cts` };
      if (subpath === './server') return [subpath, { types: types.import, default: `${built}.js` }];
      return [
        subpath,
        {
          import: { types: types.import, default: `${built}.js` },
          'module-sync': `${built}.js`,
          module: `${built}.js`,
          default: { types: types.default, default: `${built}.cjs` },
        },
      ];
    }),
  );
  const data = { './protocol/vectors.json': './dist/vectors.json', './package.json': './package.json' };
  expect(manifest.exports).toEqual({ ...exported, ...data });
});

test('it depends on what the packages need of others, in the same versions', () => {
  const needed = published.flatMap((each) =>
    Object.entries(each.manifest.dependencies ?? {}).filter(([, version]) => !version.startsWith('workspace:')),
  );
  expect(manifest.dependencies).toEqual(Object.fromEntries(needed));
  for (const [name, version] of needed) expect(manifest.dependencies?.[name], name).toBe(version);
});

test.each(['.', ...published.map(({ folder }) => `packages/${folder}`)])(
  '%s needs no package that only a peer dependency installs',
  (folder) => {
    // Yarn and `npm install --legacy-peer-deps` install no peers, so a package above must provide each.
    const missing = new Set<string>();
    const seen = new Set<string>();
    const visit = (dir: string, provided: readonly string[]): void => {
      const own = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'));
      const { dependencies = {}, peerDependencies = {}, peerDependenciesMeta = {} } = own;
      for (const name of Object.keys(peerDependencies)) {
        if (!provided.includes(name) && !peerDependenciesMeta[name]?.optional) missing.add(`${name}, for ${own.name}`);
      }
      if (seen.has(dir)) return;
      seen.add(dir);
      const places = createRequire(join(dir, 'package.json')).resolve.paths('any');
      for (const name of Object.keys(dependencies)) {
        const place = places.find((each) => existsSync(join(each, name)));
        visit(realpathSync(join(place, name)), [...provided, ...Object.keys(dependencies)]);
      }
    };
    visit(join(root, folder), []);
    expect([...missing]).toEqual([]);
  },
);

test('it has the libraries that the packages bundle in the same versions, for builds that install only its own', () => {
  const own = manifest.devDependencies ?? {};
  for (const { folder, manifest: each } of published) {
    for (const [name, version] of Object.entries(each.devDependencies ?? {})) {
      if (name in own) expect(version, `${name} of ${folder}`).toBe(own[name]);
    }
  }
});

test('all packages have one version, and say in their changelogs what it brings', () => {
  for (const { folder, manifest: each } of published) {
    expect((each as RootManifest).version, folder).toBe(manifest.version);
    expect(readText(`packages/${folder}/CHANGELOG.md`), folder).toContain(`\n## ${manifest.version}\n`);
  }
  for (const folder of ['.', 'clients/python', 'clients/go', 'clients/java']) {
    expect(readText(`${folder}/CHANGELOG.md`), folder).toContain(`\n## ${manifest.version}\n`);
  }
});

test('the SDKs, the deployment files, the examples and the manual name that version', () => {
  expect(outdatedFiles(filesBelow('.')).map(({ file }: { file: string }) => file)).toEqual([]);
});

test('CommonJS copies load lazy chunks without import(), as jest needs, and keep it for other modules', async () => {
  const dist = mkdtempSync(join(tmpdir(), 'nori-commonjs-'));
  onTestFinished(() => rmSync(dist, { recursive: true }));
  const sources = {
    lazy: "export const load = () => import('http').then(() => import('./chunk.js'));",
    chunk: 'export const answer = 42;',
    named: "export const load = () => import('esm-only');",
    computed: 'export const load = (url) => import(url);',
  };
  for (const [name, source] of Object.entries(sources)) writeFileSync(join(dist, `${name}.js`), source);
  await writeCommonJs(dist, ['lazy', 'named', 'computed']);
  const built = (name: string): string => readFileSync(join(dist, `${name}.cjs`), 'utf8');

  // As under jest, a function that node:vm has compiled cannot call import().
  const module = { exports: {} as { load(): Promise<unknown> } };
  compileFunction(built('lazy'), ['module', 'require'])(module, createRequire(join(dist, 'lazy.cjs')));
  expect(await module.exports.load()).toMatchObject({ answer: 42 });
  expect(built('lazy')).toContain('require("http")');
  expect(built('named')).toContain('import("esm-only")');
  expect(built('computed')).toContain('import(url)');
});
