// Checks the files in deploy/ against the product: their settings exist, and their commands start working nodes. A
// container engine is not always available, so containers run as plain processes.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { platform } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import { initCaDirectory, writeNodeDirectory } from '../../src/adapters/pki/ca-directory.js';
import { memoryEnvironment, memoryOptions } from '../../src/adapters/process/memory-options.js';
import { EXIT, STARTUP_EXIT } from '../../src/cli/failure.js';
import { loadConfig } from '../../src/config/load.js';
import { environmentOf, SETTINGS } from '../../src/config/settings.js';
import { newDestination, withDirectory } from '../cli/norikv.js';
import { ENTRY } from '../node-process.js';
import { type Container, type Environment, readCompose, readImage, runContainer } from './containers.js';

const UNIT = fileURLToPath(new URL('../../../../deploy/norikv.service', import.meta.url));
const BACKUP_UNIT = join(dirname(UNIT), 'norikv-backup.service');
const BACKUP_TIMER = join(dirname(UNIT), 'norikv-backup.timer');
const TIMEOUT_MS = 60_000;
/** Variables of the client commands, which are not node settings. */
const OTHER_VARIABLES = ['NORIKV_ENDPOINTS'];

const containers: Container[] = [];
afterEach(() => {
  for (const { process } of containers.splice(0)) process.kill('SIGKILL');
});

/** The Node.js options and environment with which `norikv start` re-executes itself. */
const OPTIONS = memoryOptions([]);
const { GLIBC_TUNABLES } = memoryEnvironment<Record<string, string>>({});

