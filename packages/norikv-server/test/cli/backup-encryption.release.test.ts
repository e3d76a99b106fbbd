// The backup commands with encryption keys, against an encrypted node.
import { once } from 'node:events';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { eventually } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, test } from 'vitest';
import { launchNode } from '../cluster/launch.js';
import { filesBelow, filesWith, idOf, KEY_A, KEY_B, KEY_C } from '../encryption-keys.js';
import { launch, newDestination, norikv, withDirectory } from './norikv.js';

const MARKER = 'Qx7-marker-Zp2';

const succeeds = async (...args) => {
  const { code, text, stderr } = await norikv(args);
  expect(code, stderr).toBe(0);
  return text + stderr;
};

const fails = async (message, ...args) =>
  expect(await norikv(args)).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });

test('encrypted backups are followed, verified, pruned, exported and restored', { timeout: 180_000 }, () =>
  withDirectory(async (dir) => {
    const [dest, temp, restored] = ['backups', 'temp', 'restored'].map((name) => join(dir, name));
    const [dataKey, key, wrongKey] = [KEY_A, KEY_B, KEY_C].map((text, at) => {
      writeFileSync(join(dir, `${at}.key`), `\uFEFF${text}\r\n\r\n`, { mode: 0o600 });
      return ['--encryption-key-file', join(dir, `${at}.key`)];
    });
    const node = await launchNode(join(dir, 'data'), dataKey);
    const client = await NoriClient.connect({ endpoints: [node.rpc] });
    const backup = ['backup', newDestination(dest), '--endpoints', node.rpc];
    try {
      // More than a pipe holds, so that the export below is still running when it is killed.
      await Promise.all(Array.from({ length: 100 }, (_, i) => client.put(`${MARKER}${i}`, MARKER.repeat(3000))));
      await fails('encrypts its data', ...backup);
      expect(existsSync(join(dest, 'backups'))).toBe(false);
      await succeeds(...backup, '--unencrypted');
      await fails('BACKUP_UNENCRYPTED', 'verify', dest, ...key);
      await fails('BACKUP_UNENCRYPTED', 'restore', dest, '--copy', '--data-dir', restored, ...key);

      await client.put('step', 'first');
      expect(await succeeds(...backup, ...key)).toContain('the encryption key has changed');
      await client.put('step', 'second');
      const follower = launch([...backup, '--follow'], { NORIKV_BACKUP_ENCRYPTION_KEY_COMMAND: `cat '${key[1]}'` });
      const [line] = await once(follower.stdout, 'data');
      follower.kill();
      await once(follower, 'close');
      expect(String(line)).toMatch(new RegExp(`b3 .* incremental.* ${idOf(KEY_B)}`));
      await fails(idOf(KEY_B), ...backup);
      await fails('take one backup with --full', ...backup, ...wrongKey, '--keep-days', '0');
      const other = ['backup', newDestination(join(dir, 'other')), '--endpoints', node.rpc];
      await succeeds(...other, ...key);
      expect(await succeeds(...other, ...wrongKey, '--full')).toContain('WARNING: The latest backup needs key');
      await succeeds(...other, ...wrongKey);
      const stray = { NORIKV_BACKUP_KEY_FILE: key[1] };
      expect(await norikv(other, { env: stray })).toMatchObject({
        stderr: expect.stringContaining('unknown variable'),
      });
      expect(await norikv([...other, '--unencrypted'])).toMatchObject({ code: 0 });
      const plain = ['restore', other[1], '--copy', '--data-dir', join(dir, 'plain'), '--data-unencrypted'];
      expect(await norikv(plain)).toMatchObject({ code: 0 });
      for (const name of ['other', 'plain']) rmSync(join(dir, name), { recursive: true });
      const generating = ['--encryption-key-command', 'sh -c "head -c 32 /dev/urandom | base64"'];
      for (const command of [
        [...backup, '--keep-days', '0'],
        ['recover', dest, '--lost', 'n2', '--endpoints', node.rpc],
      ]) {
        const refusal = { code: 2, stderr: expect.stringContaining('not generate one') };
        expect(await norikv([...command, ...generating])).toMatchObject(refusal);
      }
    } finally {
      await client.close();
      await node.kill();
    }
    expect(await succeeds('backup', 'list', dest)).toMatch(new RegExp(`b1 .* plaintext\nb2 .* ${idOf(KEY_B)}`));
    expect(await succeeds('verify', dest)).toMatch(/only by their hashes.*: b2\.\.b3/);
    expect(await succeeds('verify', dest, ...key)).toMatch(/Whole: b1\.\.b3\nNot encrypted.*: b1\n/);
    await fails(`KEY_MISSING: Backup b3 is encrypted with key ${idOf(KEY_B)}`, 'verify', dest, ...wrongKey);
    await fails(idOf(KEY_B), 'restore', dest, '--copy', '--data-dir', restored);
    expect(existsSync(restored)).toBe(false);
    await fails('RESTORE_REFUSED', 'restore', dest, '--copy', '--data-dir', restored, ...key);
    await fails('--data-unencrypted', 'restore', dest, '--copy', '--at', 'b1', '--data-dir', restored);
    await fails('The users come from backup b3', 'restore', dest, '--at', 'b1', '--replace', '--data-dir', restored);
    expect(existsSync(restored)).toBe(false);
    const target = ['--data-dir', restored, '--data-encryption-key-file', dataKey[1], '--replication-groups', '5'];
    expect(await succeeds('restore', dest, '--copy', '--at', 'b2', ...target, ...key)).toContain(dataKey.join(' '));
    await succeeds('backup', 'prune', dest, '--keep-days', '0');
    expect(await succeeds('export', '--from', dest, '--prefix', 'step', ...key)).toContain('second');

    mkdirSync(temp);
    const exporter = launch(['export', '--from', dest, '--temp-dir', temp, ...key]);
    await once(exporter.stdout, 'readable');
    exporter.kill('SIGKILL');
    await once(exporter, 'exit');
    expect([...(await filesBelow(nodeFileSystem, temp)).keys()].join()).toContain('.sst');
    expect(await filesWith(nodeFileSystem, dir, MARKER)).toEqual([]);

    const copy = await launchNode(restored, dataKey);
    const value = await eventually(() => succeeds('get', 'step', '--endpoints', copy.rpc)).finally(() => copy.kill());
    expect(value).toContain('first');
  }),
);
