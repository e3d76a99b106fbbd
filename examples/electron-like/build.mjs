// Bundles the application into two files, which run without node_modules or native code.
import { build } from 'esbuild';

await build({
  // The second entry runs in worker threads. It must be named lsm-worker.js and be next to the main bundle.
  entryPoints: { main: 'main.js', 'lsm-worker': 'nori-lsm/lsm-worker' },
  outdir: process.argv[2] ?? 'bundle',
  bundle: true,
  platform: 'node',
  target: 'node26',
  external: ['electron'],
  // CommonJS has no import.meta.url, so derive it from __filename. `format: 'esm'` needs neither define nor banner.
  format: 'cjs',
  define: { 'import.meta.url': 'bundledFrom' },
  banner: { js: "const bundledFrom = require('node:url').pathToFileURL(__filename).href;" },
});
