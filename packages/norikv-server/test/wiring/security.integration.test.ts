// A whole node with `certs-dir`.
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from 'nori-io';
import { expect, test, vi } from 'vitest';
import { createCa, DAY_MS } from '../../src/adapters/pki/certificates.js';
import { leafFiles, nodeFiles, writeFiles } from '../adapters/support/certs-dir.js';
import { startSecureNode } from '../adapters/support/secure-node.js';

const ca = await createCa();
const good = await nodeFiles(ca);

test('a node with TLS starts without warnings', async () => {
  const { read, lines } = await startSecureNode(good);
  expect(await read('/metrics')).toContain('norikv_tls_handshakes_total');
  expect(lines.filter((line) => !line.startsWith('info'))).toEqual([]);
});

test('a node reloads by itself, and reports what is wrong with the new files', { timeout: 60_000 }, async () => {
  const { read, lines, certsDir } = await startSecureNode(good, { rpcAdvertise: 'localhost:7447' });
  const dates = { notBeforeMs: Date.now() - 80 * DAY_MS, notAfterMs: Date.now() + 10.5 * DAY_MS };
  writeFiles(certsDir, { ...(await leafFiles(ca, { hosts: ['127.0.0.1'], ...dates })), 'root-token.sha256': 'junk' });
  chmodSync(join(certsDir, 'tls.key'), 0o644);
  const expected = [
    /"CERTIFICATE_EXPIRES".*expires in 10 days/,
    /"RELOAD_FAILED".*root-token.sha256:1/,
    /"CERTIFICATE_LACKS_HOST".*advertised host localhost/,
  ];
  await vi.waitFor(
    async () => {
      const health = await read('/health');
      for (const problem of expected) expect(health).toMatch(problem);
    },
    { timeout: 50_000, interval: 250 },
  );
  expect(lines.filter((line) => line.startsWith('warn'))).toEqual([
    expect.stringMatching(/Kept the previous credentials: .*root-token.sha256:1/),
    ...(process.platform === 'win32' ? [] : [expect.stringMatching(/can read .*tls.key. Restrict it with chmod 600/)]),
    expect.stringMatching(/does not cover the advertised host localhost.*`norikv cert node ID HOST...`/),
  ]);
});

test.each([
  ['certificate', 'require', 503],
  ['CA', 'require', 503],
  ['certificate', 'prefer', 200],
] as const)(
  'with an expired %s and tls=%s, /readyz is %i until the renewal',
  { timeout: 60_000 },
  async (what, tls, status) => {
    const short = { notAfterMs: Date.now() + DAY_MS };
    const files = what === 'CA' ? await nodeFiles(await createCa(short)) : await nodeFiles(ca, short);
    let aheadMs = 0;
    const clock = { ...systemClock, now: () => Date.now() + aheadMs };
    const { node, certsDir } = await startSecureNode(files, { tls }, clock);
    const probe = async () => (await fetch(`http://${node.httpAddress}/readyz`)).status;
    expect(await probe()).toBe(200);
    aheadMs = 2 * DAY_MS;
    expect(await probe()).toBe(status);
    writeFiles(certsDir, good);
    await expect.poll(probe, { timeout: 50_000 }).toBe(200);
  },
);

test('a node does not start with bad credentials or contradictory modes', async () => {
  await expect(startSecureNode({ 'ca.crt': ca.cert })).rejects.toMatchObject({ code: 'INVALID_CREDENTIALS' });
  await expect(startSecureNode(good, { certsDir: '', tls: 'require' })).rejects.toMatchObject({
    code: 'INVALID_CONFIG',
  });
});

test('with tls=off, a node ignores certs-dir', async () => {
  const { node } = await startSecureNode({ 'tls.crt': 'junk' }, { tls: 'off' });
  expect((await fetch(`http://${node.httpAddress}/kv/k`, { method: 'PUT', body: 'v' })).status).toBe(200);
});
