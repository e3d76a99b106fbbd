// Builds the `norikv` command, the Node client and nori-raft of a released commit, for rolling-upgrade tests.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, version as ESBUILD_VERSION, type Plugin } from 'esbuild';
import type { NoriClient } from 'norikv-client';

import { hasReleased, RELEASES } from '../../../../scripts/releases.mjs';
import { BASE_RELEASE } from '../../src/domain/cluster/features.js';

export { hasReleased, RELEASES };
export const LATEST = RELEASES.at(-1)!;
/** The oldest release that runs beside this build. An upgrade from it raises the feature level. */
export const BASE = RELEASES.find(({ version }) => version === BASE_RELEASE)!;

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));
const VIRTUAL_TIME = fileURLToPath(new URL('../simulation/cluster/virtual-time.ts', import.meta.url));
/** Here the builds find their third-party packages, because the root package has all that any package bundles. */
const CACHE = join(ROOT, 'node_modules/.cache/norikv-released');

export interface Release {
  readonly commit: string;
  readonly version: string;
  /** The highest feature level that it supports. */
  readonly level: number;
}

/**
 * Builds the command, which runs with the currently installed third-party packages. All test files and runs share one
 * build of a commit, until the recipe or esbuild changes.
 * @returns the file to run
 */
export const buildReleased = async (commit: string): Promise<string> => {
  const id = execFileSync('git', ['-C', ROOT, 'rev-parse', '--verify', `${commit}^{commit}`], { encoding: 'utf8' });
  const recipe = [fileURLToPath(import.meta.url), VIRTUAL_TIME].map((path) => readFileSync(path, 'utf8')).join();
  const dir = join(CACHE, createHash('sha256').update(id).update(ESBUILD_VERSION).update(recipe).digest('hex'));
  const binary = join(dir, 'cli.js');
  if (existsSync(binary)) return binary;
  mkdirSync(CACHE, { recursive: true });
  // The sources stay outside node_modules, where esbuild would ignore their tsconfig.json.
  const [sources, outdir] = [mkdtempSync(join(tmpdir(), 'norikv-released-')), mkdtempSync(`${dir}-`)];
  try {
    await bundle(commit, sources, outdir);
    // The rename publishes the whole build at once. It fails if another process was first.
    renameSync(outdir, dir);
  } catch (error) {
    if (!existsSync(binary)) throw error;
  } finally {
    for (const path of [sources, outdir]) rmSync(path, { recursive: true, force: true });
  }
  return binary;
};

/** What the simulation needs of the base release, by source file. */
const SIMULATED = {
  'norikv-server/src/node.ts': 'startNodeOn',
  'norikv-server/src/adapters/requests/readiness.ts': 'Readiness',
  'norikv-server/src/adapters/rpc/client-port.ts': 'ClientPort',
  'norikv-server/src/adapters/telemetry/request-metrics.ts': 'RequestMetrics',
  'norikv-server/src/core/state-machine/group-state-machine.ts': 'GroupStateMachine',
  'norikv-server/src/wiring/listeners.ts': 'createAccess',
  'nori-raft/src/tcp-transport.ts': 'TcpTransport',
  'norikv-protocol/src/key-hash.ts': 'loadKeyHasher',
};
/** The same of its client, which is bundled apart, with timers in virtual time. */
const SIMULATED_CLIENT = {
  'norikv-client/src/dispatcher.ts': 'Dispatcher',
  'norikv-client/src/index.ts': 'NoriClient',
  'norikv-client/src/options.ts': 'resolveOptions',
  'nori-observe/src/time.ts': 'useClock',
  'norikv-protocol/src/key-hash.ts': 'loadKeyHasher',
};

/** @returns the module of the base release that exports {@link SIMULATED} */
export const buildReleasedNode = async (): Promise<string> =>
  join(dirname(await buildReleased(BASE.commit)), 'node.js');

export const importReleasedNode = async () => import(/* @vite-ignore */ pathToFileURL(await buildReleasedNode()).href);

const bundle = async (commit: string, sources: string, outdir: string): Promise<void> => {
  const archive = execFileSync('git', ['-C', ROOT, 'archive', commit, 'packages'], { maxBuffer: 1 << 28 });
  execFileSync('tar', ['-x', '-C', sources], { input: archive });
  const packages = join(sources, 'packages');
  writeFileSync(join(outdir, 'package.json'), '{ "type": "module" }\n');
  for (const [name, files] of Object.entries({ node: SIMULATED, 'simulated-client': SIMULATED_CLIENT })) {
    const exports = Object.entries(files).map(([file, each]) => `export { ${each} } from './${file}';`);
    writeFileSync(join(packages, `${name}.ts`), exports.join('\n'));
  }
  const plugins = [ownPackages(packages)];
  const options = {
    outdir,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    logLevel: 'error',
    plugins,
  } as const;
  await build({
    ...options,
    splitting: true,
    entryPoints: {
      ...(commit === BASE.commit && { node: join(packages, 'node.ts') }),
      cli: join(packages, 'norikv-server/src/cli/main.ts'),
      client: join(packages, 'norikv-client/src/index.ts'),
      raft: join(packages, 'nori-raft/src/index.ts'),
      'raft-tcp': join(packages, 'nori-raft/src/tcp-transport.ts'),
      'raft-wal': join(packages, 'nori-raft/src/wal-storage.ts'),
      'lsm-worker': join(packages, 'nori-lsm/src/lsm-worker.ts'),
    },
  });
  if (commit !== BASE.commit) return;
  copyFileSync(VIRTUAL_TIME, join(packages, 'nori-observe/src/time.ts'));
  await build({ ...options, entryPoints: [join(packages, 'simulated-client.ts')] });
};

/** The methods that the released clients have too. */
export type ReleasedClient = Pick<NoriClient, 'get' | 'getMany' | 'put' | 'close'>;

/** The client that was built with `binary`. This build's client refuses the nodes of a release. */
export const releasedClientOf = async (binary: string): Promise<typeof NoriClient> =>
  (await import(join(dirname(binary), 'client.js'))).NoriClient;

export const connectReleased = async (binary: string, endpoints: readonly string[]): Promise<ReleasedClient> =>
  (await releasedClientOf(binary)).connect({ endpoints, timeoutMs: 60_000 });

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
