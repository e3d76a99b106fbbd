// The procedures of docs/operations/encryption.md, on a cluster of the last release without encryption.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { sleep } from 'nori-testkit';
import { expect } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { filesWith, idOf, KEY_A, KEY_B } from '../encryption-keys.js';
import { NodeProcess } from '../node-process.js';
import { type ReleasedCluster, startReleased, testWith, untilReady } from './upgrade-under-load.js';

const COMMIT = '5b7106a6';
const MARKER = 'a-marker-in-the-data';
const WAIT = { timeout: 120_000, interval: 500 };

const encryptAndRotate = async ({ one, released, binary }: ReleasedCluster): Promise<void> => {
  const keyFile = join(one.dir, 'data.key');
  const roll = async (keys, numbers = one.numbers) => {
    writeFileSync(keyFile, keys.join('\n'), { mode: 0o600 });
    for (const number of numbers) {
      await one.upgrade(number, keys.length === 0 ? [] : ['--encryption-key-file', keyFile]);
      await untilReady(one, number);
    }
  };
  const status = async () => (await norikv(['status', '--cluster', '--endpoints', one.rpc(1)])).text;
  const isReleased = () => one.metric(1, `norikv_encryption_key_released{key="${idOf(KEY_A)}"}`);

  const written = Array.from({ length: 2000 }, (_, at) => `cold ${at}`);
  await Promise.all(written.map((key) => released.put(key, `${MARKER} ${key}`)));
  expect(await filesWith(nodeFileSystem, one.dir, MARKER)).not.toEqual([]);
  const failures = [];
  let isDone = false;
  const callers = [released, await one.client({ timeoutMs: 60_000 })].map(async (client, caller) => {
    for (let round = 0; !isDone; round++) {
      const keys = Array.from({ length: 8 }, (_, at) => `${caller} ${round} ${at}`);
      try {
        await Promise.all(keys.map((key) => client.put(key, `${MARKER} ${key}`)));
        written.push(...keys);
        await expectValues(client, [...keys, written[round]]);
      } catch (error) {
        failures.push(error);
      }
      await sleep(20);
    }
  });
  try {
    await roll([]);
    await roll([KEY_A]);
    await expect.poll(status, WAIT).toContain('All data of the cluster is encrypted at rest.');
    const newcomer = await new NodeProcess(one.argumentsOfNew('old'), { binary }).exited;
    expect(newcomer).toMatchObject({ code: 4, log: expect.stringContaining('node old has no encryption key') });
    expect(await filesWith(nodeFileSystem, one.dir, MARKER)).toEqual([]);

    await roll([KEY_B, KEY_A], [1, 2]);
    await expect.poll(status, WAIT).toContain(`Keep encryption key ${idOf(KEY_A)}: it is in use on n3.`);
    await roll([KEY_B, KEY_A], [3]);
    await expect.poll(isReleased, WAIT).toBe(1);
    await expect.poll(status, WAIT).toMatch(/node +n1.*node +n2.*node +n3.*No live data directory needs/s);

    await one.kill(3);
    expect(await status()).toMatch(
      /node +n3\n.*state +[A-Z_]+: .*Keep encryption key \w+: there is no current report from n3/s,
    );
    await expect.poll(isReleased, WAIT).toBe(0);
    const old = NodeProcess.start(join(one.dir, 'n3'), ['--node-id', 'n3'], { binary });
    await expect(old).rejects.toThrow('DATA_DIR_NEWER_FORMAT');
    await roll([KEY_B], [3, 2, 1]);

    await roll(['plaintext', KEY_B], [1]);
    await expect.poll(status, WAIT).toContain(`Keep encryption key ${idOf(KEY_B)}: it is in use on n2, n3.`);
    await one.rollBack(1);
    await untilReady(one, 1);
  } finally {
    isDone = true;
    await Promise.all(callers);
  }
  expect(failures).toEqual([]);
  for (let at = 0; at < written.length; at += 500) await expectValues(released, written.slice(at, at + 500));
  expect(await norikv(['check'], { env: one.commandEnv })).toMatchObject({ code: 0 });
};

const expectValues = async (client, keys) => {
  const values = (await client.getMany(keys)).map((entry) => Buffer.from(entry?.value ?? []).toString());
  expect(values).toEqual(keys.map((key) => `${MARKER} ${key}`));
};

testWith(COMMIT)(`a cluster of ${COMMIT} is encrypted and rotated under load`, { timeout: 600_000 }, async () => {
  const cluster = await startReleased(COMMIT);
  await Promise.race([encryptAndRotate(cluster), cluster.one.broken]);
});
