// TLS and tokens on real connections to fake nodes. Tests allow operations an hour, so an error that waits for the
// deadline fails them.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { createCa, issueCertificate, type KeyPair } from '../../../norikv-server/src/adapters/pki/certificates.js';
import type { NoriClientOptions } from '../../src/index.js';
import { resolveOptions } from '../../src/options.js';
import { Connection } from '../../src/transport/connection.js';
import { errorDetail, type FakeNode } from '../support/fake-node.js';
import { afterwards, connect, failure, startNode, until } from '../support/harness.js';

const timeoutMs = 3_600_000;
const DAY_MS = 86_400_000;
let ca: KeyPair;
let otherCa: KeyPair;
let valid: KeyPair;
let foreign: KeyPair;

const issue = (issuer: KeyPair, request = {}) =>
  issueCertificate(issuer, { nodeId: 'n1', hosts: ['127.0.0.1'], ...request });

beforeAll(async () => {
  [ca, otherCa] = [await createCa(), await createCa()];
  [valid, foreign] = [await issue(ca), await issue(otherCa)];
});

const secured = (options: Partial<NoriClientOptions> = {}) => ({ tls: { ca: ca.cert }, timeoutMs, ...options });

const fileWith = (text: string): string => {
  const dir = mkdtempSync(join(tmpdir(), 'nori-connections-'));
  afterwards(() => rm(dir, { recursive: true }));
  writeFileSync(join(dir, 'file'), text);
  return join(dir, 'file');
};

const restart = async (node: FakeNode, tls: KeyPair): Promise<void> => {
  await node.stop();
  node.tls = tls;
  await node.listen();
};

/** Two nodes. The second leads, and the first forwards what arrives on proxy connections. */
const pair = async (leaderTls: KeyPair, tokens?: Set<string>) => {
  const follower = await startNode({ tls: valid, tokens });
  const leader = await startNode({ tls: leaderTls, tokens, nodeId: 'n2' });
  follower.view = leader.view = {
    ...follower.view,
    nodes: ['n1', 'n2'].map((nodeId) => ({ nodeId, state: 1 })),
    stores: [follower, leader].map(({ nodeId, address }) => ({ nodeId, store: 0, address })),
    shardLeaders: new Array(follower.view.shardCount).fill(2),
    shardTerms: new Array(follower.view.shardCount).fill(3n),
  };
  follower.onRow = ({ isProxy }) =>
    isProxy ? undefined : errorDetail('NOT_LEADER', { leaderAddress: leader.address, leaderTerm: 3n });
  return { follower, leader };
};

