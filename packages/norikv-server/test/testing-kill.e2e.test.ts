// Node.js 24 aborts the whole process if a new HTTP/2 stream reaches a thread that is exiting.
import { once } from 'node:events';
import { connect } from 'node:http2';
import { expect, test } from 'vitest';
import { startTestCluster } from '../src/testing.js';

const GET = { ':method': 'POST', ':path': '/norikv.v1.Kv/Get', 'content-type': 'application/json' };

test('a test node can be killed while clients open HTTP/2 streams', async () => {
  const cluster = await startTestCluster({ nodes: 1, replicationGroups: 24 });
  try {
    await cluster.client.put('a', 'kept');
    for (let round = 0; round < 3; round++) {
      let responses = 0;
      const callers = Array.from({ length: 20 }, async () => {
        const session = connect(`http://${cluster.endpoints[0]}`).on('error', () => {});
        while (!session.destroyed && !session.closed) {
          const stream = session.request(GET).end('{"key":"YQ=="}').resume();
          await once(stream, 'close').catch(() => {});
          responses++;
        }
      });
      await expect.poll(() => responses, { timeout: 60_000 }).toBeGreaterThan(60);
      await cluster.kill('n1');
      await Promise.all(callers);
      await cluster.restart('n1');
    }
    expect(await cluster.client.getString('a', { timeoutMs: 60_000 })).toBe('kept');
  } finally {
    await cluster.close();
  }
});
