// `npm run pack -- NAME` in a fresh clone, its archives under each package manager, and the links in all archives.
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { writeArchives } from '../../scripts/release/archives.mjs';
import { PACKAGES } from '../../scripts/release/packages.mjs';
import { bareEnvironment } from '../support/bare-environment.js';
import { commandRunner } from '../support/command-runner.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { readmeExample } from '../support/readme-examples.js';
import { copyWorkingTree } from '../support/working-tree.js';
import { root } from '../support/workspace.js';

const TIMEOUT_MS = 600_000;
const run = commandRunner();
const scratch = mkdtempSync(join(tmpdir(), 'norikv-components-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }), TIMEOUT_MS);

test('every link in an archive leads to a file in it', { timeout: TIMEOUT_MS }, async () => {
  let links = 0;
  for (const archive of writeArchives([...PACKAGES.keys()], join(scratch, 'all'))) {
    const dir = mkdtempSync(join(scratch, 'unpacked-'));
    await run('tar', ['-xzf', archive, '-C', dir, '--strip-components=1']);
    const files = readdirSync(dir, { recursive: true });
    expect(files).toEqual(expect.arrayContaining(['README.md', 'LICENSE', 'dist/index.js']));
    for (const page of files.filter((file) => file.endsWith('.md'))) {
      // Go's generic calls look like links.
      const prose = readFileSync(join(dir, page), 'utf8').replace(/^ *```.*?^ *```/gms, '');
      for (const [, link] of prose.matchAll(/\]\((?!https?:|mailto:)([^)#\s]+)/g)) {
        const target = posix.join(posix.dirname(page), link).replace(/\/$/, '');
        expect.soft(files.includes(target), `${archive}: ${page}: ${link}`).toBe(true);
        links++;
      }
    }
  }
  expect(links).toBeGreaterThan(100);
});

test('a mistyped name lists the packages', async () => {
  const packing = run(process.execPath, ['scripts/release/pack.mjs', 'nori-rfat'], { cwd: root });
  await expect(packing).rejects.toThrow(/no package "nori-rfat".*nori-raft/s);
});

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs the npm registry)'))('components', { timeout: TIMEOUT_MS }, () => {
  const clone = join(scratch, 'clone');
  const yarn = (name) => `node ${scratch}/node_modules/${name}/bin/yarn.js`;
  const commands = [];
  const PROGRAM = `
    import { IoError } from 'nori-io';
    import { SSTableReader, writeTable } from 'nori-sstable';
    import { Wal } from 'nori-wal';
    const wal = await Wal.open({ dir: 'log' });
    await wal.append(Buffer.from('record'));
    for await (const { data } of wal.readFrom(0)) await writeTable({ path: 't' }, [['k', data]]);
    const errors = [await Wal.open({ dir: 'log' }).catch((e) => e.cause), await SSTableReader.open({ path: 'x' }).catch((e) => e)];
    console.log(SSTableReader.openSync({ path: 't' }).getString('k'), errors.map((e) => e instanceof IoError).join());
    await wal.close();`;

  beforeAll(async () => {
    copyWorkingTree(clone);
    const env = { ...process.env, PATH: bareEnvironment(scratch).PATH, npm_config_script_shell: '/bin/sh' };
    for (const name of ['nori-wal', 'sstable']) {
      const args = ['run', 'pack', '--', name, '--pack-destination', join(scratch, 'my archives')];
      commands.push((await run('npm', args, { cwd: clone, env })).stdout.trim().split('\n').at(-1));
    }
    const yarns = ['yarn@1.22.22', '@yarnpkg/cli-dist@4'];
    await run('npm', [
      'install',
      '--no-save',
      '--no-audit',
      '--no-bin-links',
      '--ignore-scripts',
      '--prefix',
      scratch,
      ...yarns,
    ]);
  }, TIMEOUT_MS);

  test('are the only packages that are built', () => {
    const built = readdirSync(join(clone, 'packages')).filter((name) =>
      existsSync(join(clone, 'packages', name, 'dist')),
    );
    expect(built).toEqual(['nori-io', 'nori-observe', 'nori-sstable', 'nori-wal']);
    expect(existsSync(join(clone, 'dist'))).toBe(false);
  });

  test.each([
    ['npm', 'npm install --no-audit', 'node'],
    ['pnpm', `${join(root, 'node_modules/.bin/pnpm')} add`, 'node'],
    ['yarn 1', `${yarn('yarn')} add`, 'node'],
    ['yarn 4', `${yarn('@yarnpkg/cli-dist')} add`, `${yarn('@yarnpkg/cli-dist')} node`],
  ])('install with %s without a registry, and share their dependencies', async (name, install, node) => {
    const requests = [];
    const registry = createServer((request, response) => {
      requests.push(request.url);
      response.writeHead(404).end();
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void registry.close());
    await once(registry, 'listening');
    const url = `http://127.0.0.1:${registry.address().port}/`;
    const cwd = join(scratch, name);
    mkdirSync(cwd);
    const files = {
      'package.json': '{ "private": true }',
      'main.mjs': PROGRAM,
      '.npmrc': `registry=${url}\nupdate-notifier=false\n`,
      '.yarnrc': `registry "${url}"\ndisable-self-update-check true\n`,
      '.yarnrc.yml': `npmRegistryServer: "${url}"\nunsafeHttpWhitelist: [127.0.0.1]\nenableTelemetry: false\ntsEnableAutoTypes: false\n`,
    };
    for (const [file, text] of Object.entries(files)) writeFileSync(join(cwd, file), text);
    const env = {
      PATH: process.env.PATH,
      HOME: mkdtempSync(join(scratch, 'home-')),
      pnpm_config_update_notifier: 'false',
    };
    const shell = (command) =>
      run('sh', ['-c', command], { cwd, env }).catch((error) => expect.fail(error.message + error.stdout));
    for (const command of commands) await shell(command.replace('npm install', install));
    expect((await shell(`${node} main.mjs`)).stdout).toBe('record true,true\n');
    expect(requests).toEqual([]);
  });

  test.each(['Open a store', 'Import a client', 'Embed nori-lsm', 'Install one component'])(
    'work as in the README: %s',
    async (heading) => {
      const { install, program, output } = readmeExample(heading);
      const cwd = (await run('sh', ['-ec', `${install}pwd`], { cwd: clone })).stdout.trim().split('\n').at(-1);
      const node = program.includes('127.0.0.1:7447') ? await NodeProcess.start(join(scratch, 'data')) : undefined;
      onTestFinished(async () => void (await node?.stop()));
      writeFileSync(join(cwd, 'example.mjs'), program.replace('127.0.0.1:7447', node?.rpc));
      expect((await run(process.execPath, ['example.mjs'], { cwd })).stdout).toBe(output);
    },
  );
});
