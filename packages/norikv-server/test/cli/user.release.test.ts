// norikv user against a secured cluster of three nodes, which the tests share in order, and a scripted node.
import { once } from 'node:events';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connectNodeAdapter } from '@connectrpc/connect-node';
import { NoriClient } from 'norikv-client';
import { type ChangeUserRequest, Users } from 'norikv-protocol';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { hashToken } from '../../src/adapters/users/tokens.js';
import { startTestCluster, type TestCluster } from '../../src/testing.js';
import { norikv, withDirectory } from './norikv.js';

let cluster: TestCluster;
let token = '';

beforeAll(async () => {
  cluster = await startTestCluster({ nodes: 3, secure: true, replicationGroups: 24 });
}, 60_000);

afterAll(() => cluster?.close());

const userAs = (own: string, ...args: readonly string[]) =>
  norikv(['user', ...args], {
    env: { NORIKV_ENDPOINTS: cluster.endpoints.join(), NORIKV_CERTS_DIR: cluster.certsDir!, NORIKV_TOKEN: own },
  });
const user = (...args: readonly string[]) => userAs(cluster.rootToken!, ...args);

/** The error code of a put, or `OK`. */
const putAs = async (own: string, key: string): Promise<string> => {
  let client: NoriClient | undefined;
  try {
    client = await NoriClient.connect({ ...cluster.clientOptions, token: own });
    await client.put(key, 'value');
    return 'OK';
  } catch (error) {
    return (error as { code: string }).code;
  } finally {
    await client?.close();
  }
};

test('add prints the token alone, which works at once and only within its grants', async () => {
  const added = await user('add', 'shop\r', '--write', 'shop:', '--read', 'a\x1b[2J');
  expect([added.code, added.text], added.stderr).toEqual([0, expect.stringMatching(/^nkv_[0-9a-f]{12}_[\w-]{43}\n$/)]);
  token = added.text.trim();
  expect(added.stderr).toContain('{shop}:1');
  expect(added.stderr).not.toContain(token);
  expect([await putAs(token, 'shop:1'), await putAs(token, '{shop}:1')]).toEqual(['OK', 'PERMISSION_DENIED']);
});

test('list and show print neither hashes nor control characters', async () => {
  const [listed, shown] = await Promise.all([user('list'), user('show', 'shop', '-o', 'json')]);
  expect(listed.text).toBe('NAME  ADMIN  TOKENS  GRANTS\nshop  no     1       read "a\\u001b[2J", write "shop:"\n');
  expect(JSON.parse(shown.text)).toEqual({
    name: 'shop',
    admin: false,
    grants: [
      { prefix: 'a\x1b[2J', access: 'read' },
      { prefix: 'shop:', access: 'write' },
    ],
    tokens: [{ id: token.slice(4, 16), createdMs: expect.any(Number) }],
  });
  expect(shown.text).not.toContain(hashToken(token));
});

test('concurrent changes are each applied once', async () => {
  const granted = await Promise.all(
    ['--read-all', '--read=b*', '--read=c'].map((grant) => user('grant', 'shop', grant, '-o', 'json')),
  );
  const results = granted.map(({ text }) => JSON.parse(text)).sort((a, b) => a.revision - b.revision);
  expect(results).toEqual([2, 3, 4].map((revision) => ({ name: 'shop', revision, laggingNodes: [] })));
  expect(granted.map(({ stderr }) => stderr)).toEqual(['', expect.stringContaining('not a pattern'), '']);
});

test('revoke names the access that remains', async () => {
  const revoked = await user('revoke', 'shop', '--write', 'shop:');
  expect([revoked.text, revoked.stderr]).toEqual(['OK\n', 'shop keeps the overlapping grant read "".\n']);
  expect(await putAs(token, 'shop:1')).toBe('PERMISSION_DENIED');
});

test('a refusal has its own exit code, and prints no token', async () => {
  const refused = await Promise.all([
    user('add', 'shop'),
    user('show', token),
    user('remove', 'nobody'),
    userAs(token, 'add', 'other'),
  ]);
  expect(refused.map(({ code, text, stderr }) => [code, text, stderr.split(': ')[1]])).toEqual([
    [1, '', 'ALREADY_EXISTS'],
    [2, '', 'USAGE'],
    [3, '', 'NOT_FOUND'],
    [5, '', 'PERMISSION_DENIED'],
  ]);
  expect(refused[1]!.stderr).not.toContain(token);
});

