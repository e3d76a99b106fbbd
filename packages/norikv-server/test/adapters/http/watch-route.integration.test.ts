// `/watch` on scripted feeds. test/cli/transactions.integration.test.ts has it on a real node.
import { once } from 'node:events';
import { connect } from 'node:net';
import { until } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import type { Change } from '../../../src/domain/watch/change.js';
import type { ChangeBatch } from '../../../src/ports/change-feed.js';
import { permissions } from '../support/access.js';
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;

afterEach(() => server.transport.close());

const version = { term: 1, index: 2 };
const put = (key: string, value: Uint8Array): Change => ({
  kind: 'put',
  key: Buffer.from(key),
  value,
  version,
  expiresAtMs: 0,
});

/** Starts a request, and returns its feed. */
const request = async (search = '?key=k', init: RequestInit = {}) => {
  const { feeds } = server.node;
  const count = feeds.length;
  const response = fetch(`${server.url}/watch${search}`, init);
  await until(() => feeds.length > count);
  return { response, feed: feeds[count]! };
};

/** The same, with a first batch. */
const open = async (search?: string, init?: RequestInit, first: Partial<ChangeBatch> = { cursor: 'c' }) => {
  const { response, feed } = await request(search, init);
  feed.push(first);
  return { response: await response, feed };
};

test('sends batches as events, idle progress as comments, and a late failure as an error event', async () => {
  server = await startHttpPort();
  const injected = '\r\n\nid: x\ndata: y';
  const changes = [put(injected, Uint8Array.of(0xff))];
  const { response, feed } = await open('', {}, { changes, reset: true, synced: false });
  for (const cursor of ['c1', 'c1', 'c2']) feed.push({ cursor });
  await until(() => feed.taken === 4);
  feed.close(new NodeError('COMPACTED', 'Too old'));
  const idle = (cursor: string) =>
    JSON.stringify({ changes: [], cursor, synced: true, reset: false, unreachableGroups: 0 });
  const first = {
    changes: [{ kind: 'put', key: injected, valueBase64: '/w==', version }],
    synced: false,
    reset: true,
    unreachableGroups: 0,
  };
  expect(response.headers.get('content-type')).toBe('text/event-stream');
  expect((await response.text()).split('\n\n')).toEqual([
    `data: ${JSON.stringify(first)}`,
    `id: c1\ndata: ${idle('c1')}`,
    ': keepalive',
    `id: c2\ndata: ${idle('c2')}`,
    'event: error\ndata: {"code":"COMPACTED","message":"Too old"}',
    '',
  ]);
});

test('GET and POST give the same query, and Last-Event-ID overrides the cursor', async () => {
  server = await startHttpPort();
  const search = '?key=a+b&key=%FF&prefix=p&initial=true&partial=true&cursor=old&progress_interval_ms=200';
  const body =
    '{"keys":["a b",{"keyBase64":"/w=="}],"prefixes":["p"],"initial":true,"partial":true,"cursor":"old","progressIntervalMs":200}';
  const keys = [Uint8Array.of(97, 32, 98), Uint8Array.of(0xff)];
  const query = {
    keys,
    prefixes: [Uint8Array.of(112)],
    initial: true,
    expiries: true,
    partial: true,
    cursor: 'old',
    progressIntervalMs: 200,
  };
  expect((await open('')).feed.query.prefixes).toEqual([new Uint8Array()]);
  expect((await open(search)).feed.query).toEqual(query);
  expect((await open('', { method: 'POST', body })).feed.query).toEqual(query);
  expect((await open(search, { headers: { 'last-event-id': 'new' } })).feed.query.cursor).toBe('new');
  for (const [bad, init, message] of [
    ['?key=k&cursor=', {}, 'cursor is empty'],
    ['?key=k&expiries=true', {}, 'expiries'],
    ['', { method: 'POST', body: '{"keys":["k"],"expiries":true}' }, 'expiries'],
    ['?key=k&cursor=a&cursor=b', {}, 'given twice'],
    ['', { method: 'POST', body: '{"keys":["k"],"initial":"no"}' }, 'initial is'],
  ] as const) {
    expect(await (await fetch(`${server.url}/watch${bad}`, init)).text()).toContain(message);
  }
});

test('a failure before the first batch has its status, and HEAD ends after the headers', async () => {
  server = await startHttpPort();
  const { response, feed } = await request();
  feed.close(new NodeError('COMPACTED', 'Too old'));
  expect((await response).status).toBe(410);
  const head = await open('?key=k', { method: 'HEAD' });
  expect(head.response.status).toBe(200);
  await until(() => head.feed.closed !== undefined);
});

test('an EventSource gets a temporary failure as an event that keeps its ID, and a final one as a status', async () => {
  server = await startHttpPort();
  const fail = async (code: NodeError['code'], accept = 'text/event-stream'): Promise<[number, string]> => {
    const { response, feed } = await request('?key=k', { headers: { accept, 'last-event-id': 'c' } });
    feed.close(new NodeError(code, 'Why'));
    return [(await response).status, await (await response).text()];
  };
  for (const code of ['UNAVAILABLE', 'QUORUM_UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'DEADLINE_EXCEEDED'] as const) {
    expect(await fail(code)).toEqual([200, `id: c\nevent: error\ndata: {"code":"${code}","message":"Why"}\n\n`]);
  }
  expect((await fail('COMPACTED'))[0]).toBe(410);
  expect((await fail('UNAVAILABLE', '*/*'))[0]).toBe(503);
});

test('watches leave half of the connections to probes, and a disconnect frees its place', async () => {
  server = await startHttpPort({ connectionsMax: 8 });
  const watches = [await open(), await open(), await open(), await open()];
  const refused = await fetch(`${server.url}/watch?key=k`);
  expect([refused.status, refused.headers.get('retry-after')]).toEqual([429, '1']);
  expect((await fetch(`${server.url}/livez`)).status).toBe(200);
  await watches[0]!.response.body!.cancel();
  await until(() => watches[0]!.feed.closed !== undefined);
  expect((await open()).response.status).toBe(200);
});

test('needs a grant, and ends when the user is removed', async () => {
  server = await startHttpPort({}, { mode: 'require' });
  const headers = { authorization: `Bearer ${server.users.add('ann', permissions(['k']))}` };
  expect((await fetch(`${server.url}/watch`, { headers })).status).toBe(403);
  for (const path of ['increment/k', 'touch/k?persist=true']) {
    expect((await fetch(`${server.url}/${path}`, { method: 'POST', headers })).status).toBe(403);
  }
  const { response } = await open('?key=k', { headers });
  server.users.commit({ kind: 'remove', name: 'ann' });
  expect(await response.text()).toMatch(/event: error\ndata: \{"code":"(UNAUTHENTICATED|PERMISSION_DENIED)"/);
});

test('a client that does not read stops its feed, and a drain ends it and the others', async () => {
  server = await startHttpPort();
  const socket = connect(server.port, '127.0.0.1').on('error', () => {});
  socket.write('GET /watch?key=k HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n');
  await until(() => server.node.feeds.length === 1);
  const stalled = server.node.feeds[0]!;
  const changes = [put('k', Buffer.alloc(1 << 20, 'v'))];
  for (let i = 0; i < 200; i++) stalled.push({ changes, cursor: 'c' });
  await once(socket, 'readable');
  const { response } = await open();
  const text = response.text();
  // The test would time out if the drain waited for the stalled client.
  await server.transport.drain(3_600_000);
  expect(await text).toContain('event: error\ndata: {"code":"UNAVAILABLE"');
  expect(stalled.taken).toBeLessThan(100);
  socket.destroy();
});
