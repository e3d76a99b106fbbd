// Builds the programs of the server: the command `norikv`, the node of `openStore`, and the threads of the test cluster.
// Each is one CommonJS file with its imports, which the compile cache can hold and Node.js loads without resolving any.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { embedLz4 } from './embed-lz4.mjs';
import { asAscii, connectWithoutFetch, lazyBuiltins } from './plugins.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const server = join(root, 'packages/norikv-server');

/**
 * Makes the file export a function, which gets its `require` and its URL from embedded-loader.mjs. The file then works
 * in an application's bundle of any format.
 * @type {import('esbuild').Plugin}
 */
const linkedByLoader = {
  name: 'linked by the loader',
  setup({ initialOptions, onResolve }) {
    // The parentheses make V8 compile the function in its first pass.
    initialOptions.banner = { js: 'module.exports = (function (require, module, importMetaUrl) {' };
    initialOptions.footer = { js: '});' };
    initialOptions.inject = [];
    const LINKED = /^nori-(io)$|^norikv-(client)$|\/(startup-error)\.js$/;
    onResolve({ filter: LINKED }, ({ path }) => ({
      path: `linked:${LINKED.exec(path).slice(1).join('')}`,
      external: true,
    }));
  },
};

/**
 * For the build of the server's entry points: `openStore` comes from the program `embedded-node`.
 * @type {import('esbuild').Plugin}
 */
export const embeddedLoader = {
  name: 'loader of the embedded node',
  setup({ onResolve }) {
    onResolve({ filter: /\/open-store\.js$/ }, () => ({ path: join(root, 'scripts/build/embedded-loader.mjs') }));
    onResolve({ filter: /\/embedded-node\.cjs$/ }, ({ path }) => ({ path, external: true }));
  },
};

/**
 * esbuild wraps a lazily loaded module in an object whose only key is the module's path. V8 remembers only a limited
 * number of first keys of such literals. Every later object that starts with one key, such as a protobuf message, would
 * then get a new hidden class for each further key.
 * @type {(code: string) => string}
 */
const withOneModuleKey = (code) =>
  code.replaceAll(/\b(__(?:esm|commonJS)\d*\(\s*\{)\s*(async)?\s*"(?:[^"\\]|\\\n)*"(?=\s*\()/g, '$1$2 load');

/** The sources by the name of the built file. The programs of a group are built together, which parses each file once. */
const GROUPS = [
  {
    plugins: [],
    sources: {
      launch: 'src/cli/launch.ts',
      cli: 'src/cli/main.ts',
      'test-node': 'src/testing/node-launch.ts',
      'test-node-thread': 'src/testing/node-thread.ts',
      'test-certificates': 'src/testing/certificates-thread.ts',
      // nori-lsm looks for it beside the program.
      'lsm-worker': '../nori-lsm/src/lsm-worker.ts',
    },
  },
  // A client serves no RPC, so its Connect can do without `fetch`.
  {
    plugins: [connectWithoutFetch],
    sources: { 'cli-keys': 'src/cli/keys-main.ts', 'cli-tools': 'src/cli/tools-main.ts' },
  },
  { plugins: [linkedByLoader], sources: { 'embedded-node': 'src/embedded/open-store.ts' } },
];

/**
 * @param {string} outdir
 * @param {{ hasChecks?: boolean, only?: readonly string[] }} options `hasChecks` keeps all assertions
 * @returns {Promise<import('esbuild').Metafile[]>} with paths relative to the server's package
 */
export function buildPrograms(outdir, { hasChecks = false, only } = {}) {
  mkdirSync(outdir, { recursive: true });
  /** @type {(group: (typeof GROUPS)[number]) => Promise<import('esbuild').Metafile>} */
  const buildGroup = async ({ sources, plugins }) => {
    const { outputFiles, metafile } = await build({
      absWorkingDir: server,
      entryPoints: Object.fromEntries(Object.entries(sources).filter(([name]) => only?.includes(name) ?? true)),
      outdir,
      outExtension: { '.js': '.cjs' },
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
      define: { 'globalThis.NORI_CHECKS': String(hasChecks), 'import.meta.url': 'importMetaUrl' },
      tsconfig: join(root, 'tsconfig.json'),
      plugins: [embedLz4, lazyBuiltins, ...plugins],
    });
    for (const { path, text } of outputFiles) writeFileSync(path, asAscii(withOneModuleKey(text)));
    return metafile;
  };
  return Promise.all(GROUPS.map(buildGroup));
}
