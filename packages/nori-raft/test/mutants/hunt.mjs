// node packages/nori-raft/test/mutants/hunt.mjs [SEEDS] [core|multi|MUTANT...]: hunts mutants, see README.md.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';

const here = dirname(fileURLToPath(import.meta.url));
// The bundle goes inside the package, so that it resolves the package's dependencies.
const reports = join(here, '../../.reports');
mkdirSync(reports, { recursive: true });
const dir = mkdtempSync(join(reports, 'hunt-'));
try {
  const outfile = join(dir, 'hunt.mjs');
  await build({
    entryPoints: [join(here, 'hunt.ts')],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    external: ['esbuild'],
    define: { 'import.meta.url': JSON.stringify(pathToFileURL(join(here, 'hunt.ts')).href) },
  });
  const { huntAll } = await import(pathToFileURL(outfile).href);
  const [seeds = '2000', ...ids] = process.argv.slice(2);
  await huntAll(Number(seeds), ids);
} finally {
  rmSync(dir, { recursive: true, force: true });
}
