// Builds the programs of the server: the command `norikv`, and the threads that it and the test cluster start. Each is
// one CommonJS file with all its imports, so that Node.js resolves no package and does not start its ES module loader.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { embedLz4 } from './embed-lz4.mjs';
import { asAscii, connectWithoutFetch, lazyBuiltins } from './plugins.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const server = join(root, 'packages/norikv-server');

/** By the name of the built file. A client serves no RPC, so its Connect can do without `fetch`. */
const PROGRAMS = {
  launch: { source: 'src/cli/launch.ts' },
  cli: { source: 'src/cli/main.ts' },
  'cli-keys': { source: 'src/cli/keys-main.ts', isClient: true },
  'cli-tools': { source: 'src/cli/tools-main.ts', isClient: true },
  'cli-transfer': { source: 'src/cli/transfer-main.ts', isClient: true },
  'bench-generator': { source: 'src/cli/bench/generator-main.ts', isClient: true },
  'test-node': { source: 'src/testing/node-launch.ts' },
  'test-node-thread': { source: 'src/testing/node-thread.ts' },
  'test-certificates': { source: 'src/testing/certificates-thread.ts' },
  // nori-lsm looks for it beside the program.
  'lsm-worker': { source: '../nori-lsm/src/lsm-worker.ts' },
};

/**
 * @param {string} outdir
 * @param {{ hasChecks?: boolean, only?: readonly string[] }} options `hasChecks` keeps all assertions
 * @returns {Promise<import('esbuild').Metafile[]>} with paths relative to the server's package
 */
export function buildPrograms(outdir, { hasChecks = false, only = Object.keys(PROGRAMS) } = {}) {
  mkdirSync(outdir, { recursive: true });
  /** @type {(name: string) => Promise<import('esbuild').Metafile>} */
  const buildProgram = async (name) => {
    const { source, isClient } = PROGRAMS[name];
    const { outputFiles, metafile } = await build({
      absWorkingDir: server,
      entryPoints: [source],
      format: 'cjs',
      platform: 'node',
      target: 'node26',
      bundle: true,
      write: false,
      metafile: true,
      // Each start reads every byte. The names stay, for stack traces.
      minifyWhitespace: true,
      lineLimit: 120,
      // Only the ES modules of the libraries allow tree shaking.
      mainFields: ['module', 'main'],
      conditions: ['module'],
      // An `import('node:http')` would load the implementation of fetch.
      supported: { 'dynamic-import': false },
      inject: [join(root, 'scripts/build/commonjs-url.mjs')],
      define: { 'globalThis.NORI_CHECKS': String(hasChecks), 'import.meta.url': 'moduleUrl' },
      tsconfig: join(root, 'tsconfig.json'),
      plugins: [embedLz4, lazyBuiltins, ...(isClient ? [connectWithoutFetch] : [])],
    });
    writeFileSync(join(outdir, `${name}.cjs`), asAscii(outputFiles[0].text));
    return metafile;
  };
  return Promise.all(only.map(buildProgram));
}
