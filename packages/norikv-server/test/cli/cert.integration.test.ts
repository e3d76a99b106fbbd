// norikv cert. test/adapters/pki checks the files that it writes.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import { initCaDirectory, writeNodeDirectory } from '../../src/adapters/pki/ca-directory.js';
import { DAY_MS } from '../../src/adapters/pki/certificates.js';
import { parseHosts } from '../../src/cli/cert.js';
import { norikv } from './norikv.js';

const scratch = mkdtempSync(join(tmpdir(), 'norikv-cert-'));
const dir = join(scratch, 'certs');
const cert = (...args: string[]) => norikv(['cert', ...args], { env: { NORIKV_CERTS_DIR: dir } });
const lacksOpenssl = lacking(runs('openssl', 'version'), 'install openssl');
const openssl = (cwd: string, args: string): string =>
  execFileSync('openssl', args.split(' '), { cwd, encoding: 'utf8', stdio: 'pipe' });

beforeAll(async () => {
  expect(await cert('init')).toMatchObject({ code: 0, stderr: '' });
  expect((await cert('node', 'db1', 'db1.internal:7447')).text).toMatch(
    /db1, db1\.internal, localhost, 127\.0\.0\.1, ::1\n$/,
  );
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

test.skipIf(lacksOpenssl).each(['sslserver', 'sslclient'])('openssl accepts the certificate for %s', (purpose) => {
  expect(openssl(dir, `verify -x509_strict -purpose ${purpose} -CAfile ca.crt db1/tls.crt`)).toBe('db1/tls.crt: OK\n');
});

test.skipIf(lacksOpenssl)('an RSA CA from openssl can sign', async () => {
  const own = join(scratch, 'own');
  await initCaDirectory(own);
  openssl(own, 'req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -subj /O=Shop/CN=CA');
  await writeNodeDirectory(own, 'db1');
  expect(openssl(own, 'verify -CAfile ca.crt db1/tls.crt')).toBe('db1/tls.crt: OK\n');
});

test('show lists certificates without secrets, and reports what a node would refuse', async () => {
  await writeNodeDirectory(dir, 'old', { notAfterMs: Date.now() - DAY_MS });
  const notAfterMs = Date.now() + 2.5 * DAY_MS;
  await writeNodeDirectory(dir, 'fresh', { notAfterMs });
  await writeNodeDirectory(dir, 'soon', { notBeforeMs: Date.now() - 30 * DAY_MS, notAfterMs });
  const { code, text, stderr } = await cert('show');
  expect(text).toMatch(
    /db1.tls\.crt +"CN=db1" +"CN=NoriKV CA \w+" +[\d-]+ +db1 db1\.internal localhost 127\.0\.0\.1 ::1\n/,
  );
  expect(text).toMatch(/WARNING: \S+soon.tls\.crt expires in 2 days/);
  expect(text).not.toMatch(/WARNING: \S+fresh/);
  expect(stderr).toMatch(/^norikv: INVALID_CREDENTIALS: \S+old.tls\.crt expired at .*norikv cert node old.*\n$/);
  expect(code).toBe(1);
  for (const secret of ['root.token', 'gossip.key'])
    expect(text).not.toContain(readFileSync(join(dir, secret), 'utf8').trim());
  const misnamed = await cert('show', 'db2', '--certs-dir', join(dir, 'db1'), '-o', 'json');
  expect(JSON.parse(misnamed.text).problems).toEqual([expect.stringContaining('is not the certificate of node db2')]);
});

test('the next step that a command prints names the same directory', async () => {
  const { text } = await norikv(['cert', 'rotate', 'gossip-key', 'add', '--certs-dir', dir]);
  expect(text).toContain(`Then run: norikv cert rotate gossip-key promote --certs-dir ${dir}\n`);
});

test('a node ID cannot leave the directory', async () => {
  expect(await cert('node', '../db1')).toMatchObject({ code: 2, stderr: expect.stringContaining('node-id: "../db1"') });
});

test.each([
  [
    ['a,b', ' c\r'],
    ['a', 'b', 'c'],
  ],
  [['https://DB1.Internal.:8080/'], ['db1.internal']],
  [
    ['::1', '[0:0::2]:7447', '[::3]'],
    ['::1', '::2', '::3'],
  ],
  [
    ['*.kv.internal', 'bücher.internal:1'],
    ['*.kv.internal', 'xn--bcher-kva.internal'],
  ],
])('hosts %j are %j', (given, hosts) => expect(parseHosts(given)).toEqual(hosts));

test.each([
  '',
  '0.0.0.0',
  '[::]:7447',
  '10.0.0.256',
  '10.0.0.0/8',
  '*',
  '*.10.0.0.1',
  'a..b',
  'nkv_0123456789ab_secret',
  'fe80::1%eth0',
  'a\u001b[2J',
])('host %j is refused', (host) => expect(() => parseHosts([host])).toThrow(/^host: /));
