// No file of an encrypted cluster ever holds a stored key or value, whatever writes it.
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { nodeFileSystem } from 'nori-io';
import { sleep } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { directoryWith } from '../adapters/support/certs-dir.js';
import { newDestination, norikv } from '../cli/norikv.js';
import { filesBelow, filesWith, idOf, KEY_A, KEY_B, KEY_C } from '../encryption-keys.js';
import { launchNode } from './launch.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';
import { untilReady } from './upgrade-under-load.js';

const MARKER = 'a-marker-in-the-data';
const KEYS = Array.from({ length: 1500 }, (_, at) => `${at} ${MARKER}`);
const WAIT = { timeout: 120_000, interval: 200 };

test('load, snapshots, repair, backup, restore and a kill leave no marker', { timeout: 400_000 }, async () => {
  const keys = directoryWith({ a: KEY_A, b: KEY_B, backup: KEY_C });
  const args = [
    ...[...NO_BALLAST, '--replication-groups', '3', '--log-segment-mb', '4', '--history-mb', '0'],
    ...['--scrub-interval-s', '1', '--snapshot-mb-per-s', '1', '--encryption-key-file', `${keys}/a`],
  ];
  const one = await ServerCluster.start({ nodes: 3, args });
  onTestFinished(() => one.close());
  const [temp, repository, restored] = ['tmp', 'backups', 'restored'].map((name) => `${one.dir}/${name}`);
  mkdirSync(temp);
  const run = async (...words) => {
    const { code, stderr } = await norikv(words, { env: { ...one.commandEnv, TMPDIR: temp } });
    expect(code, stderr).toBe(0);
  };

  const [seen, leaked] = [new Set(), new Set()];
  let isDone = false;
  const watchTemporaryFiles = async () => {
    const dirs = [temp, restored, ...one.numbers.map((number) => `${one.dir}/n${number}/store-0/snapshots`)];
    for (; !isDone; await sleep(10)) {
      for (const files of await Promise.all(dirs.map((dir) => filesBelow(nodeFileSystem, dir)))) {
        for (const [path, bytes] of files) (bytes.includes(MARKER) ? leaked : seen).add(path);
      }
    }
  };
  const watching = watchTemporaryFiles();
  try {
    const client = await one.client({ timeoutMs: 60_000 });
    const write = (some) =>
      Promise.all(some.map((key) => client.put(key, MARKER + randomBytes(1500).toString('base64'))));
    await write(KEYS);
    const flush = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    for (const number of one.numbers) await fetch(`http://${one.rpc(number)}/norikv.v1.Admin/Flush`, flush);

    await one.kill(3);
    rmSync(`${one.dir}/n3`, { recursive: true });
    await one.upgrade(3, ['--encryption-key-file', `${keys}/b`]);
    await untilReady(one, 3);

    const tables = `${one.dir}/n2/store-0/tables`;
    for (const name of readdirSync(tables).filter((each) => each.endsWith('.sst'))) {
      const bytes = readFileSync(`${tables}/${name}`);
      bytes[bytes.length >> 1] ^= 1;
      if (bytes.length > 100_000) writeFileSync(`${tables}/${name}`, bytes, { flag: 'r+' });
    }
    await expect.poll(async () => (await one.fetch(2, '/health')).text(), WAIT).toContain('REPLICA_REPAIRED');
    await run('check');

    const backupKey = ['--encryption-key-file', `${keys}/backup`];
    await run('backup', newDestination(repository), ...backupKey);
    await write(KEYS.slice(0, 100));
    await run('backup', repository, ...backupKey);
    await Promise.all(one.numbers.map((number) => one.kill(number)));
    await run('verify', repository, ...backupKey);
    const target = ['--data-dir', restored, '--data-encryption-key-file', `${keys}/b`];
    await run('restore', repository, '--copy', ...backupKey, ...target, '--replication-groups', '2');
  } finally {
    isDone = true;
    await watching;
  }
  await expect(launchNode(restored)).rejects.toThrow(`needs the encryption key ${idOf(KEY_B)}`);
  const node = await launchNode(restored, ['--encryption-key-file', `${keys}/b`, '--log-segment-mb', '4']);
  const client = await NoriClient.connect({ endpoints: [node.rpc], timeoutMs: 60_000 });
  expect(await client.count({}).finally(() => client.close())).toBe(KEYS.length);
  await node.kill();

  expect([...seen]).toContainEqual(expect.stringContaining('/snapshots/'));
  expect([...leaked, ...(await filesWith(nodeFileSystem, one.dir, MARKER))]).toEqual([]);
});
