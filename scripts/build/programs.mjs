// Builds the server's programs whose start matters most, each as one CommonJS file with all its imports: the launcher of
// `norikv`, its short commands, and the threads of the test cluster. Node.js then resolves no package, and does not
// start its ES module loader.
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { BUILT_IN, connectWithoutFetch } from './dependencies.mjs';
import { embedLz4 } from './embed-lz4.mjs';

const root = resolve(import.meta.dirname, '../..');
const server = join(root, 'packages/norikv-server');

/** The sources, by the name of the built file. The package `norikv` has its entry points in the same folder. */
export const PROGRAMS = {
  launcher: { launch: 'cli/launch.ts' },
  commands: { 'cli-keys': 'cli/keys-main.ts', 'cli-tools': 'cli/tools-main.ts' },
  threads: { 'test-node': 'testing/node-thread.ts', 'test-certificates': 'testing/certificates-thread.ts' },
};

/** @param {string} outdir the folder with cli.js */
export async function buildPrograms(outdir, { hasChecks = false } = {}) {
  const { dependencies } = JSON.parse(readFileSync(join(server, 'package.json'), 'utf8'));
  /** @type {(sources: Record<string, string>, options?: import('esbuild').BuildOptions) => Promise<unknown>} */
  const buildEach = (sources, options) =>
    build({
      entryPoints: Object.entries(sources).map(([out, source]) => ({ out, in: join(server, 'src', source) })),
      outdir,
      outExtension: { '.js': '.cjs' },
      format: 'cjs',
      platform: 'node',
      target: 'node26',
      bundle: true,
      external: Object.keys(dependencies).filter(
        (name) => !/^(nori|commander$)/.test(name) && !BUILT_IN.includes(name),
      ),
      // Without a compile cache, as in a test, each start parses every byte.
      minify: true,
      lineLimit: 200,
      // Only the ES modules of the dependencies allow tree shaking.
      mainFields: ['module', 'main'],
      conditions: ['module'],
      inject: [join(import.meta.dirname, 'commonjs-url.mjs')],
      define: { 'globalThis.NORI_CHECKS': String(hasChecks), 'import.meta.url': 'moduleUrl' },
      tsconfig: join(root, 'tsconfig.json'),
      ...options,
    });
  await buildEach(PROGRAMS.launcher);
  await buildEach(
    PROGRAMS.commands,
    // An `import('node:http')` would load the implementation of fetch.
    { plugins: [connectWithoutFetch], supported: { 'dynamic-import': false } },
  );
  await buildEach(PROGRAMS.threads, { plugins: [embedLz4] });
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) await buildPrograms('dist');
