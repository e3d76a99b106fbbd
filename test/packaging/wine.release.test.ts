// Runs the checks of test/platforms on the packed archive, with the Windows build of Node.js under Wine.
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CHECK_FILES, createProject } from '../platforms/project.mjs';
import { commandRunner } from '../support/command-runner.js';
import { lacking, runs } from '../support/prerequisites.js';

const TIMEOUT_MS = 1_200_000;
const NODE = join(process.env.NORI_WINDOWS_NODE ?? '$NORI_WINDOWS_NODE', 'node.exe');
/** A Debian root with Wine 10. Wine 8 cannot reserve address space as Node.js 26 does. */
const WINE_ROOT = process.env.NORI_WINE_ROOT ?? '$NORI_WINE_ROOT';
const ENTER_ROOT = `
  ip link set lo up
  mount --bind "$HOME" "$0/home"
  mount -t tmpfs none "$0/tmp"
  for each in dev proc sys; do mount --rbind "/$each" "$0/$each"; done
  echo '127.0.0.1 localhost' >"$0/etc/hosts"
  HOME=/home exec chroot "$0" sh -ec "$1"`;
/** A network with only loopback, and processes that all end with the first. */
const NAMESPACES = ['--net', '--pid', '--mount-proc', '--kill-child'];

const isSkipped =
  lacking(existsSync(join(WINE_ROOT, 'usr/lib/wine/wine64')), 'set NORI_WINE_ROOT, as .ci/run does') ||
  lacking(existsSync(NODE), 'set NORI_WINDOWS_NODE to a folder with node.exe, as .ci/run does') ||
  lacking(runs('unshare', ...NAMESPACES, 'ip', 'link'), 'run as root on Linux, with iproute2');

describe.skipIf(isSkipped)('under Wine', () => {
  let home: string;
  afterAll(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  const run = commandRunner();
  const project = (): string => join(home, '.wine/drive_c/project');

  const isolated = (script: string, cwd: string): Promise<unknown> =>
    run('unshare', [...NAMESPACES, 'sh', '-ec', ENTER_ROOT, WINE_ROOT, `cd ~/${relative(home, cwd)}; ${script}`], {
      env: {
        PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
        HOME: home,
        LC_ALL: 'C.UTF-8',
        WINEDEBUG: '-all',
        // Wine would offer to download .NET and a browser engine.
        WINEDLLOVERRIDES: 'mscoree,mshtml=',
        NODE_COMPILE_CACHE: 'C:\\compile-cache',
      },
    });

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'norikv-wine-'));
    await isolated('wine winecfg -v win10; wineserver --wait', home);
    createProject(project());
    copyFileSync(NODE, join(project(), 'node.exe'));
  }, TIMEOUT_MS);

  test('all platform checks pass', { timeout: TIMEOUT_MS }, async () => {
    const script = `wine node.exe --test --test-concurrency=2 --test-reporter=tap ${CHECK_FILES.join(' ')}`;
    // Node.js cannot use a Unix pipe as a standard stream there.
    const [{ status }] = await Promise.allSettled([isolated(`${script} <package.json >checks.log 2>&1`, project())]);
    const log = readFileSync(join(project(), 'checks.log'), 'utf8');
    expect(status, log).toBe('fulfilled');
    expect(log).toMatch(/^# pass [1-9]\d*\n# fail 0\n# cancelled 0\n# skipped 0$/m);
  });
});
