// A store's way to three nodes, by the steps of docs/embedded.md and docs/operations/nodes.md.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually, freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { openStore } from '../../src/embedded.js';
import { norikv } from '../cli/norikv.js';
import { NodeProcess } from '../node-process.js';

test('a store is served by a node, opens again, grows to three nodes, and is then refused', async () => {
  const scratch = mkdtempSync(join(tmpdir(), 'norikv-embedded-'));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  const dir = join(scratch, 'data');
  const start = async (dataDir: string, flags: readonly string[] = []): Promise<NodeProcess> => {
    const node = await NodeProcess.start(dataDir, flags);
    onTestFinished(async () => void (await node.kill()));
    return node;
  };
  const store = await openStore(dir);
  const { version } = await store.put('key', 'value', { ttlMs: 3_600_000 });
  const { cursor } = (await store.watch({ key: 'count' }).next()).value;
  await store.increment('count');
  await store.close();

  const alone = await start(dir);
  expect((await norikv(['increment', 'count', '--endpoints', alone.rpc])).code).toBe(0);
  await expect(openStore(dir)).rejects.toMatchObject({ code: 'DATA_DIR_LOCKED' });
  await alone.stop();
  {
    await using again = await openStore(dir);
    expect(await again.increment('count')).toBe(3);
  }

  const addresses = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const nodes: NodeProcess[] = [];
  for (const at of [0, 1, 2]) {
    const ports = ['--gossip-addr', addresses[at], '--peer-addr', addresses[3 + at], '--join', addresses[0]];
    nodes.push(await start(at === 0 ? dir : `${dir}-${at}`, ['--node-id', `n${at + 1}`, ...ports]));
  }
  const endpoints = nodes.slice(1).map(({ rpc }) => rpc);
  const isSafe = () => norikv(['status', '--safe-to-stop', 'n1', '--endpoints', endpoints.join()]);
  await eventually(async () => expect((await isSafe()).code).toBe(0), { timeoutMs: 90_000 });

  await using db = await NoriClient.connect({ endpoints });
  expect(await db.get('key')).toMatchObject({ version, expiresAtMs: expect.any(Number) });
  expect(await db.increment('count')).toBe(4);
  for await (const { changes } of db.watch({ key: 'count', cursor, as: 'text' })) {
    if (changes.length === 0) continue;
    expect(changes[0].value).toBe('1');
    break;
  }
  await nodes[0].stop();
  expect(await db.increment('count')).toBe(5);
  await expect(openStore(dir)).rejects.toMatchObject({
    code: 'DATA_DIR_IN_CLUSTER',
    message: expect.stringContaining('(n2, n3)'),
  });
});
