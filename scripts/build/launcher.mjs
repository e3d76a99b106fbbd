// Builds the two parts of the `norikv` command that must start fastest, each as one CommonJS file with all its imports:
// the launcher, and the commands for keys. Node.js then resolves no package, and does not start its ES module loader.
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { connectWithoutFetch } from './dependencies.mjs';

const root = resolve(import.meta.dirname, '../..');
const cli = join(root, 'packages/norikv-server/src/cli');

/** @param {string} outdir the folder with cli.js */
export async function buildLauncher(outdir, { hasChecks = false } = {}) {
  await build({
    entryPoints: { launch: join(cli, 'launch.ts'), keys: join(cli, 'keys-main.ts') },
    outdir,
    outExtension: { '.js': '.cjs' },
    format: 'cjs',
    platform: 'node',
    target: 'node20',
    bundle: true,
    // Node.js 20 has no compile cache, so it parses every byte at each start.
    minify: true,
    lineLimit: 200,
    // Only the ES modules of the dependencies allow tree shaking.
    mainFields: ['module', 'main'],
    conditions: ['module'],
    inject: [join(import.meta.dirname, 'commonjs-url.mjs')],
    define: { 'globalThis.NORI_CHECKS': String(hasChecks), 'import.meta.url': 'moduleUrl' },
    plugins: [connectWithoutFetch],
    tsconfig: join(root, 'tsconfig.json'),
  });
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) await buildLauncher('dist');
