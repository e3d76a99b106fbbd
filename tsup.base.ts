// The build of every package: ES modules, CommonJS copies and declarations in a flat dist/. Node always loads the ES
// modules, also for `require`, so that no class exists twice in a process. CommonJS is for tools that cannot load them,
// such as jest.
//
// A package imports its `dependencies`, and contains whatever else its sources import. The code is not minified, so a
// stack trace needs no source map.
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Metafile } from 'esbuild';
import { defineConfig, type Options } from 'tsup';
// @ts-expect-error a script without declarations
import { writeCommonJs } from './scripts/build/commonjs.mjs';
// @ts-expect-error a script without declarations
import { embedLz4 } from './scripts/build/embed-lz4.mjs';
// @ts-expect-error a script without declarations
import { noticesOf } from './scripts/build/notices.mjs';
// @ts-expect-error a script without declarations
import { asAscii } from './scripts/build/plugins.mjs';

type Entries = Readonly<Record<string, string>>;
/** Modules that nori-observe does not export. Each package has its own copy. */
const PRIVATE_MODULES = ['nori-observe/invariants', 'nori-observe/json', 'nori-observe/option-names'];

/** Its paths lead to the sources of the other packages, which a build without the workspace's links needs too. */
const TSCONFIG = fileURLToPath(new URL('tsconfig.json', import.meta.url));

const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));

/** Where scripts/build/declare.mjs has put the declarations of a source file. */
const declarationOf = (source: string): string =>
  source.replace(join(TSCONFIG, '../packages'), join(TSCONFIG, '../.turbo/types')).replace(/ts$/, 'd.ts');

const declarationPaths = (): Record<string, string[]> => {
  const paths = Object.entries<[string]>(readJson(TSCONFIG).compilerOptions.paths);
  return Object.fromEntries(paths.map(([name, [path]]) => [name, [declarationOf(join(TSCONFIG, '..', path))]]));
};

interface LibraryOptions {
  /** Executables: ES modules only, without declarations. */
  readonly programs?: Entries;
  /**
   * Emits separate declarations for ES modules and CommonJS. Only for packages that export types of a dependency that
   * does so. Elsewhere a class is one type, and can be passed between the two module systems.
   */
  readonly ownTypes?: boolean;
  /** Entry points that jest cannot load. */
  readonly withoutCommonJs?: readonly string[];
  readonly plugins?: NonNullable<Options['esbuildPlugins']>;
  /** Writes further files to dist/, and returns what it has bundled. */
  readonly buildMore?: (dist: string) => Promise<readonly Metafile[]>;
}

/** @param entries the package's entry points, by the name of the built file */
export const library = (entries: Entries, options: LibraryOptions = {}) => {
  const { programs, ownTypes, withoutCommonJs = [], plugins = [], buildMore } = options;
  // scripts/build/build.mjs describes the values.
  const { NORI_BUILD = 'code' } = process.env;
  const folder = process.cwd();
  const hasTypes = NORI_BUILD === 'complete' && !readJson(join(folder, 'package.json')).private;
  const dist = resolve('dist');
  const names = Object.keys(entries);
  const copied = names.filter((name) => !withoutCommonJs.includes(name));
  const common: Options = {
    platform: 'node',
    target: 'node26',
    tsconfig: TSCONFIG,
  };
  const metafiles: Metafile[] = [];
  const code: Options = {
    ...common,
    entry: { ...entries, ...programs },
    format: 'esm',
    clean: true,
    // Published code keeps only the unguarded assertions.
    define: { 'globalThis.NORI_CHECKS': 'false' },
    splitting: true,
    noExternal: PRIVATE_MODULES,
    removeNodeProtocol: false,
    esbuildPlugins: [
      embedLz4,
      ...plugins,
      { name: 'metafile', setup: ({ onEnd }) => onEnd(({ metafile }) => void (metafile && metafiles.push(metafile))) },
    ],
    plugins: [{ name: 'ASCII', renderChunk: (text) => ({ code: asAscii(text) }) }],
    esbuildOptions: (esbuild) => {
      esbuild.absWorkingDir = folder;
      // Only the ES modules of the libraries allow tree shaking.
      esbuild.conditions = ['module'];
    },
    onSuccess: async () => {
      const notices = noticesOf([...metafiles, ...((await buildMore?.(dist)) ?? [])], folder);
      if (notices !== '') writeFileSync(join(dist, 'THIRD-PARTY-NOTICES.txt'), notices);
      if (NORI_BUILD !== 'runtime') await writeCommonJs(dist, copied);
      if (!hasTypes || ownTypes) return;
      for (const name of names) writeFileSync(join(dist, `${name}.d.ts`), `export * from './${name}.cjs';\n`);
    },
  };
  const declarations: Options = {
    ...common,
    entry: Object.fromEntries(names.map((name) => [name, declarationOf(resolve(entries[name]!))])),
    format: ownTypes ? ['esm', 'cjs'] : 'cjs',
    dts: { only: true, compilerOptions: { paths: declarationPaths() } },
  };
  return defineConfig(hasTypes ? [code, declarations] : [code]);
};
