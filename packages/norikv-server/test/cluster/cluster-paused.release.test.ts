// A paused leader (SIGSTOP) keeps its connections open and never responds. The client must fail over as soon as other
// nodes report a new leader. Pings are disabled, so that they cannot trigger the failover.

import { sleep } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, test } from 'vitest';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';

test('operations that wait at a paused leader are applied once by its successor', { timeout: 180_000 }, async () => {
  const cluster = await ServerCluster.start({
    nodes: 3,
    plain: true,
    args: [...NO_BALLAST, ...MANY_GROUPS, ...SPREAD],
  });
  const client = await NoriClient.connect({
    endpoints: cluster.endpoints,
    pingIntervalMs: 600_000,
    timeoutMs: 60_000,
  });
  try {
    const keys = Array.from({ length: 60 }, (_, i) => `counter ${i}`);
    // Each write is conditional on the previous version, so a duplicate would fail.
    const count = async (key: string, times: number): Promise<void> => {
      for (let i = 0; i < times; i++) {
        const found = await client.get(key);
        const value = found === undefined ? 0 : Number(new TextDecoder().decode(found.value));
        const condition = found === undefined ? { ifAbsent: true } : { ifVersion: found.version };
        await client.put(key, String(value + 1), condition);
      }
    };
    await Promise.all(keys.map((key) => count(key, 3)));
    const under = Promise.all(keys.map((key) => count(key, 20)));
    await sleep(20);
    cluster.node(2)!.signal('SIGSTOP');
    await under;
    const found = await Promise.all(keys.map((key) => client.get(key)));
    expect(found.map((each) => new TextDecoder().decode(each!.value))).toEqual(keys.map(() => '23'));
    cluster.node(2)!.signal('SIGCONT');
    await Promise.all(keys.map((key) => count(key, 3)));
    expect(client.stats().failed).toBe(0);
  } finally {
    await client.close();
  }
});
