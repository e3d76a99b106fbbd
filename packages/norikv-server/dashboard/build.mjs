// Bundles the dashboard into one self-contained file, dist/dashboard.html.
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { noticesOf } from '../../../scripts/build/notices.mjs';

const folder = fileURLToPath(new URL('.', import.meta.url));

/** @param {string} dist the output directory */
export async function buildDashboard(dist) {
  const { outputFiles, metafile } = await build({
    entryPoints: ['main.tsx'],
    absWorkingDir: folder,
    outdir: dist,
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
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
<!-- This page contains the following packages.

${noticesOf([metafile], folder)}-->
`;
  await mkdir(dist, { recursive: true });
  await writeFile(join(dist, 'dashboard.html'), page);
}
