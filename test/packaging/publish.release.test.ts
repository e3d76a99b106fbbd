// Runs the publish workflow's command against a registry on loopback, installs each package from it, and runs
// the first example of its README. Needs the npm registry for third-party packages.

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { freePort, freePorts } from 'nori-testkit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { commandRunner } from '../support/command-runner.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { readText, root, workspacePackages } from '../support/workspace.js';

const run = commandRunner();
const TIMEOUT_MS = 600_000;
const packages = workspacePackages().filter(({ manifest }) => manifest.private !== true);
const isSkipped = skipping(!IS_CI, 'set CI=true (needs the npm registry, and takes minutes)');

let scratch: string;
let registry: ChildProcess | undefined;
let env: NodeJS.ProcessEnv;
let node: NodeProcess | undefined;

/** A registry that stores what is published to it, and proxies other packages from the configured registry. */
const startRegistry = async (dir: string): Promise<string> => {
  const { stdout } = await run('npm', ['config', 'get', 'registry']);
  await run('npm', ['install', '--no-audit', '--no-fund', '--prefix', dir, 'verdaccio@6'], { cwd: dir });
  const config = {
    max_body_size: '50mb',
    storage: join(dir, 'storage'),
    uplinks: { others: { url: stdout.trim() } },
    packages: { 'nori*': { access: '$all', publish: '$all' }, '**': { access: '$all', proxy: 'others' } },
    log: { type: 'stdout', format: 'json', level: 'error' },
  };
  // YAML takes JSON.
  writeFileSync(join(dir, 'config.yaml'), JSON.stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const command = join(dir, 'node_modules/verdaccio/bin/verdaccio');
  registry = spawn(process.execPath, [command, '--config', 'config.yaml', '--listen', address], {
    cwd: dir,
    stdio: 'ignore',
  });
  for (;;) {
    const answer = await fetch(`http://${address}/-/ping`).catch(() => undefined);
    if (answer?.ok === true) return address;
    if (registry.exitCode !== null) throw new Error('The registry ended before it answered');
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
};

const publish = () => {
  const { steps } = parse(readText('.github/workflows/publish.yml')).jobs.npm;
  const github = { GITHUB_SERVER_URL: 'https://git.example', GITHUB_REPOSITORY: 'owner/name', GITHUB_SHA: 'abc' };
  return run('sh', ['-euc', `exec ${steps.at(-1).run}`], { cwd: root, env: { ...env, ...github }, maxBuffer: 1 << 26 });
};

beforeAll(async () => {
  if (isSkipped) return;
  scratch = mkdtempSync(join(tmpdir(), 'norikv-release-'));
  const place = join(scratch, 'registry');
  mkdirSync(place);
  const address = await startRegistry(place);
  const userConfig = join(scratch, 'npmrc');
  // Publishing needs a token, but any token is accepted.
  const anybody = Buffer.from('anybody:anybody').toString('base64');
  writeFileSync(userConfig, `registry=http://${address}/\n//${address}/:_auth=${anybody}\nfund=false\naudit=false\n`);
  env = { ...process.env, NPM_CONFIG_USERCONFIG: userConfig, npm_config_cache: join(scratch, 'cache') };
  env.NPM_REGISTRY = `http://${address}/`;
  await publish();
}, TIMEOUT_MS);

afterAll(async () => {
  await node?.stop();
  registry?.kill();
  if (scratch !== undefined) rmSync(scratch, { recursive: true, force: true });
});

/** Runs the first example of a README in a folder that has the package installed. */
const runExample = async (folder: string, dir: string): Promise<string> => {
  const [, example] = /```(?:js|ts)\n(.*?)```/s.exec(readText(`packages/${folder}/README.md`)) ?? [];
  if (example === undefined) throw new Error(`The README of ${folder} has no example`);
  let contents = example.replace('127.0.0.1:7447', node?.rpc ?? '');
  if (folder === 'nori-raft') {
    const ports = await freePorts(4);
    contents = contents.replace(/\b[78]00\d\b/g, () => String(ports.pop()));
  }
  if (folder === 'nori-swim') contents = contents.replace('7449', String(await freePort()));
  await build({
    stdin: { contents, loader: 'ts' },
    outfile: join(dir, 'main.mjs'),
    format: 'esm',
    target: 'node26',
  });
  const child = spawn(process.execPath, ['main.mjs'], {
    cwd: dir,
    env,
    stdio: 'pipe',
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      output += String(chunk);
      // The examples of nori-raft and nori-swim run until they are stopped.
      if (output.includes('listens on')) child.kill('SIGINT');
    });
  }
  const code = await new Promise((resolve) => child.once('close', resolve));
  expect(code, output).toBe(0);
  return output;
};

test.skipIf(isSkipped)(
  'the published node and its command run',
  async () => {
    const dir = join(scratch, 'norikv-server');
    mkdirSync(dir);
    await run('npm', ['install', 'norikv-server'], { cwd: dir, env });
    node = await NodeProcess.start(join(dir, 'data'), [], {
      binary: join(dir, 'node_modules/norikv-server/bin/norikv.js'),
    });
    const norikv = (...args: string[]) => run('npx', ['norikv', ...args, '--endpoints', node!.rpc], { cwd: dir, env });
    await norikv('put', 'user:42', 'alice');
    expect((await norikv('get', 'user:42')).stdout).toBe('alice\n');
  },
  TIMEOUT_MS,
);

test.skipIf(isSkipped).each(packages.filter(({ folder }) => folder !== 'norikv-server'))(
  '$folder installs from the registry, and the first example of its README runs',
  async ({ folder }) => {
    const dir = join(scratch, folder);
    mkdirSync(dir);
    await run('npm', ['install', folder], { cwd: dir, env });
    const { repository } = JSON.parse(readFileSync(join(dir, 'node_modules', folder, 'package.json'), 'utf8'));
    expect(repository).toMatchObject({
      url: 'git+https://git.example/owner/name.git',
      directory: `packages/${folder}`,
    });
    await runExample(folder, dir);
  },
  TIMEOUT_MS,
);

test.skipIf(isSkipped)(
  'norikv, which holds them all, installs from the registry',
  async () => {
    const dir = join(scratch, 'norikv');
    mkdirSync(dir);
    await run('npm', ['install', 'norikv'], { cwd: dir, env });
    expect((await run('npx', ['norikv', '--version'], { cwd: dir, env })).stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
  },
  TIMEOUT_MS,
);

test.skipIf(isSkipped)('a second run publishes nothing', { timeout: TIMEOUT_MS }, async () => {
  const { stdout, stderr } = await publish();
  expect(stdout + stderr).toContain('No unpublished projects');
});
