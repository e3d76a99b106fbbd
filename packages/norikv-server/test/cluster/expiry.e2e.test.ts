// A key that was read as expired never reappears, because expiry follows the group's replicated time and not a node's
// clock. A leader with a fast clock and a full disk cannot advance that time, and must not respond as if it had.
import { afterEach, expect, test } from 'vitest';
import { keyLedBy, readAt, readsOf } from './led-key.js';
import { ServerCluster } from './server-cluster.js';

const TIMEOUT_MS = 150_000;
/** Longer than the test, and shorter than the clock's jump. */
const TTL_MS = 600_000;
const AHEAD_MS = 1_000_000;

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

test('a key that a leader with a fast clock and a full disk reports as expired stays expired after failover', {
  timeout: 400_000,
}, async () => {
  const one = (cluster = await ServerCluster.start({ nodes: 3, args: ['--max-clock-skew-ms', '0'] }));
  const client = await one.client();
  const lasting = await keyLedBy(one, 1);
  // The hash tag puts both keys in one shard.
  const key = `{${lasting}} short-lived`;
  await client.put(key, 'short-lived', { ttlMs: TTL_MS, timeoutMs: TIMEOUT_MS });
  await one.inject(1, { clock: { jumpMs: AHEAD_MS } });
  // The jump invalidates the lease, so wait for a new one.
  const before = await readsOf(one, 1, 'lease');
  while ((await readsOf(one, 1, 'lease')) === before) await readAt(one, 1, lasting, 'lease');
  await one.inject(1, { disk: 'full' });
  // Keep its proposals from reaching the followers.
  for (const link of one.linksOf(1)) link.mode = 'held';
  const responses = await Promise.all(Array.from({ length: 20 }, () => readAt(one, 1, key, 'lease')));
  await one.kill(1);
  const found = await client.get(key, { consistency: 'linearizable', timeoutMs: TIMEOUT_MS });
  // The reads usually fail. If one reported the key as absent, it must stay absent.
  if (responses.some(({ status }) => status === 404)) expect(found).toBeUndefined();
});
