// norikv prepare. test/docs/production-page.release.test.ts installs and runs its folders.
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { expect, test } from 'vitest';
import { hasReleased, RELEASES } from '../../../../scripts/releases.mjs';
import { lacking } from '../../../../test/support/prerequisites.js';
import { writeNodeDirectory } from '../../src/adapters/pki/ca-directory.js';
import { generateToken } from '../../src/adapters/users/tokens.js';
import { digestOf } from '../../src/cli/prepare/history.js';
import { parseNodes } from '../../src/cli/prepare.js';
import { filesBelow, KEY_A } from '../encryption-keys.js';
import { norikv, withDirectory } from './norikv.js';

test('nodes are named by their hosts, or as ID=HOST', () => {
  expect(parseNodes(['DB1.internal, b=10.0.0.2\r', 'c=[fd00::3]', 'd=fd00::4'])).toEqual([
    { nodeId: 'db1', host: 'db1.internal' },
    { nodeId: 'b', host: '10.0.0.2' },
    { nodeId: 'c', host: 'fd00::3' },
    { nodeId: 'd', host: 'fd00::4' },
  ]);
  for (const text of ['10.0.0.1', 'a.x a.y', 'a=x b=x', 'a=x A=y', 'x:7000', 'a=*.x', '../a=x', '..=x', 'a=', '=x']) {
    expect(() => parseNodes([text]), text).toThrow(expect.objectContaining({ code: 'USAGE' }));
  }
});

test('a repeated run keeps secrets and edits, and a refusal changes nothing', { timeout: 120_000 }, () =>
  withDirectory(async (cwd) => {
    const [path, files] = [(name: string) => join(cwd, name), () => filesBelow(nodeFileSystem, cwd)];
    const read = (name: string): string => readFileSync(path(name), 'utf8');
    const run = async (...args: string[]) => expect(await norikv(args, { cwd })).toMatchObject({ code: 0, stderr: '' });
    const refuses = async (problem: string, ...args: string[]): Promise<void> => {
      const before = await files();
      expect((await norikv(['prepare', ...args], { cwd })).stderr).toContain(problem);
      expect(await files()).toEqual(before);
    };
    await refuses('no nodes yet');
    await refuses('needs a destination', 'a=127.0.0.1', '--continuous');
    await refuses('need backup.token', 'a=127.0.0.1', '--backup-to', '/mnt/b');
    await run('prepare', 'a=127.0.0.1', '2=::1');
    const first = await files();
    await run('prepare', 'a=127.0.0.1', '2=::1');
    expect(await files()).toEqual(first);
    for (const name of ['data.key', 'nodes/a', 'nodes/a/data.key']) expect(statSync(path(name)).mode & 0o077).toBe(0);
    expect([...first.keys()].filter((name) => /nodes.*(ca\.key|root\.token|backup\.key)/.test(name))).toEqual([]);

    await refuses('already node a at 127.0.0.1', 'a=127.0.0.9');
    renameSync(path('data.key'), path('moved'));
    await refuses('data.key is missing');
    writeFileSync(path('data.key'), KEY_A);
    await refuses('key add data.key --from nodes/2/data.key');
    for (const id of ['2', 'a']) writeFileSync(path(`nodes/${id}/data.key`), `plaintext\n${read('moved')}`);
    await refuses('key add data.key --from nodes/2/data.key');
    renameSync(path('moved'), path('data.key'));
    const yaml = read('nodes/a/norikv.yaml');
    appendFileSync(path('nodes/a/norikv.yaml'), 'wrkers: 2\n');
    await refuses('nodes/a/norikv.yaml');

    writeFileSync(path('nodes/a/norikv.yaml'), `\uFEFF${yaml}`, 'utf16le');
    await refuses('nodes/a/norikv.yaml is not UTF-8');

    const edited = `${yaml}# mine\nzone: r1\nmemory-budget: 512GiB\n`;
    writeFileSync(path('nodes/a/norikv.yaml'), `\uFEFF${edited.replaceAll('\n', '\r\n')}`);
    writeFileSync(path('backup.token'), generateToken().text);
    await run('key', 'add', 'data.key');
    expect((await norikv(['prepare', 'c=127.0.0.3'], { cwd })).stderr).toMatch(/Not copied.*zone, memory-budget/);
    // As release 0.8.0 has left an initial member and an added node.
    const added = read('nodes/c/norikv.yaml');
    expect(added).not.toContain('expect');
    appendFileSync(path('nodes/a/norikv.yaml'), 'bootstrap: never\n');
    writeFileSync(path('nodes/c/norikv.yaml'), added.replace('certs-dir', '  - 127.0.0.3:7449\nbootstrap: never\n$&'));
    expect((await norikv(['prepare'], { cwd })).stderr).toContain('Removed the setting bootstrap from nodes/a');
    for (const dest of ['/mnt/b', 's3://b/c']) await run('prepare', '--backup-to', dest);
    expect(['a', 'c'].map((id) => read(`nodes/${id}/norikv.yaml`))).toEqual([edited, added]);
    expect(existsSync(path('cluster-id'))).toBe(true);
    expect(read('nodes/a/data.key')).toBe(read('data.key'));
    expect(read('nodes/2/norikv-backup.env').match(/DEST.*/g)).toEqual(['DEST=s3://b/c']);
    expect(['2', 'a'].map((id) => existsSync(path(`nodes/${id}/backup.key`)))).toEqual([true, false]);
  }),
);

