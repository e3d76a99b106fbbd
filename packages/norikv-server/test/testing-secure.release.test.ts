// Secure test clusters, and test clusters in a shell whose variables are meant for another cluster.
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { Credentials, NoriClient } from 'norikv-client';
import { afterEach, expect, test, vi } from 'vitest';
import { startTestCluster } from '../src/testing.js';

const LONG_TIMEOUT = { timeoutMs: 60_000 };

afterEach(() => vi.unstubAllEnvs());

test('a secure cluster needs its token, and survives a partition and a jump in time', async () => {
  const cluster = await startTestCluster({ secure: true, replicationGroups: 24 });
  try {
    const anonymous = NoriClient.connect({ ...cluster.clientOptions, token: '' });
    await expect(anonymous).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
    await cluster.client.put('a', '1', LONG_TIMEOUT);
    cluster.advanceTime(20 * 365 * 86_400_000);
    await cluster.restart('n2');
    await cluster.partition(['n1']);
    await cluster.client.put('a', '2', LONG_TIMEOUT);
    const tls = new Credentials(cluster.clientOptions).connectionOptions(cluster.endpoints[0]!);
    const headers = { authorization: `Bearer ${cluster.rootToken}` };
    const [response] = await once(
      get(`${cluster.httpEndpoints[0]}/kv/a`, { ...tls, headers, agent: false }),
      'response',
    );
    expect((response as IncomingMessage).resume().statusCode).toBe(503);
  } finally {
    await cluster.close();
  }
});

test('a plain cluster ignores the variables', async () => {
  for (const name of ['NORIKV_CERTS_DIR', 'NORIKV_TOKEN', 'NORIKV_TOKEN_FILE']) vi.stubEnv(name, 'of-another-cluster');
  const cluster = await startTestCluster({ nodes: 1, replicationGroups: 24 });
  try {
    expect(await cluster.client.getString('a', LONG_TIMEOUT)).toBeUndefined();
  } finally {
    await cluster.close();
  }
});
