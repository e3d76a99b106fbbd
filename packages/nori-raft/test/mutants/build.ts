// Bundles a simulator or a test with patches applied to its source text, so that the published code has no mutants.
import { readFileSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { type BuildOptions, build, type Plugin } from 'esbuild';

/** A text replacement in one source file. */
export interface Patch {
  /** Relative to packages/nori-raft: in src/, test/sim/ or another package's src/. */
  readonly file: string;
  /** Must occur in the file exactly once. */
  readonly find: string;
  readonly replace: string;
}

const PACKAGE = fileURLToPath(new URL('../..', import.meta.url));
const WORKSPACE = fileURLToPath(new URL('../../../..', import.meta.url));

export const pathOf = (file: Patch['file']): string => join(PACKAGE, file);

/** Applies patches to a file's text. @throws Error when a patch does not match exactly once */
export const patched = (text: string, patches: readonly Patch[]): string =>
  patches.reduce((before, { file, find, replace }) => {
    const parts = before.split(find);
    if (parts.length === 2) return parts.join(replace);
    throw new Error(`${file} holds ${parts.length - 1} times, not once, what the mutant replaces:\n${find}`);
  }, text);

const patching = (patches: readonly Patch[], applied: Set<string>, simulator?: Simulator): Plugin => ({
  name: 'mutant',
  setup: ({ onLoad, onResolve }) => {
    if (simulator === 'world') onResolve({ filter: /^nori-observe\/time$/ }, () => ({ path: VIRTUAL_TIME }));
    onResolve({ filter: /^nori(kv)?-[a-z]+(\/[a-z-]+)?$/ }, ({ path }) => {
      const [name, entry = 'index'] = path.split('/') as [string, string?];
      return { path: join(WORKSPACE, 'packages', name, 'src', `${entry}.ts`) };
    });
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const own = patches.filter(({ file }) => pathOf(file) === path);
      if (own.length === 0) return undefined;
      applied.add(relative(PACKAGE, path));
      return { contents: patched(readFileSync(path, 'utf8'), own), loader: 'ts' };
    });
  },
});

/** The simulation to run: the core, MultiRaft over its real log, whole nodes with clients, or any library's. */
export type Simulator = 'core' | 'multi' | 'world' | 'libraries';

const WORKERS: Readonly<Record<Simulator, string>> = {
  core: 'seeds-worker.ts',
  multi: 'multi-seeds-worker.ts',
  world: '../../../norikv-server/test/simulation/runner/seeds-worker.ts',
  libraries: '../../../norikv-server/test/simulation/hunt/libraries-worker.ts',
};

/** The timers of the cluster simulation's client. */
const VIRTUAL_TIME = join(WORKSPACE, 'packages/norikv-server/test/simulation/cluster/virtual-time.ts');
/** Some of the server's dependencies are CommonJS. */
const REQUIRE =
  "import { createRequire as makeRequire } from 'node:module'; const require = makeRequire(import.meta.url);";

const bundle = async (options: BuildOptions, patches: readonly Patch[], simulator?: Simulator): Promise<void> => {
  const applied = new Set<string>();
  await build({
    ...options,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    logLevel: 'silent',
    define: { ...options.define, 'globalThis.NORI_CHECKS': 'true' },
    plugins: [patching(patches, applied, simulator)],
    banner: { js: REQUIRE },
  });
  for (const { file } of patches) {
    if (!applied.has(file))
      throw new Error(`${file} is no part of the ${simulator ? 'simulator' : 'test'}: the mutant changes nothing.`);
  }
};

/**
 * Bundles the seed worker into `outfile`, an .mjs file.
 * @throws Error when a patch does not match exactly once, or its file is not part of the simulator
 */
export const buildSimulator = (
  outfile: string,
  patches: readonly Patch[] = [],
  simulator: Simulator = 'core',
): Promise<void> => {
  const entryPoints = [join(PACKAGE, 'test/mutants', WORKERS[simulator])];
  // Nodes load their LZ4 library at run time, from beside the bundle.
  if (simulator === 'world')
    symlinkSync(join(PACKAGE, '../nori-io/node_modules'), join(dirname(outfile), 'node_modules'));
  return bundle({ entryPoints, outfile }, patches, simulator);
};

/** Turns everything after the imports of a test file into a function. */
const deferTests = (testFile: string): Patch => {
  const find = readFileSync(testFile, 'utf8');
  const last = [...find.matchAll(/^import [^;]*;$/gm)].at(-1)!;
  const end = last.index + last[0].length;
  const replace = `${find.slice(0, end)} export const declareTests = async () => { ${find.slice(end)} };`;
  return { file: relative(PACKAGE, testFile), find, replace };
};

/**
 * Like {@link buildSimulator}, for a test file. The bundle imports vitest, finds the files beside the test, and exports
 * `declareTests`, which may be called repeatedly.
 */
export const buildTest = (outfile: string, patches: readonly Patch[], testFile: string): Promise<void> => {
  const define = { 'import.meta.url': JSON.stringify(pathToFileURL(testFile)) };
  const alias = {
    'fast-check': fileURLToPath(new URL('../../../../test/runner/seeded-fast-check.ts', import.meta.url)),
  };
  return bundle({ entryPoints: [testFile], outfile, external: ['vitest'], define, alias }, [
    ...patches,
    deferTests(testFile),
  ]);
};
