// Builds the `norikv` command and the Node client of a released commit from the git history, for rolling-upgrade tests.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';
import type { NoriClient } from 'norikv-client';

export { hasReleased, RELEASES } from '../../../../scripts/releases.mjs';

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));

export interface Release {
  readonly commit: string;
  /** The highest feature level that it supports. */
  readonly level: number;
}

/** Builds the command into `dir`, with the currently installed third-party packages. @returns the file to run */
export const buildReleased = async (commit: string, dir: string): Promise<string> => {
  const sources = join(dir, 'sources');
  mkdirSync(sources, { recursive: true });
  const archive = execFileSync('git', ['-C', ROOT, 'archive', commit, 'packages'], { maxBuffer: 1 << 28 });
  execFileSync('tar', ['-x', '-C', sources], { input: archive });
  // The root package depends on everything that any package needs.
  symlinkSync(join(ROOT, 'node_modules'), join(dir, 'node_modules'));
  const packages = join(sources, 'packages');
  const outdir = join(dir, 'build');
  await build({
    entryPoints: {
      cli: join(packages, 'norikv-server/src/cli/main.ts'),
      client: join(packages, 'norikv-client/src/index.ts'),
      'lsm-worker': join(packages, 'nori-lsm/src/lsm-worker.ts'),
    },
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    logLevel: 'error',
    plugins: [ownPackages(packages)],
  });
  return join(outdir, 'cli.js');
};

/** The methods that the released clients have too. */
export type ReleasedClient = Pick<NoriClient, 'get' | 'getMany' | 'put' | 'close'>;

/** Connects the client that was built with `binary`. */
export const connectReleased = async <Client = ReleasedClient>(
  binary: string,
  endpoints: readonly string[],
): Promise<Client> => {
  const { NoriClient } = await import(join(dirname(binary), 'client.js'));
  return NoriClient.connect({ endpoints, timeoutMs: 60_000 });
};

/** Resolves the repository's own packages to the commit's sources, and leaves all others external. */
const ownPackages = (packages: string): Plugin => ({
  name: 'own packages',
  setup({ onResolve }) {
    onResolve({ filter: /^[^./]/ }, ({ path, kind }) => {
      if (kind === 'entry-point') return undefined;
      const [name, entry = 'index'] = path.split('/');
      const source = join(packages, name!, 'src', `${entry}.ts`);
      return existsSync(source) ? { path: source } : { path, external: true };
    });
  },
});
