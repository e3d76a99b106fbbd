// The CLI as a client of secure nodes. `status` stands for the commands that make their own calls, and `get` for those
// that use the SDK.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createPlainServer } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { gunzipSync } from 'node:zlib';
import { freePorts } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { createCa, DAY_MS, issueCertificate } from '../../src/adapters/pki/certificates.js';
import { generateToken } from '../../src/adapters/users/tokens.js';
import { ENTRY } from '../node-process.js';
import { norikv } from './norikv.js';

const scratch = mkdtempSync(join(tmpdir(), 'norikv-secure-'));
const dataDir = join(scratch, "the user's $cluster");
const certsDir = join(dataDir, 'certs');
const certsFile = (name: string): string => readFileSync(join(certsDir, name), 'utf8');
let basePort: number;
let cluster: Awaited<ReturnType<typeof startCluster>>;
/** The variables after the printed lines have been pasted into a shell. */
let root: Record<string, string>;

const startCluster = async (flags: readonly string[], env: Readonly<Record<string, string>> = {}) => {
  const args = ['cluster', '--nodes', '1', '--base-port', String(basePort), '--data-dir', dataDir, ...flags];
  const child = spawn(ENTRY, args, { env: { PATH: process.env.PATH, ...env } });
  const ended = once(child, 'close');
  let text = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (text += String(chunk)));
  const stop = () => (child.kill('SIGTERM') ? ended : undefined);
  try {
    await vi.waitFor(() => expect(text).toContain('norikv cluster ready'), { timeout: 60_000 });
  } catch (error) {
    await stop();
    throw error;
  }
  return { text, stop };
};