test('with a node down, a token is still printed and can be dropped, and the node is named', async () => {
  await cluster.kill('n3');
  const added = await user('token', 'shop', '--add', '-o', 'json');
  expect([added.code, added.stderr], added.stderr).toEqual([0, expect.stringMatching(/catch up: n3\n$/)]);
  const dropped = await user('token', 'shop', '--drop', token, '-o', 'json');
  expect(JSON.parse(dropped.text).laggingNodes).toEqual(['n3']);
  expect(await putAs(token, 'shop:1')).toBe('UNAUTHENTICATED');
  expect(await putAs(JSON.parse(added.text).token, 'shop:1')).toBe('PERMISSION_DENIED');
});

test('an admin can remove itself, although it cannot wait for the nodes afterwards', async () => {
  const admin = (await user('add', 'ops', '--admin')).text.trim();
  const removed = await userAs(admin, 'remove', 'ops');
  expect([removed.code, removed.text], removed.stderr).toEqual([0, 'OK\n']);
  expect(await putAs(admin, 'any')).toBe('UNAUTHENTICATED');
});

test('resends the same change after a lost response, and prints the token although the wait fails', async () => {
  const requests: ChangeUserRequest[] = [];
  const changeUser = (request: ChangeUserRequest) => {
    if (requests.push(request) === 1) server.closeAllConnections();
    return { revision: 8n };
  };
  const routes = connectNodeAdapter({
    routes: (router) => router.service(Users, { listUsers: () => ({ revision: 7n }), changeUser }),
  });
  const server = createServer(routes).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const added = await norikv([
    'user',
    'add',
    'shop',
    '--endpoints',
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
  ]);
  server.close();
  expect([added.code, added.stderr]).toEqual([0, expect.stringContaining('not known whether all nodes have it')]);
  const sha256 = Buffer.from(hashToken(added.text.trim()), 'hex');
  expect(requests).toEqual([requests[0], requests[0]]);
  expect(requests[0]).toMatchObject({
    expectedRevision: 7n,
    change: { value: { tokens: [{ id: added.text.slice(4, 16) }] } },
  });
  expect(requests[0]!.change.case === 'add' && sha256.equals(requests[0]!.change.value.tokens[0]!.sha256)).toBe(true);
});

test.each([
  ['add', '--read', ''],
  ['grant', '--write', 'Bearer '],
])('%s %s refuses a token as a prefix, which would store it', async (command, option, before) => {
  const { code, stderr } = await user(command, 'pasted', option, before + cluster.rootToken);
  expect([code, stderr]).toEqual([2, expect.stringContaining(`${option}: a token is not allowed here`)]);
  expect(stderr).not.toContain(cluster.rootToken);
});

test('--save-token overwrites no file, and the same add can be repeated', () =>
  withDirectory(async (dir) => {
    const [file, other] = [`${dir}/app.token`, `${dir}/other.token`];
    const add = ['add', 'app', '--write', 'app:', '--save-token'];
    const first = await user(...add, file);
    const saved = readFileSync(file, 'utf8');
    expect([first.code, statSync(file).mode & 0o777, first.text.includes(saved.trim())]).toEqual([0, 0o600, false]);
    expect(await user(...add, file)).toMatchObject({ code: 0, text: first.text });
    for (const [problem, ...args] of [
      ['with other permissions', ...add, file, '--admin'],
      ['user token app --add', ...add, other],
      ['holds no valid token of web', 'add', 'web', '--save-token', file],
      ['already exists', 'token', 'app', '--add', '--save-token', file],
      ['does not exist', 'token', 'nobody', '--add', '--save-token', other],
    ]) {
      expect((await user(...args)).stderr).toContain(problem);
    }
    expect([readFileSync(file, 'utf8'), existsSync(other)]).toEqual([saved, false]);
    expect(await putAs(saved.trim(), 'app:1')).toBe('OK');
  }));
