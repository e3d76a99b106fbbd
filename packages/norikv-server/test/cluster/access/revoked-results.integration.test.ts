// Stored results of a real node, across revocations and restarts.
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startTestCluster } from '../../../src/testing.js';
import { norikv } from '../../cli/norikv.js';

test('a stored result survives a restart, but not the grant for its keys (rule 9)', async () => {
  const cluster = await startTestCluster({ nodes: 1, secure: true, replicationGroups: 1 });
  onTestFinished(() => cluster.close());
  const { endpoints, certsDir, rootToken, client } = cluster;
  const env = { NORIKV_ENDPOINTS: endpoints[0], NORIKV_CERTS_DIR: certsDir, NORIKV_TOKEN: rootToken };
  const added = await norikv(['user', 'add', 'shop', '--write', 'shop:', '--read', 'pay:'], { env });
  const token = /nkv_[\w-]+/.exec(added.text)![0];
  const call = (method: string, bearer: string, body: object) =>
    vi.waitFor(async () => {
      const headers = { 'content-type': 'application/json', authorization: `Bearer ${bearer}` };
      const options = { method: 'POST', headers, ca: readFileSync(join(certsDir!, 'ca.crt')), agent: false };
      const response = await new Promise((resolve, reject) =>
        request(`https://${endpoints[0]}/norikv.v1.${method}`, options, resolve)
          .on('error', reject)
          .end(JSON.stringify(body)),
      );
      const result = await json(response);
      expect(result.code).not.toBe('unavailable');
      return JSON.stringify(result);
    }, 20_000);
  const read = (key: string, ageMs: number) => {
    const identity = { clientId: btoa('0123456789abcdef'), sequence: '1', floor: '1', ageMs };
    return call('Kv/Txn', token, { reads: [btoa(key)], writes: [{ kind: 'KIND_PUT', key: btoa('shop:1') }], identity });
  };
  const restart = async () => {
    await call('Admin/Flush', rootToken!, {});
    await cluster.kill('n1');
    await cluster.restart('n1');
  };

  await client.put('pay:1', 'secret');
  const first = await read('pay:1', 0);
  expect(first).toContain(btoa('secret'));
  expect(await read('shop:2', 1)).toContain('already used this sequence');
  await restart();
  expect(await read('pay:1', 1)).toBe(first);
  expect((await norikv(['user', 'revoke', 'shop', '--read', 'pay:'], { env })).code).toBe(0);
  expect(await read('shop:2', 1)).toContain('the users have changed');
  await restart();
  expect(await read('shop:2', 1)).toContain('the users have changed');
}, 60_000);
