import { describe, expect, test } from 'vitest';
import { filesBelow, readText, workspacePackages } from '../support/workspace.js';
import { CORE_FOLDERS, cycles, importsOf, violations } from './import-rules.js';

const isSource = (path: string) => /^packages\/[^/]+\/src\/.*\.ts$/.test(path);

test.each(workspacePackages())('the imports of $folder point the right way', ({ folder, manifest }) => {
  const wrong: string[] = [];
  for (const path of filesBelow(`packages/${folder}`).filter(isSource)) {
    const imports = importsOf(readText(path));
    wrong.push(...violations(path, imports));
    for (const specifier of imports) {
      const name = /^(nori(?:kv)?-[a-z-]+)(\/|$)/.exec(specifier)?.[1];
      // The build bundles these.
      const isInlined =
        name === 'nori-testkit' || name === 'norikv-protocol' || specifier === 'nori-observe/option-names';
      if (name !== undefined && !isInlined && manifest.dependencies?.[name] === undefined) {
        wrong.push(`${path} imports ${specifier}: not among the dependencies of ${folder}`);
      }
    }
  }
  expect(wrong).toEqual([]);
});

test.each(workspacePackages())('$folder has no import cycle', ({ folder }) => {
  const sources = filesBelow(`packages/${folder}`).filter(isSource);
  expect(cycles(new Map(sources.map((path) => [path, importsOf(readText(path))])))).toEqual([]);
});

test('the order of the folders of core names those that exist, as the architecture page does', () => {
  const existing = new Set(filesBelow('packages/norikv-server/src/core').map((path) => path.split('/')[4]));
  expect(CORE_FOLDERS.toSorted()).toEqual([...existing].sort());
  const [table] = /^\| Part of the core .*?\n\n/ms.exec(readText('docs/architecture.md'));
  expect(Array.from(table.matchAll(/`core\/([a-z-]+)\/`/g), ([, folder]) => folder)).toEqual(CORE_FOLDERS);
});

test('a cycle is named, however long it is', () => {
  const imports = new Map([
    ['src/a.ts', ['./b.js', 'node:fs']],
    ['src/b.ts', ['./multi/c.js']],
    ['src/multi/c.ts', ['./d.js', '../b.js']],
    ['src/multi/d.ts', []],
  ]);
  expect(cycles(imports)).toEqual(['src/b.ts → src/multi/c.ts → src/b.ts']);
});

describe('a forbidden import is reported', () => {
  const server = 'packages/norikv-server/src';
  test.each([
    ['packages/nori-wal/src/wal.ts', 'nori-lsm', 'nori-wal may not import nori-lsm here'],
    ['packages/nori-observe/src/meter.ts', 'nori-io', 'nori-observe may not import nori-io here'],
    ['packages/nori-raft/src/core.ts', 'nori-wal', 'nori-raft may not import nori-wal here'],
    ['packages/nori-lsm/src/lsm.ts', 'nori-testkit', 'nori-lsm may not import nori-testkit here'],
    ['packages/nori-io/src/a.ts', '../test/b.js', 'outside of the sources of nori-io'],
    ['packages/nori-io/src/a.ts', '../../nori-wal/src/index.js', 'outside of the sources of nori-io'],
    ['packages/nori-io/src/a.ts', 'nori-io/memory', 'a package imports its own files by path'],
    [`${server}/adapters/http.ts`, 'norikv-client', 'norikv-server may not import norikv-client here'],
    [`${server}/domain/version.ts`, '../ports/kv.js', 'domain may not import ports'],
    [`${server}/domain/version.ts`, 'node:fs', 'domain may not import what is not ours'],
    [`${server}/domain/version.ts`, 'nori-lsm', 'domain may not import nori-lsm'],
    [`${server}/ports/kv.ts`, 'zod', 'ports may not import what is not ours'],
    [`${server}/core/store/store.ts`, '../../adapters/local-log.js', 'core may not import adapters'],
    [`${server}/core/store/store.ts`, 'nori-wal', 'core may not import nori-wal'],
    [`${server}/core/expiry/sweeper.ts`, '../store/store.js', 'core/expiry may not import core/store'],
    [`${server}/core/meta/nested/a.ts`, '../../cluster/b.js', 'core/meta may not import core/cluster'],
    [`${server}/core/scan/scan.ts`, '../../core/service/a.js', 'core/scan may not import core/service'],
    [`${server}/adapters/local-log.ts`, '../node.js', 'adapters may not import node.ts'],
    [`${server}/node.ts`, './cli/start.js', 'node.ts may not import cli'],
  ])('%s → %s', (path, specifier, reason) => {
    expect(violations(path, [specifier])).toEqual([`${path} imports ${specifier}: ${reason}`]);
  });

  test('a package, layer or folder of core without a rule is reported', () => {
    expect(violations('packages/nori-new/src/index.ts', [])).toHaveLength(1);
    expect(violations(`${server}/helpers/index.ts`, [])).toHaveLength(1);
    expect(violations(`${server}/core/helpers/index.ts`, [])).toHaveLength(1);
    expect(violations(`${server}/core/loose.ts`, [])).toHaveLength(1);
  });
});

test.each([
  ['packages/nori-raft/src/wal-storage.ts', 'nori-wal'],
  ['packages/norikv-server/src/cli/get.ts', 'norikv-client'],
  ['packages/norikv-server/src/cli/main.ts', '../../package.json'],
  ['packages/norikv-server/src/domain/node-error.ts', 'norikv-protocol'],
  ['packages/norikv-server/src/adapters/storage/lsm-storage.ts', 'nori-lsm'],
])('%s may import %s', (path, specifier) => {
  expect(violations(path, [specifier])).toEqual([]);
});

test('every import syntax is detected', () => {
  const text = `
    import a from 'a';
    import type { B } from 'b';
    export * from 'c';
    export type { D } from 'd';
    const e = await import('e');
    let f: import('f').F;
    // import g from 'g';
  `;
  expect(importsOf(text).sort()).toEqual(['a', 'b', 'c', 'd', 'e', 'f']);
});
