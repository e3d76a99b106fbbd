// Rotations with `norikv key`, against a node and its backups.
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from 'nori-testkit';
import { expect, test } from 'vitest';
import { launchNode } from '../cluster/launch.js';
import { KEY_A } from '../encryption-keys.js';
import { newDestination, norikv, withDirectory } from './norikv.js';

const succeeds = async (...args: string[]) => {
  const { code, text, stderr } = await norikv([...args, '-o', 'json']);
  expect(code, stderr).toBe(0);
  return JSON.parse(text);
};

const fails = async (code: number, message: string, ...args: string[]) =>
  expect(await norikv(args)).toMatchObject({ code, stderr: expect.stringContaining(message) });

test('a key is dropped only once its node, directory or backups do not need it', { timeout: 240_000 }, () =>
  withDirectory(async (dir) => {
    const names = ['data', 'copy', 'backups', 'data.key', 'stale.key', 'backup.key'];
    const [data, copy, backups, dataKey, staleKey, backupKey] = names.map((name) => join(dir, name));
    const { keyId: oldId } = await succeeds('key', 'new', dataKey);
    const { keyId: oldBackupId } = await succeeds('key', 'new', backupKey);
    writeFileSync(staleKey, readFileSync(dataKey));
    await fails(1, 'ALREADY_EXISTS', 'key', 'new', dataKey);
    expect(readFileSync(dataKey)).toEqual(readFileSync(staleKey));

    let node = await launchNode(data, ['--encryption-key-file', dataKey]);
    const at = () => ['--endpoints', node.rpc];
    const backUp = (...flags: string[]) =>
      succeeds('backup', newDestination(backups), '--encryption-key-file', backupKey, ...at(), ...flags);
    try {
      await succeeds('put', 'a', '1', ...at());
      await backUp();
      const { keyId: newId } = await succeeds('key', 'add', dataKey);
      await succeeds('key', 'add', backupKey);
      await backUp();
      await fails(1, 'KEY_IN_USE', 'key', 'drop', dataKey, oldId, ...at());
      await fails(1, 'needed by backup b1', 'key', 'drop', backupKey, oldBackupId, '--backups', backups);
      await fails(1, `no key of ${backupKey} is in use`, 'key', 'drop', backupKey, oldBackupId, ...at());
      await fails(1, `no key of ${dataKey} is in use`, 'key', 'drop', dataKey, oldId, '--backups', backups);
      await fails(1, 'is the current key', 'key', 'drop', dataKey, newId, '--force');
      await fails(2, 'id: give 8 to 32 digits', 'key', 'drop', dataKey, KEY_A, '--force');
      await node.kill();
      await fails(1, 'Cannot tell', 'key', 'drop', dataKey, oldId, ...at());
      cpSync(data, copy, { recursive: true, filter: (path) => !path.includes('LOCK') });

      node = await launchNode(data, ['--encryption-key-file', dataKey]);
      await eventually(() => fails(1, `lacks key ${newId}`, 'key', 'check', staleKey, ...at()), { timeoutMs: 30_000 });
      await succeeds('key', 'check', dataKey, '--data-dir', copy, ...at());
      await fails(1, 'KEY_IN_USE', 'key', 'drop', dataKey, oldId, '--data-dir', copy);
      await fails(1, 'not the data directory', 'key', 'drop', dataKey, oldId, '--data-dir', backups);
      const drop = ['key', 'drop', dataKey, oldId.slice(0, 8), '--data-dir', data];
      await eventually(() => succeeds(...drop, ...at()), { timeoutMs: 60_000 });
      await fails(3, 'has no key', ...drop);
      await node.kill();

      node = await launchNode(data, ['--encryption-key-file', dataKey]);
      await backUp('--keep-days', '0');
      await succeeds('key', 'drop', backupKey, oldBackupId, '--backups', backups);
      await succeeds('key', 'check', backupKey, '--backups', backups);
      expect((await norikv(['get', 'a', ...at()])).text).toContain('1');
    } finally {
      await node.kill();
    }
  }),
);