beforeAll(async () => {
  // A node of a local cluster uses four consecutive ports.
  basePort = (await freePorts(4, { consecutive: true }))[0]!;
  cluster = await startCluster(['--secure']);
  const script = `${cluster.text.match(/^export .*$/gm)!.join('\n')}\nenv`;
  const variables = execFileSync('sh', ['-c', script], { encoding: 'utf8', env: { PATH: process.env.PATH } });
  root = Object.fromEntries([...variables.matchAll(/^(NORIKV_\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]));
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(scratch, { recursive: true, force: true });
});

test('cluster --secure prints lines that admit every command, and no token', async () => {
  expect(cluster.text).toContain(`Dashboard: https://127.0.0.1:${basePort + 3}/`);
  expect(cluster.text).not.toContain(certsFile('root.token').trim());
  const bundle = join(scratch, 'bundle.tar.gz');
  const commands = [
    'put a b',
    'status',
    'top --once',
    'bench --keys 1 --duration-s 0 --quiet',
    `debug bundle ${bundle}`,
  ];
  const results = await Promise.all(commands.map((command) => norikv(command.split(' '), { env: root })));
  for (const result of results) expect(result).toMatchObject({ code: 0, stderr: '' });
  expect(results.at(-1)!.text).not.toContain('missing');
  const archive = gunzipSync(readFileSync(bundle)).toString();
  expect(archive).toContain('norikv_requests_total');
  for (const name of ['root.token', 'root-token.sha256', 'gossip.key', 'ca.key', 'n1/tls.key']) {
    expect(archive, name).not.toContain(
      certsFile(name)
        .replace(/^-.*\n/, '')
        .slice(0, 40),
    );
  }
});

test('options override the variables, and a token file may have a BOM and CRLF', async () => {
  const file = join(scratch, 'windows.token');
  writeFileSync(file, `\ufeff${certsFile('root.token').trim()}\r\n`);
  const env = { NORIKV_CERTS_DIR: scratch, NORIKV_TOKEN: 'wrong' };
  const args = ['--endpoints', `https://${root.NORIKV_ENDPOINTS}`, '--certs-dir', certsDir, '--token-file', file];
  expect(await norikv(['put', 'a', 'b', ...args], { env })).toMatchObject({ code: 0, stderr: '' });
});

test('a user without the grant, or who is no admin, gets exit code 5', async () => {
  const token = (await norikv(['user', 'add', 'shop', '--write', 'shop:'], { env: root })).text.trim();
  const env = { ...root, NORIKV_TOKEN_FILE: undefined, NORIKV_TOKEN: token };
  for (const command of ['get a', 'decommission n1']) {
    const { code, stderr } = await norikv(command.split(' '), { env });
    expect([code, stderr]).toEqual([5, expect.stringMatching(/^norikv: PERMISSION_DENIED: .*(grant|admin).*\n$/)]);
  }
});

test.each([
  [['--token=nkv_0123456789ab_secret'], {}, /use --token-file or NORIKV_TOKEN/],
  [['--token-file', 'nkv_0123456789ab_secret'], {}, /--token-file: a token is not allowed here/],
  [['--endpoints', 'nkv_0123456789ab_secret'], {}, /--endpoints: "nkv_0123456789ab_\.\.\."/],
  [[], { NORIKV_TOKEN: 'nkv_0123456789ab_secret' }, /NORIKV_TOKEN and NORIKV_TOKEN_FILE are both set/],
  [['--certs-dir', scratch], {}, /ca\.crt does not exist/],
])('unusable credentials %j %j are a usage error that shows no token', async (args, env, message) => {
  const { code, stderr } = await norikv(['status', ...args], { env: { ...root, ...env } });
  expect([code, stderr]).toEqual([2, expect.stringMatching(message)]);
  expect(stderr).not.toContain('secret');
});

const expectFailure = async (env: Record<string, string>, exitCode: number, message: RegExp): Promise<void> => {
  const results = await Promise.all(
    [['status'], ['get', 'a']].map((args) => norikv(args, { env: { ...root, ...env } })),
  );
  for (const { code, stderr } of results) expect([code, stderr]).toEqual([exitCode, expect.stringMatching(message)]);
};

test.each([
  ['no token', { NORIKV_TOKEN_FILE: undefined }, /Set NORIKV_TOKEN or NORIKV_TOKEN_FILE/],
  ['a wrong token', { NORIKV_TOKEN_FILE: undefined, NORIKV_TOKEN: generateToken().text }, /UNAUTHENTICATED: .*token/],
  ['plaintext', { NORIKV_CERTS_DIR: undefined }, /[Ss]et NORIKV_CERTS_DIR/],
])('%s gets exit code 5 and the fix', (_, env, message) => expectFailure(env, 5, message));

describe('exit code 1 and the fix, for a server with', () => {
  const against = async (server: Server, message: RegExp): Promise<void> => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    try {
      await expectFailure({ NORIKV_ENDPOINTS: `127.0.0.1:${(server.address() as AddressInfo).port}` }, 1, message);
    } finally {
      server.close();
    }
  };
  const own = () => ({ cert: certsFile('ca.crt'), key: certsFile('ca.key') });
  const request = { nodeId: 'n1', hosts: ['127.0.0.1'] };

  test('no TLS', () => against(createPlainServer(), /does not use TLS.*--certs-dir/));

  test.each([
    [
      'an expired',
      () => issueCertificate(own(), { ...request, notAfterMs: Date.now() - DAY_MS }),
      /expired.*norikv cert/,
    ],
    ['a misnamed', () => issueCertificate(own(), { ...request, hosts: [] }), /norikv cert node \S+ 127\.0\.0\.1/],
    ['a foreign', async () => issueCertificate(await createCa(), request), /Use the ca\.crt of this cluster/],
  ])('%s certificate', async (_, issue, message) => against(createServer(await issue()), message));
});

test('the next secure run reuses the certificates, and a plain run needs them deleted and ignores the variables', async () => {
  const names = ['ca.crt', 'root.token', 'n1/tls.crt'];
  const before = names.map(certsFile);
  await cluster.stop();
  cluster = await startCluster(['--secure'], root);
  expect(names.map(certsFile)).toEqual(before);
  await cluster.stop();
  const plain = await norikv(['cluster', '--nodes', '1', '--base-port', String(basePort), '--data-dir', dataDir]);
  expect([plain.code, plain.stderr]).toEqual([2, expect.stringContaining('has run with --secure')]);
  rmSync(certsDir, { recursive: true });
  cluster = await startCluster([], root);
  expect((await norikv(['put', 'a', 'c', '--endpoints', root.NORIKV_ENDPOINTS!])).code).toBe(0);
});
