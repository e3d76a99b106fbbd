// Bundles the dashboard into one self-contained file, dist/dashboard.html.
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';

/** @param {string} dist the output directory */
export async function buildDashboard(dist) {
  const { outputFiles } = await build({
    entryPoints: [join(import.meta.dirname, 'main.tsx')],
    outdir: dist,
    bundle: true,
    minify: true,
    write: false,
    format: 'iife',
    target: ['chrome111', 'firefox113', 'safari16.4'],
    jsx: 'automatic',
    jsxImportSource: 'preact',
  });
  const textOf = (ending) => outputFiles.find(({ path }) => path.endsWith(ending)).text.trim();
  const script = textOf('.js').replaceAll('</script', '<\\/script');
  const page = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>NoriKV</title><link rel="icon" href="data:,"><style>${textOf('.css')}</style></head>
<body><script>${script}</script></body></html>
`;
  await mkdir(dist, { recursive: true });
  await writeFile(join(dist, 'dashboard.html'), page);
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) await buildDashboard(join(import.meta.dirname, '../dist'));