describe('TLS', () => {
  test('an intermediate CA is trusted without its root, and its sibling is not', async () => {
    const [ours, sibling] = [await createCa({}, ca), await createCa({}, ca)];
    const { cert, key } = await issue(ours);
    const node = await startNode({ tls: { cert: cert + ours.cert, key } });
    const put = async ({ cert: pem }: KeyPair) => (await connect(node, secured({ tls: { ca: pem } }))).put('a', '1');
    await put(ours);
    await expect(put(sibling)).rejects.toThrow(/not issued by a CA in tls.ca/);
  });

  test('a discovered node gets the same TLS settings and token', async () => {
    const { follower, leader } = await pair(valid, new Set(['s3cret']));
    const client = await connect(follower, secured({ token: 's3cret' }));
    await client.put('a', '1');
    await until(() => leader.presented.length >= 2);
    expect(new Set([...follower.presented, ...leader.presented])).toEqual(new Set(['s3cret']));
    expect(inspect([client, client.stats()], { showHidden: true, depth: 9 })).not.toContain('s3cret');
  });

  test.each([
    ['from another CA', async () => foreign, /not issued by a CA in tls\.ca/],
    ['expired', () => issue(ca, { notBeforeMs: 0, notAfterMs: Date.now() - DAY_MS }), /has expired. Renew/],
    ['not valid yet', () => issue(ca, { notBeforeMs: Date.now() + DAY_MS }), /not valid yet. Check the clocks/],
    ['for other names', () => issue(ca, { hosts: [] }), /not valid for 127\.0\.0\.1; it covers DNS:n1.*norikv cert/],
    ['missing', async () => undefined, /does not use TLS/],
  ])('connect names the fix for a certificate that is %s, and sends nothing', async (_, tls, says) => {
    const node = await startNode({ tls: await tls() });
    const error = await failure(connect(node, secured({ token: 's3cret' })));
    expect(error).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringMatching(says) });
    expect(node.presented).toEqual([]);
  });

  test('serverName replaces the dialled host', async () => {
    const node = await startNode({ tls: await issue(ca, { hosts: ['127.0.0.2'] }) });
    for (const serverName of ['n1', '127.0.0.2']) await connect(node, secured({ tls: { ca: ca.cert, serverName } }));
    const error = await failure(connect(node, secured({ tls: { ca: ca.cert, serverName: 'n2' } })));
    expect(error.message).toMatch(/not valid for n2/);
  });

  test('a connection that a busy node has accepted is not abandoned after connectTimeoutMs', async () => {
    const node = await startNode({ tls: valid, silent: true });
    const client = connect(node, secured({ connectTimeoutMs: 300, timeoutMs: 700 }));
    expect((await failure(client)).code).toBe('UNAVAILABLE');
    expect(node.connections).toBeLessThanOrEqual(1);
  });

  test('a dead endpoint does not hide the certificate error of another', async () => {
    const [dead, node] = [await startNode(), await startNode({ tls: foreign })];
    await dead.stop();
    expect((await failure(connect([dead, node], secured()))).message).toMatch(/not issued by/);
  });

  test('a leader with a bad certificate is reached through another node', async () => {
    const { follower, leader } = await pair(foreign);
    const client = await connect([leader, follower], secured());
    await client.put('a', '1');
    expect([follower.keys, leader.presented]).toEqual([['a'], []]);
  });

  test('the client moves to another node when its only connection gets a bad certificate', async () => {
    const { follower, leader } = await pair(valid);
    const client = await connect(leader, secured());
    await restart(leader, foreign);
    await client.put('a', '1');
    expect(follower.keys).toEqual(['a']);
  });

  test('operations fail while the CA is outdated, and succeed once its file is replaced', async () => {
    const [node, caFile] = [await startNode({ tls: valid }), fileWith(ca.cert)];
    const client = await connect(node, secured({ tls: { caFile } }));
    await restart(node, foreign);
    await until(() => client.stats().channels[0]!.state !== 'ready');
    const error = await failure(client.put('a', '1'));
    expect(error).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining(caFile) });
    writeFileSync(caFile, ca.cert + otherCa.cert);
    await until(() => client.stats().channels[0]!.state === 'ready');
    await client.put('a', '1');
  });
});

