// The last step of every build: CommonJS copies of the modules, for tools that cannot load ES modules, such as jest.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const GLOBALS = ['globals', 'url'].map((name) => fileURLToPath(new URL(`commonjs-${name}.mjs`, import.meta.url)));
/** An `import()` that may name a URL or an ESM-only package, which `require` cannot load. */
const FOREIGN_IMPORT = /\bimport\((?!\s*['"](\.\/|node:|https?['"]))/;

/**
 * Converts built ES modules and the chunks they import to CommonJS files of the same names, ending in `.cjs`.
 * `import()`, which jest cannot run, becomes `require` in every file that uses it only for chunks and built-in modules.
 * @param {string} dist the absolute path of the folder that holds them
 * @param {readonly string[]} entries the public entry points, without extension
 */
export async function writeCommonJs(dist, entries) {
  // Iterating a Set also visits the items added meanwhile.
  const files = new Set(entries.map((name) => `${name}.js`));
  for (const file of files) {
    await build({
      absWorkingDir: dist,
      entryPoints: [file],
      outfile: join(dist, file.replace(/js$/, 'cjs')),
      format: 'cjs',
      platform: 'node',
      target: 'node26',
      bundle: true,
      minifyWhitespace: true,
      lineLimit: 120,
      supported: { 'dynamic-import': FOREIGN_IMPORT.test(readFileSync(join(dist, file), 'utf8')) },
      // Never called. Node requires the ES module, so file-tracing tools must see it as a dependency.
      footer: { js: entries.includes(file.slice(0, -3)) ? `void (() => require.resolve('./${file}'));` : '' },
      inject: GLOBALS,
      define: { 'import.meta.url': 'importMetaUrl' },
      plugins: [
        {
          name: 'every module stays a file',
          setup: ({ onResolve }) =>
            onResolve({ filter: /./ }, ({ path, kind }) => {
              if (kind === 'entry-point') return undefined;
              if (!path.startsWith('./') || path.endsWith('.cjs')) return { path, external: true, sideEffects: false };
              files.add(path.slice(2));
              return { path: path.replace(/js$/, 'cjs'), external: true };
            }),
        },
      ],
    });
  }
}