test(
  'it renews certificates and unedited units, and notices secrets from before a rotation',
  { timeout: 120_000 },
  () =>
    withDirectory(async (cwd) => {
      const path = (name: string): string => join(cwd, name);
      const prepare = async (...args: string[]) => (await norikv(['prepare', ...args], { cwd })).stderr;
      const endIn = (days: number) => {
        const notAfterMs = Date.now() + days * 86_400_000;
        return writeNodeDirectory(path('certs'), 'a', { notAfterMs, notBeforeMs: notAfterMs - 365 * 86_400_000 });
      };
      await prepare('a=127.0.0.1');
      await endIn(-1);
      appendFileSync(path('nodes/a/norikv.service'), 'Nice=1\n');
      mkdirSync(path('nodes/a/norikv.service.d'));
      writeFileSync(path('nodes/a/norikv.service.d/nice.conf'), '[Service]\r\nNice=1\r\n');
      expect(await prepare()).toMatch(/^Renewed the certificate of a, which expired.*\n.*norikv.service was edited/);
      expect(readFileSync(path('nodes/a/norikv.service'), 'utf8')).toContain('Nice=1');
      expect(readFileSync(path('nodes/a/norikv.service.d/nice.conf'), 'utf8')).toBe('[Service]\nNice=1\n');
      rmSync(path('nodes/a/norikv.service'));

      cpSync(path('certs'), path('stored'), { recursive: true });
      await norikv(['cert', 'rotate', 'root-token', 'add'], { cwd });
      await endIn(20);
      expect(await prepare()).toMatch(/^Renewed the certificate of a, which expires[^\n]*\n$/);
      cpSync(path('stored'), path('certs'), { recursive: true });
      expect(await prepare()).toContain('root-token.sha256 is an earlier version');
      expect(await prepare('--allow-older')).toBe('');

      await endIn(-1);
      rmSync(path('certs/ca.key'));
      expect(await prepare()).toMatch(/FAILED_PRECONDITION: The certificate of a expired.*at your CA/);
    }),
);

const lacksHistory = lacking(
  RELEASES.every(({ commit }) => hasReleased(commit)),
  'fetch the git history',
);

test.skipIf(lacksHistory)('the units of every release count as unedited', () => {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: new URL('../../../..', import.meta.url) });
  const known = readFileSync(new URL('../../../../deploy/released-units.sha256', import.meta.url), 'utf8');
  for (const { commit } of RELEASES) {
    for (const unit of String(git('ls-tree', '--name-only', commit, 'deploy/')).match(/.*\.(service|timer)$/gm) ?? []) {
      expect(known, `${unit} of ${commit}`).toContain(digestOf(git('show', `${commit}:${unit}`)));
    }
  }
});

test('an added node gets the settings and drop-ins that all others share', { timeout: 60_000 }, () =>
  withDirectory(async (cwd) => {
    const path = (id: string, name = 'norikv.yaml'): string => join(cwd, 'nodes', id, name);
    const dropIn = 'norikv.service.d/limits.conf';
    await norikv(['prepare', 'a=127.0.0.1', 'b=127.0.0.2'], { cwd });
    for (const [id, own] of [
      ['a', 'history-mb: 64'],
      ['b', 'history-mb: 32'],
    ]) {
      const yaml = readFileSync(path(id), 'utf8').replace(/^encryption-key-file.*/m, 'encryption-key-command: cat k');
      writeFileSync(path(id), `${yaml.replace('/var/lib', '/ssd')}Replace-After-S: 3600 # long\nzone: z\n${own}\n`);
      mkdirSync(path(id, 'norikv.service.d'));
      writeFileSync(path(id, dropIn), '[Service]\n');
    }
    expect((await norikv(['prepare', 'c=127.0.0.3'], { cwd })).stderr).toMatch(/Not copied to c.*: zone, history-mb\./);
    const yaml = readFileSync(path('c'), 'utf8');
    for (const line of ['replace-after-s: 3600', 'data-dir: /ssd/norikv', 'command: cat k'])
      expect(yaml).toContain(line);
    expect(yaml).not.toMatch(/zone|history|expect|key-file/);
    expect(readFileSync(path('c', dropIn), 'utf8')).toBe('[Service]\n');
  }),
);
