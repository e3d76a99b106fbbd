import { Keyring } from 'nori-io';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Repository } from '../../src/backup/repository/repository.js';
import { checkRestoreKeys } from '../../src/backup/source-encryption.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { checkKeysToWrite } from '../../src/cli/backup/keys.js';
import { KEY_A } from '../encryption-keys.js';
import { setUp } from './take/set-up.js';

const REFUSAL = { code: 'BACKUP_UNENCRYPTED', message: expect.stringContaining('Node n3 encrypts its data') };

test('a backup records whether any member encrypts, or may still do so, and a prune keeps the record', async () => {
  const { cluster, options, finish, store, writer, list } = await setUp(2);
  const n3 = cluster.nodes[2]!;
  for (const change of [{}, { isEncrypted: true }, { state: 'down' }, { state: 'up', isEncrypted: false }]) {
    Object.assign(n3, change);
    cluster.write();
    await finish(takeBackup(options));
  }
  const records = async () => {
    const repository = await Repository.open(store);
    return Promise.all((await list()).map(async ({ id }) => (await repository.read(id)).backup.isSourceEncrypted));
  };
  expect(await records()).toEqual([undefined, true, true, undefined]);
  await finish(writer.prune(() => 2));
  expect(await records()).toEqual([true, undefined]);
});

test('a plaintext backup is refused if a member other than the contacted one encrypts', async () => {
  const { cluster, options, finish, store, list } = await setUp(2);
  const keys = { current: undefined, keys: [], source: {}, allowsPlaintext: false };
  const layout = await finish(cluster.layout());
  await finish(checkKeysToWrite(keys, store, cluster, layout));
  cluster.nodes[2]!.isEncrypted = true;
  await expect(finish(checkKeysToWrite(keys, store, cluster, layout))).rejects.toMatchObject(REFUSAL);
  await finish(checkKeysToWrite({ ...keys, allowsPlaintext: true }, store, cluster, layout));
  await expect(finish(takeBackup({ ...options, refusesEncryptedSource: true }))).rejects.toMatchObject(REFUSAL);
  expect(await list()).toEqual([]);
});

test.each(['FILE', 'COMMAND'])("a node's key variable _%s gives no plaintext backup", async (ending) => {
  const { cluster, finish, store } = await setUp(2);
  const keys = { current: undefined, keys: [], source: {}, allowsPlaintext: false };
  const layout = await finish(cluster.layout());
  vi.stubEnv(`NORIKV_ENCRYPTION_KEY_${ending}`, 'key');
  onTestFinished(() => vi.unstubAllEnvs());
  await expect(finish(checkKeysToWrite(keys, store, cluster, layout))).rejects.toThrow(`${ending} names a key`);
  await finish(checkKeysToWrite({ ...keys, allowsPlaintext: true }, store, cluster, layout));
});

test('only the backup of an encrypted source needs data keys, which may begin with plaintext', () => {
  const backup = { id: 'b1', isSourceEncrypted: true };
  expect(() => checkRestoreKeys(backup, undefined, false)).toThrow('--data-encryption-key-file');
  checkRestoreKeys(backup, undefined, true);
  checkRestoreKeys(backup, Keyring.from(KEY_A), false);
  checkRestoreKeys(backup, Keyring.from(['plaintext', KEY_A]), false);
  checkRestoreKeys({ id: 'b1' }, undefined, false);
});

test('a key that its source does not give again is refused, unless the source is declared to work once', async () => {
  const { cluster, finish, store } = await setUp(2);
  const layout = await finish(cluster.layout());
  const { current, keys } = Keyring.from(KEY_A);
  const check = (source) => checkKeysToWrite({ current, keys, source, allowsPlaintext: false }, store, cluster, layout);
  await expect(check({ file: '/dev/null' })).rejects.toThrow('--encryption-key-once');
  await check({ file: '/dev/null', once: true });
});
