// Planned changes of leader fail no write, although the results in flight exceed the deduplication table.
import { sleep } from 'nori-testkit';
import { NoriClient as WebClient } from 'norikv-client/web';
import { LIMITS } from 'norikv-protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const CALLERS = 128;
const timeoutMs = 60_000;

test('direct and forwarded transactions with large reads survive a rolling restart', { timeout: 300_000 }, async () => {
  const cluster = await ServerCluster.start({ nodes: 3, args: NO_BALLAST });
  onTestFinished(() => cluster.close());
  const direct = await cluster.client({ timeoutMs });
  const endpoints = cluster.numbers.map((number) => `http://${cluster.rpc(number)}`);
  const forwarded = await WebClient.connect({ endpoints, timeoutMs });
  onTestFinished(() => forwarded.close());
  await direct.put('{t}large', new Uint8Array(LIMITS.txnStoredReadBytesMax));

  const counts: number[] = [];
  const errors: string[] = [];
  let isOver = false;
  const callers = Array.from({ length: CALLERS }, async (_, caller) => {
    const db = caller % 2 === 0 ? direct : forwarded;
    while (!isOver) {
      await db.txn({ reads: ['{t}large'], writes: [{ type: 'increment', key: '{t}count' }] }).then(
        (result) => counts.push(result.ok ? result.writes[0]!.value! : 0),
        (error: unknown) => errors.push(String(error)),
      );
      await sleep(caller);
    }
  });
  try {
    for (const number of cluster.numbers) {
      await cluster.upgrade(number);
      const target = counts.length + 4 * CALLERS;
      await vi.waitUntil(() => counts.length >= target, timeoutMs);
    }
  } finally {
    isOver = true;
    await Promise.all(callers);
  }
  expect(errors).toEqual([]);
  expect(new Set(counts).size).toBe(counts.length);
  expect(await direct.getString('{t}count')).toBe(`${counts.length}`);
});
