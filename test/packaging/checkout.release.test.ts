// Builds a checkout as a user of Windows has it: with core.autocrlf, and without sh on the PATH.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { commandRunner } from '../support/command-runner.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { copyWorkingTree } from '../support/working-tree.js';

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs the npm registry)'))('a checkout', { timeout: 600_000 }, () => {
  let scratch: string;
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));
  const run = commandRunner();
  const at = (...names: string[]): string => join(scratch, ...names);
  const git = (dir: string, args: string): string =>
    execFileSync('git', args.split(' '), { cwd: at(dir), encoding: 'utf8' });
  const which = (name: string): string => execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim();

  const npm = async (dir: string, ...args: string[]): Promise<string> => {
    // npm itself needs a shell for scripts, which is cmd.exe on Windows.
    const env = { ...process.env, PATH: at('path'), npm_config_script_shell: which('sh') };
    return (await run('npm', ['--prefer-offline', ...args], { cwd: at(dir), env })).stdout;
  };

  const expectToInstall = async (project: string, ...args: string[]): Promise<void> => {
    mkdirSync(at(project));
    writeFileSync(at(project, 'package.json'), '{}\n');
    await npm(project, 'install', '--no-audit', ...args);
    for (const name of ['norikv', 'nori-lsm']) {
      expect((await run(at(project, 'node_modules/.bin', name), ['--version'])).stdout).toMatch(/\d+\.\d+\.\d+\n$/);
    }
    for (const path of ['bin/norikv.js', 'deploy/install-node.sh', 'deploy/norikv.service']) {
      expect(readFileSync(at(project, 'node_modules/norikv', path), 'utf8')).not.toContain('\r');
    }
  };

  beforeAll(() => {
    scratch = mkdtempSync(join(tmpdir(), 'norikv-checkout-'));
    mkdirSync(at('path'));
    // git's own scripts need the last three. Git for Windows has private copies.
    for (const name of ['node', 'npm', 'git', 'basename', 'sed', 'uname']) symlinkSync(which(name), at('path', name));
    copyWorkingTree(at('origin'));
    git('origin', 'init --quiet');
    git('origin', 'add --all');
    git('origin', '-c user.name=test -c user.email=test@localhost commit --quiet --message all');
    git('.', 'clone --quiet --config core.autocrlf=true origin clone');
  }, 600_000);

  test('keeps its line endings with core.autocrlf', () => {
    expect(git('clone', 'ls-files --eol')).not.toContain('w/crlf');
  });

  test('installs from its git URL', () =>
    expectToInstall('from-git', '--allow-git=root', `git+${pathToFileURL(at('clone'))}`));

  test('packs an archive whose commands work', async () => {
    const archive = (await npm('clone', 'pack')).trim().split('\n').at(-1)!;
    await expectToInstall('from-archive', at('clone', archive));
  });
});
