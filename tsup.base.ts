// The build of every package: ES modules, CommonJS copies and declarations in a flat dist/. Node always
// loads the ES modules, also for `require`, so that no class exists twice in a process. CommonJS is for tools that
// cannot load them, such as jest.
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { defineConfig, type Options } from 'tsup';
// @ts-expect-error a script without declarations
import { writeCommonJs } from './scripts/build/commonjs.mjs';
// @ts-expect-error a script without declarations
import { BUILT_IN, lazyBuiltins, writeNotices } from './scripts/build/dependencies.mjs';
// @ts-expect-error a script without declarations
import { embedLz4 } from './scripts/build/embed-lz4.mjs';

type Entries = Readonly<Record<string, string>>;
const DIST = 'dist';
/** Declarations take most of a build's time, and only packing needs them. `0` leaves them out. */
const { NORI_DECLARATIONS } = process.env;
/** The paths of tsconfig.base.json, relative to a package. */
const PATHS = {
  'nori-observe/invariants': ['../nori-observe/src/invariants.ts'],
  'nori-observe/json': ['../nori-observe/src/json.ts'],
  'nori-observe/option-names': ['../nori-observe/src/option-names.ts'],
};

/**
 * @param entries the package's entry points, by the name of the built file
 * @param programs executables: ES modules only, without declarations
 * @param ownTypes emits separate declarations for ES modules and CommonJS. Only for packages that export types of a
 * dependency that does so. Elsewhere a class is one type, and can be passed between the two module systems.
 * @param inlined modules of other packages that are built into this one, with the paths of their sources
 * @param buildsIn whether the dependencies of {@link BUILT_IN} are built into this package
 * @param plugins for esbuild
 */
export const library = (
  entries: Entries,
  {
    programs = {} as Entries,
    ownTypes = false,
    inlined = {} as Entries,
    buildsIn = false,
    plugins = [] as NonNullable<Options['esbuildPlugins']>,
  } = {},
) => {
  const common: Options = {
    platform: 'node',
    target: 'node26',
    // Published code keeps only the unguarded assertions.
    define: { 'globalThis.NORI_CHECKS': 'false' },
    noExternal: Object.keys(PATHS),
  };
  const names = Object.keys(entries);
  const shareDeclarations = async (): Promise<void> => {
    if (ownTypes) return;
    for (const name of names) await writeFile(join(DIST, `${name}.d.ts`), `export * from './${name}.cjs';\n`);
  };
  const [code, declarations]: [Options, Options] = [
    {
      ...common,
      entry: { ...entries, ...programs },
      format: 'esm',
      sourcemap: true,
      clean: true,
      // Rollup only removes dead code here, and takes two thirds of a build without declarations.
      treeshake: NORI_DECLARATIONS !== '0',
      splitting: true,
      noExternal: [...Object.keys({ ...PATHS, ...inlined }), ...(buildsIn ? BUILT_IN : [])],
      // Otherwise tsup would resolve node:http before the plugin.
      removeNodeProtocol: !buildsIn,
      esbuildPlugins: [embedLz4, ...(buildsIn ? [lazyBuiltins] : []), ...plugins],
      esbuildOptions: (options) => {
        options.alias = inlined;
        // Development dependencies that the sources import are bundled. Only their ES modules allow tree shaking.
        options.mainFields = ['module', 'main'];
        options.conditions = ['module'];
      },
      onSuccess: async () => {
        if (buildsIn) writeNotices(DIST);
        await writeCommonJs(DIST, names, { sourcemap: true });
        if (NORI_DECLARATIONS !== '0') await shareDeclarations();
      },
    },
    {
      ...common,
      entry: { ...entries },
      format: ownTypes ? ['esm', 'cjs'] : 'cjs',
      // `npm run check` checks the types. Doing it here too would make this step take half as long again.
      dts: { only: true, compilerOptions: { paths: PATHS, noCheck: true } },
    },
  ];
  return defineConfig(NORI_DECLARATIONS === '0' ? [code] : [code, declarations]);
};