describe('tokens', () => {
  const start = (...tokens: string[]) => startNode({ tls: valid, tokens: new Set(tokens) });

  test('connect reports a refusal with the settings that are missing', async () => {
    const error = await failure(connect(await startNode({ tokens: new Set() }), { timeoutMs }));
    expect(error.code).toBe('UNAUTHENTICATED');
    expect(error.message).toMatch(/The token is not valid.*NORIKV_CERTS_DIR.*NORIKV_TOKEN/);
  });

  test('a silent endpoint does not delay the refusal of another', async () => {
    const nodes = [await startNode({ tls: valid, silent: true }), await start()];
    const error = await failure(connect(nodes, secured({ token: 'a', connectTimeoutMs: timeoutMs })));
    expect(error.code).toBe('UNAUTHENTICATED');
  });

  test('a function is asked once more after a refusal', async () => {
    const node = await start('new');
    const token = vi.fn<() => string>().mockReturnValueOnce('old').mockReturnValue('new');
    await (await connect(node, secured({ token }))).put('a', '1');
    expect([node.presented, token.mock.calls.length]).toEqual([['old', 'new', 'new'], 2]);
  });

  test('a function that keeps returning other invalid tokens is not asked forever', async () => {
    let calls = 0;
    const error = await failure(connect(await start(), secured({ token: () => `wrong${calls++}` })));
    expect([error.code, calls]).toEqual(['UNAUTHENTICATED', 2]);
  });

  test.each([
    ['throws', () => Promise.reject(new Error('vault is sealed')), /token function failed. vault is sealed/],
    ['returns nothing', (() => {}) as () => never, /must be a string, not undefined/],
    ['hangs', () => new Promise<string>(() => {}), /did not return within 300 ms/],
  ])('a function that %s fails connect', async (_, token, says) => {
    const error = await failure(connect(await start('a'), secured({ token, connectTimeoutMs: 300 })));
    expect(error).toMatchObject({ code: 'UNAUTHENTICATED', message: expect.stringMatching(says) });
  });

  test('a function that starts to throw fails the operations that need a new connection', async () => {
    const { follower } = await pair(valid, new Set(['a']));
    const token = vi.fn<() => Promise<string>>().mockResolvedValueOnce('a').mockRejectedValue(new Error('sealed'));
    const error = await failure((await connect(follower, secured({ token }))).put('a', '1'));
    expect(error).toMatchObject({ code: 'UNAUTHENTICATED', cause: { message: 'sealed' } });
  });

  test('a write in flight when its token is dropped is retried with the token from the file', async () => {
    const [node, tokenFile] = [await start('old', 'new'), fileWith('old')];
    const client = await connect(node, secured({ tokenFile }));
    node.onRows = (rows, call) => {
      node.onRows = undefined;
      call.apply(rows);
      writeFileSync(tokenFile, 'new\n');
      node.dropToken('old');
    };
    await client.put('a', '1', { ifAbsent: true });
    expect([node.rows.length, node.presented.at(-1)]).toEqual([2, 'new']);
  });

  test('an operation that is refused before its stream ends is retried on a new connection', async () => {
    const node = await start('old', 'new');
    const token = vi.fn<() => string>().mockReturnValueOnce('old').mockReturnValue('new');
    const client = await connect(node, secured({ token }));
    node.onRow = () => (node.presented.includes('new') ? undefined : errorDetail('UNAUTHENTICATED'));
    await client.put('a', '1');
    expect(node.rows.length).toBe(2);
  });

  test('a dropped token fails every kind of call, and a write in flight has an unknown outcome', async () => {
    const node = await start('a');
    const client = await connect(node, secured({ token: 'a' }));
    const views = client.watchCluster();
    await views.next();
    const watched = failure(views.next());
    node.onRows = () => node.dropToken('a');
    expect((await failure(client.put('a', '1'))).code).toBe('OUTCOME_UNKNOWN');
    const calls = [client.put('b', '1'), client.get('a', { consistency: 'stale' }), client.scan().next()];
    for (const error of await Promise.all([watched, ...calls.map(failure)])) expect(error.code).toBe('UNAUTHENTICATED');
  });

  test('a denial fails one operation, and says nothing about an earlier attempt', async () => {
    const node = await start('a');
    const client = await connect(node, secured({ token: 'a' }));
    node.onRow = () => errorDetail(node.rows.length === 2 ? 'COMMIT_TIMEOUT' : 'PERMISSION_DENIED');
    expect((await failure(client.put('a', '1'))).code).toBe('PERMISSION_DENIED');
    expect((await failure(client.put('a', '1'))).code).toBe('OUTCOME_UNKNOWN');
    expect([node.rows.length, node.connections]).toEqual([3, 1]);
  });

  test('a discovered address beyond loopback is not dialled in plaintext', () => {
    const dial = vi.fn<() => never>();
    const options = { ...resolveOptions({ endpoints: 'localhost', token: 'a' }), dial };
    expect(() => new Connection('db.test:7447', options, {} as never)).toThrow(/not sent to db\.test:7447 without TLS/);
    expect(dial).not.toHaveBeenCalled();
  });
});
