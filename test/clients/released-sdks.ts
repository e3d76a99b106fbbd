// Builds the conformance drivers of a released commit.
import { execFile, execFileSync } from 'node:child_process';
import { readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { root } from '../support/workspace.js';
import type { TestedClient } from './clients.js';

/** Extracts the commit's SDKs into the empty folder `dir`, in which the command of each driver then works. */
export const buildReleasedSdks = async (commit: string, sdks: readonly TestedClient[], dir: string): Promise<void> => {
  const paths = ['clients', 'packages', 'test/clients/node-driver.mjs', 'tsconfig.base.json'];
  const archive = execFileSync('git', ['-C', root, 'archive', commit, ...paths], { maxBuffer: 1 << 28 });
  execFileSync('tar', ['-x', '-C', dir], { input: archive });
  // The TypeScript clients run with the third-party packages that are installed now.
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
  const packages = join(dir, 'packages');
  await build({
    entryPoints: ['index', 'web', 'keys'].map((entry) => join(packages, `norikv-client/src/${entry}.ts`)),
    outdir: join(packages, 'norikv-client/dist'),
    alias: Object.fromEntries(readdirSync(packages).map((name) => [name, join(packages, name, 'src')])),
    packages: 'external',
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    logLevel: 'error',
  });
  const folders = new Set(sdks.flatMap(({ toolchain }) => toolchain?.folder ?? []));
  await Promise.all([...folders].map((folder) => promisify(execFile)('sh', [join(dir, folder, 'tasks.sh'), 'build'])));
};