describe.skipIf(platform() !== 'linux')('the systemd units', () => {
  const valuesOf = (name: string, unit = UNIT): string[] =>
    [...readFileSync(unit, 'utf8').matchAll(new RegExp(`^${name}=(.*)$`, 'gm'))].map(([, v]) => v!);

  const lacksSystemd = platform() !== 'linux' || lacking(runs('systemd-analyze', '--version'), 'install systemd');
  test.skipIf(lacksSystemd)('pass systemd-analyze verify', () => {
    const units = [UNIT, BACKUP_UNIT, BACKUP_TIMER, join(dirname(UNIT), 'norikv-continuous-backup.service')];
    const { status, stdout, stderr } = spawnSync('systemd-analyze', ['verify', ...units], {
      encoding: 'utf8',
    });
    expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: '' });
  });

  test('restart a node after every exit code except those that need an operator', () => {
    const codes = new Set([EXIT.usage, ...Object.values(STARTUP_EXIT).filter((code) => code !== EXIT.failed)]);
    expect(valuesOf('RestartPreventExitStatus')).toEqual([[...codes].sort().join(' ')]);
    expect(valuesOf('Restart')).toEqual(['on-failure']);
  });

  test('read variables from a file, which is optional for the node', () => {
    expect(valuesOf('EnvironmentFile')).toEqual(['-/etc/norikv.env']);
    expect(valuesOf('EnvironmentFile', BACKUP_UNIT)).toEqual(['/etc/norikv-backup.env']);
  });

  test('fail with a message if norikv is not on the PATH', async () => {
    await withDirectory(async (dir) => {
      symlinkSync(process.execPath, join(dir, 'node'));
      for (const step of [...valuesOf('ExecStart'), ...valuesOf('ExecStart', BACKUP_UNIT)]) {
        const result = spawnSync('/bin/sh', ['-c', step.replaceAll('$$', '$')], { env: { PATH: dir } });
        expect([result.status, String(result.stderr)]).toEqual([127, expect.stringMatching(/norikv.* not /)]);
      }
    });
  });

  test('start a node with the memory settings of the command, and back it up', { timeout: TIMEOUT_MS }, async () => {
    await withDirectory(async (dir) => {
      const [, script] = /^\/bin\/sh -c '(.*)'$/.exec(valuesOf('ExecStart')[0]!)!;
      mkdirSync(join(dir, 'bin'));
      symlinkSync(ENTRY, join(dir, 'bin/norikv'));
      const config = join(dir, 'norikv.yaml');
      writeFileSync(config, `data-dir: ${join(dir, 'data')}\nrpc-addr: 127.0.0.1:0\nhttp-addr: 127.0.0.1:0\n`);
      const PATH = [join(dir, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter);
      const [name, value] = valuesOf('Environment')[0]!.split(/=(.*)/);
      const command = script!.replaceAll('$$', '$').replace('/etc/norikv.yaml', config);
      const child = spawn('/bin/sh', ['-c', command], {
        env: { PATH, [name!]: value },
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      try {
        const [line] = (await once(child.stdout, 'data')) as [Buffer];
        // The shell has replaced itself with the node, so that signals reach it.
        expect(String(line)).toContain(`norikv ready pid=${child.pid} `);
        const args = readFileSync(`/proc/${child.pid}/cmdline`, 'utf8').split('\0');
        expect(args).toEqual(expect.arrayContaining([...OPTIONS]));
        expect(value).toBe(GLIBC_TUNABLES);
        const env = {
          PATH,
          ...Object.fromEntries(valuesOf('Environment', BACKUP_UNIT).map((each) => each.split('='))),
          DEST: newDestination(join(dir, 'nightly backups')),
          NORIKV_ENDPOINTS: /rpc=(\S+)/.exec(String(line))![1],
        };
        for (const step of valuesOf('ExecStart', BACKUP_UNIT)) {
          const { status, stderr } = spawnSync('/bin/sh', ['-c', step.replaceAll('$$', '$')], {
            env,
            encoding: 'utf8',
          });
          expect(status, stderr).toBe(0);
        }
        expect(readdirSync(env.DEST)).toContain('backups');
        child.kill('SIGTERM');
        expect(await once(child, 'exit')).toEqual([0, null]);
      } finally {
        child.kill('SIGKILL');
      }
    });
  });
});

const lacksPromtool = lacking(runs('promtool', '--version'), 'install promtool (Debian: prometheus)');
test.skipIf(lacksPromtool)('the alert rules pass their unit tests', { timeout: TIMEOUT_MS }, () => {
  const tests = fileURLToPath(new URL('alerts.test.yaml', import.meta.url));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', tests], { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
});

describe.skipIf(platform() !== 'linux')('containers', () => {
  const image = readImage();
  const services = readCompose();

  test('use only known settings, and keep data in a volume that their user owns', () => {
    const known = [...SETTINGS.map(environmentOf), ...OTHER_VARIABLES];
    const environments: Environment[] = [image.env, ...Object.values(services).map(({ environment }) => environment)];
    const names = environments.flatMap((each) => Object.keys(each)).filter((name) => name.startsWith('NORIKV_'));
    expect(names.filter((name) => !known.includes(name))).toEqual([]);
    expect(image.command).toEqual(expect.arrayContaining([...OPTIONS]));
    expect(image.env.GLIBC_TUNABLES).toBe(GLIBC_TUNABLES);
    expect(image.user).toBe('node');
    expect(image.volume).toBe(image.env.NORIKV_DATA_DIR);
    for (const [name, { volumes }] of Object.entries(services)) expect(volumes).toEqual([`${name}:${image.volume}`]);
  });

  test('install the archive of the current version, even beside older ones', async () => {
    await withDirectory(async (dir) => {
      symlinkSync(process.execPath, join(dir, 'node'));
      writeFileSync(join(dir, 'npm'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
      writeFileSync(join(dir, 'package.json'), '{"version":"0.10.0"}');
      for (const version of ['0.9.0', '0.10.0']) writeFileSync(join(dir, `norikv-${version}.tgz`), '');
      const command = image.install.split(' && npm cache')[0]!.replaceAll('/tmp/norikv', dir);
      const run = (PACKAGE: string) =>
        String(spawnSync('/bin/sh', ['-c', command], { env: { PATH: dir, PACKAGE } }).stdout);
      expect(run('')).toBe(`install --global ${dir}/norikv-0.10.0.tgz\n`);
      expect(run('other.tgz')).toBe('install --global other.tgz\n');
    });
  });

  test('start on their open addresses only with certificates, or with the consent that compose.yaml gives', async () => {
    const load = (env: Environment) =>
      loadConfig({ flags: {}, env: { ...image.env, ...env }, readText: async () => '' });
    await expect(load({})).rejects.toThrow('--insecure');
    for (const { environment } of Object.values(services)) {
      const env = Object.fromEntries(Object.entries(environment).map(([name, value]) => [name, String(value)]));
      expect((await load(env)).config.insecure).toBe(true);
    }
  });

  test('of compose.yaml do not build the same tag twice', () => {
    const tags = Object.values(services).flatMap(({ image: tag }) => tag ?? []);
    expect(tags).toEqual([...new Set(tags)]);
  });

  test('of compose.yaml publish the ports that their nodes listen on, to this machine only', () => {
    for (const [name, { environment, ports }] of Object.entries(services)) {
      const listening = [environment.NORIKV_RPC_ADDR, environment.NORIKV_HTTP_ADDR].map((each) => each!.split(':')[1]);
      expect(ports, name).toEqual(listening.map((port) => `127.0.0.1:${port}:${port}`));
    }
  });

  test('of compose.yaml and compose.secure.yaml form a cluster, pass their health checks, and stop', {
    timeout: 2 * TIMEOUT_MS,
  }, async () => {
    await withDirectory(async (dir) => {
      // Each node gets its own loopback address, so that the ports need not change.
      const net = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}`;
      const names = Object.keys(services);
      const secure = readCompose('compose.secure.yaml');
      const { rootToken } = await initCaDirectory(join(dir, 'certs'));
      for (const [i, name] of names.entries()) {
        await writeNodeDirectory(join(dir, 'certs'), name, { hosts: [`${net}.${i + 1}`] });
        expect(secure[name]!.volumes).toEqual([`../certs/${name}:/certs:ro`]);
      }
      const started = names.map((name, i) => {
        const at = (text: string): string =>
          text
            .replace(/\bdb(\d)(?=:)/g, `${net}.$1`)
            .replace(/0\.0\.0\.0|127\.0\.0\.1/g, `${net}.${i + 1}`)
            .replace(/^\/data$/, join(dir, name))
            .replace(/^\/certs$/, join(dir, 'certs', name));
        const env = { ...image.env, ...services[name]!.environment, ...secure[name]!.environment };
        return runContainer(image.command, { ...env, NORIKV_TOKEN: rootToken }, at);
      });
      containers.push(...started);
      expect(await started[0]!.exec([ENTRY, 'init']), started[0]!.log()).toMatchObject({ code: 0 });
      for (const { exec, log } of started) {
        await vi.waitFor(async () => expect((await exec(image.healthCheck)).code, log()).toBe(0), {
          timeout: TIMEOUT_MS,
        });
      }
      expect(await started[0]!.exec([ENTRY, 'put', 'user:42', 'alice'])).toMatchObject({ code: 0 });
      expect(await started[2]!.exec([ENTRY, 'get', 'user:42'])).toMatchObject({ code: 0, text: 'alice\n' });
      expect(await Promise.all(started.map((each) => each.stop()))).toEqual([0, 0, 0]);
      expect((await started[0]!.exec(image.healthCheck)).code).toBe(1);
    });
  });
});
