// Both ports with auth=require: dropped tokens, browsers, and what a connection without a token can hold.
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { Code, createClient } from '@connectrpc/connect';
import { createConnectTransport, Http2SessionManager } from '@connectrpc/connect-node';
import { until, VirtualClock } from 'nori-testkit';
import { ERROR_TABLE, Kv, Meta, OPERATION_KIND } from 'norikv-protocol';
import { afterEach, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { generateToken } from '../../../src/adapters/users/tokens.js';
import { permissions, ROOT_TOKEN } from '../support/access.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort, startHttpPort } from '../support/ports.js';

const ORIGIN = 'https://app.example';
const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

type Security = Parameters<typeof startHttpPort>[1];

const secure = async <Server extends { transport: { close(): unknown } }>(starting: Promise<Server>) => {
  const server = await starting;
  cleanups.push(() => server.transport.close());
  return server;
};

const clientPort = (security: Security = {}) =>
  secure(startClientPort({}, undefined, [ORIGIN], undefined, { mode: 'require', ...security }));

const httpPort = (security: Security = {}) =>
  secure(startHttpPort({ allowedOrigins: [ORIGIN] }, { mode: 'require', ...security }));

const pipeline = (url: string, headers: http2.OutgoingHttpHeaders, session?: http2.ClientHttp2Session) => {
  const client = new PipelineClient(url, session, headers);
  cleanups.push(() => client.destroy());
  return client;
};

const puts = (keys: readonly string[], value = utf8('1')) => ({
  kinds: new Uint8Array(keys.length).fill(OPERATION_KIND.put),
  keys: keys.map(utf8),
  values: keys.map(() => value),
});

const webSocket = (url: string, token: string) => {
  const protocols = [`norikv.bearer.${Buffer.from(token).toString('base64url')}`, 'norikv'];
  const socket = new WebSocket(`${url.replace('http', 'ws')}/ws/events`, protocols);
  cleanups.push(() => socket.terminate());
  return socket;
};

const connect = async (port: number) => {
  const socket = net.connect(port, '127.0.0.1').on('error', () => {});
  cleanups.push(() => socket.destroy());
  await once(socket, 'connect');
  return socket.resume();
};

test('a denied key fails alone in its frame', async () => {
  const { url, users } = await clientPort();
  const client = pipeline(url, bearer(users.add('shop', permissions([], ['shop:']))));
  client.send(puts(['shop:1', 'other:1', 'shop:2']));
  await client.answered(3);
  const codes = [0, 1, 2].map((id) => client.rows.get(id)!.error?.code);
  expect(codes).toEqual([undefined, ERROR_TABLE.PERMISSION_DENIED.number, undefined]);
});

test('a write counts against its user, on a pipeline, with Connect and with REST (rule 28)', async () => {
  const [rpc, web] = [await clientPort(), await httpPort()];
  const [ofRpc, ofWeb] = [rpc, web].map(({ users }) => bearer(users.add('shop', permissions([], ['']))));
  const client = pipeline(rpc.url, ofRpc);
  client.send(puts(['a']));
  await client.answered(1);
  const headers = { ...ofRpc, 'content-type': 'application/json' };
  await fetch(`${rpc.url}/norikv.v1.Kv/Put`, { method: 'POST', headers, body: '{"key":"YQ=="}' });
  await fetch(`${web.url}/kv/a`, { method: 'PUT', headers: ofWeb });
  expect([...rpc.node.writes, ...web.node.writes].map(({ sink }) => sink.holder)).toEqual(['shop', 'shop', 'shop']);
});

describe('a dropped token', () => {
  test('ends its pipeline after the writes in flight, and no other', async () => {
    const { url, users, node } = await clientPort();
    const client = pipeline(url, bearer(users.add('shop', permissions([], ['']))));
    const other = pipeline(url, bearer(ROOT_TOKEN), client.session);
    node.holding = true;
    client.send(puts(['a']));
    await until(() => node.heldWrites === 1);
    users.commit({ kind: 'remove', name: 'shop' });
    client.send({ firstId: 1, ...puts(['b']) });
    other.send(puts(['c']));
    await until(() => node.heldWrites === 2);
    node.release();
    expect(await client.ended()).toMatchObject({ 'grpc-status': '16' });
    await other.answered(1);
    expect([...client.rows]).toMatchObject([[0, { status: 0 }]]);
    expect([node.writes.length, other.closed]).toEqual([2, false]);
  });

  test("ends the streams that Connect serves, also if it is root's", async () => {
    const { url, node, setRootToken } = await clientPort();
    const sessionManager = new Http2SessionManager(url);
    cleanups.push(() => sessionManager.abort());
    const transport = createConnectTransport({ baseUrl: url, httpVersion: '2', sessionManager });
    const options = { headers: bearer(ROOT_TOKEN) };
    async function* frames() {
      yield puts(['a']);
      await new Promise(() => {});
    }
    const streams = [
      createClient(Meta, transport).watchCluster({}, options),
      createClient(Kv, transport).pipeline(frames(), options),
    ].map((stream) => stream[Symbol.asyncIterator]());
    for (const stream of streams) await stream.next();
    setRootToken('another');
    for (const stream of streams) await expect(stream.next()).rejects.toMatchObject({ code: Code.Unauthenticated });
    // Only the listener of `Access` remains.
    expect(node.clusterListeners).toBe(1);
  });

  test('closes its connections on both ports, unless they have another valid token (rule 28)', async () => {
    const clock = new VirtualClock();
    const rpc = await clientPort({ clock });
    const web = await secure(startHttpPort({ clock }, { mode: 'require' }));
    const [ofRpc, ofWeb] = [rpc, web].map(({ users }) => bearer(users.add('shop', permissions([], ['']))));
    const used = async (client: PipelineClient) => {
      client.send(puts(['a']));
      await client.answered(1);
      return client.session;
    };
    const [own, shared] = [await used(pipeline(rpc.url, ofRpc)), await used(pipeline(rpc.url, ofRpc))];
    await used(pipeline(rpc.url, bearer(ROOT_TOKEN), shared));
    const sockets = [await connect(rpc.port), await connect(web.port)];
    for (const [at, path] of ['/norikv.v1.Kv/Get', '/metrics'].entries()) {
      const { authorization } = [ofRpc, ofWeb][at];
      sockets[at].write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\n\r\n`);
      await once(sockets[at], 'data');
    }
    for (const { users } of [rpc, web]) users.commit({ kind: 'remove', name: 'shop' });
    clock.advance(30_000);
    await until(() => own.destroyed && sockets.every(({ destroyed }) => destroyed));
    await used(pipeline(rpc.url, bearer(ROOT_TOKEN), shared));
  });

  test('closes its WebSocket, whose handshake does not repeat the token', async () => {
    const { url, users, events } = await httpPort();
    const socket = webSocket(url, users.add('viewer', permissions([])));
    await once(socket, 'open');
    const other = webSocket(url, ROOT_TOKEN);
    await once(other, 'message');
    expect(socket.protocol).toBe('norikv');
    users.commit({ kind: 'remove', name: 'viewer' });
    expect((await once(socket, 'close'))[0]).toBe(1008);
    events.publish({ type: 'node.ready', atMs: 1, nodeId: 'later' });
    const frames: string[] = [];
    other.on('message', (frame) => frames.push(String(frame)));
    await until(() => frames.join().includes('later'));
  });
});

test('a browser may send a token, and can read a refusal, on both ports', async () => {
  for (const url of [`${(await clientPort()).url}/norikv.v1.Kv/Get`, `${(await httpPort()).url}/kv/`]) {
    const asked = { 'access-control-request-method': 'POST', 'access-control-request-headers': 'authorization' };
    const preflight = await fetch(url, { method: 'OPTIONS', headers: { origin: ORIGIN, ...asked } });
    expect([preflight.status, preflight.headers.get('access-control-allow-headers')]).toEqual([204, 'authorization']);
    const headers = { origin: ORIGIN, 'content-type': 'application/json', ...bearer(generateToken().text) };
    const refused = await fetch(url, { method: 'POST', headers, body: '{}' });
    expect(refused.status).toBe(401);
    expect(Object.fromEntries(refused.headers)).toMatchObject({
      'access-control-allow-origin': ORIGIN,
      'www-authenticate': 'Bearer',
    });
    expect(await refused.text()).not.toContain('nkv_');
  }
});

test('the scheme is case-insensitive, and a token counts nowhere but in the header', async () => {
  const { url } = await httpPort();
  const status = async (headers: Record<string, string>, search = '') =>
    (await fetch(`${url}/metrics${search}`, { method: 'HEAD', headers })).status;
  expect(await status({ authorization: `bEARER  ${ROOT_TOKEN}` })).toBe(200);
  for (const authorization of ['Bearer', ROOT_TOKEN, `Basic ${btoa(`root:${ROOT_TOKEN}`)}`, `Bearer ${ROOT_TOKEN} x`]) {
    expect(await status({ authorization })).toBe(401);
  }
  expect(await status({ cookie: `token=${ROOT_TOKEN}` }, `?access_token=${ROOT_TOKEN}`)).toBe(401);
});

test('/readyz withholds its reasons from a caller without a token', async () => {
  const { url, node } = await httpPort();
  node.ready = false;
  const response = await fetch(`${url}/readyz?verbose`);
  expect([response.status, await response.text()]).toEqual([503, '[-]node failed\nreadyz check failed\n']);
});

describe('a caller without a token', () => {
  test('yields its connection to an admin when the port is full (rule 28)', async () => {
    const { url, port } = await secure(startHttpPort({ connectionsMax: 8 }, { mode: 'require' }));
    const sockets: net.Socket[] = [];
    while (sockets.length < 10) sockets.push(await connect(port));
    expect((await fetch(`${url}/metrics`, { headers: bearer(ROOT_TOKEN) })).status).toBe(200);
    await until(() => sockets[0].destroyed);
    expect(sockets.filter(({ destroyed }) => destroyed)).toHaveLength(1);
  });

  test('changes nothing with frames that follow its headers at once', async () => {
    const { url, node } = await clientPort();
    for (const headers of [{}, bearer(generateToken().text), { 'user-agent': 'norikv-client' }]) {
      const client = pipeline(url, headers);
      client.send(puts(['a']));
      client.stream.write('not a frame');
      expect(await client.ended()).toMatchObject({ 'grpc-status': '16' });
    }
    expect(node.writes).toEqual([]);
  });

  test('is refused before its body has arrived', async () => {
    const [rpc, http] = [await clientPort(), await httpPort()];
    for (const [port, line] of [
      [http.port, 'PUT /kv/a'],
      [http.port, 'POST /kv/'],
      [rpc.port, 'POST /norikv.v1.Kv/Put'],
    ] as const) {
      const socket = await connect(port);
      socket.write(
        `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9999\r\n\r\n{`,
      );
      expect(String((await once(socket, 'data'))[0])).toMatch(/^HTTP\/1\.1 401 /);
    }
    const unary = pipeline(rpc.url, { ':path': '/norikv.v1.Kv/Put' });
    expect(await unary.ended()).toMatchObject({ 'grpc-status': '16' });
  });

  test('gains nothing from an earlier token on its connection', async () => {
    const [rpc, http] = [await clientPort(), await httpPort()];
    const root = pipeline(rpc.url, bearer(ROOT_TOKEN));
    root.send(puts(['a']));
    await root.answered(1);
    expect(await pipeline(rpc.url, {}, root.session).ended()).toMatchObject({ 'grpc-status': '16' });
    const socket = await connect(http.port);
    let received = '';
    socket.on('data', (chunk) => (received += chunk));
    const request = (more: string) => `GET /metrics HTTP/1.1\r\nHost: localhost\r\n${more}\r\n`;
    const offer = 'Connection: upgrade\r\nUpgrade: h2c\r\n';
    socket.write(request(`Authorization: Bearer ${ROOT_TOKEN}\r\n`) + request('') + request(offer));
    const statuses = () => received.match(/(?<=HTTP\/1\.1 )\d+/g) ?? [];
    await until(() => statuses().length === 3);
    expect(statuses()).toEqual(['200', '401', '401']);
  });

  test('has a small flow control window, which grows with the first valid token', async () => {
    const { url } = await clientPort();
    const session = http2.connect(url);
    await once(session, 'remoteSettings');
    expect(session.remoteSettings.initialWindowSize).toBe(65_535);
    const client = pipeline(url, bearer(ROOT_TOKEN), session);
    client.send(puts(['a'], new Uint8Array(1 << 20)));
    await client.answered(1);
    expect([client.rows.get(0)!.status, session.remoteSettings.initialWindowSize]).toEqual([0, 4 << 20]);
  });

  test('loses its HTTP/1.1 connection after 30 s, however busy it is', async () => {
    const clock = new VirtualClock();
    const { port } = await secure(startHttpPort({ clock }, { mode: 'require' }));
    const [anonymous, admitted] = [await connect(port), await connect(port)];
    const request = async (socket: net.Socket, path: string, more = '') => {
      socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n${more}\r\n`);
      await once(socket, 'data');
    };
    await request(anonymous, '/metrics');
    await request(admitted, '/metrics', `Authorization: Bearer ${ROOT_TOKEN}\r\n`);
    clock.advance(29_999);
    await request(anonymous, '/livez');
    clock.advance(5_000);
    await once(anonymous, 'close');
    await request(admitted, '/livez');
  });

  test('loses its HTTP/2 connection, even with an open stream', async () => {
    const { url } = await clientPort({ anonymousLimits: { lifetimeMs: 50 } });
    const client = pipeline(url, { ':path': '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo' });
    await until(() => client.session.destroyed);
  });

  test('loses the connection with the most requests once there are too many', async () => {
    const { url } = await clientPort({ anonymousLimits: { requestsMax: 8 } });
    const root = pipeline(url, bearer(ROOT_TOKEN));
    const watch = (session?: http2.ClientHttp2Session) =>
      pipeline(url, { ':path': '/grpc.health.v1.Health/Watch' }, session);
    const modest = watch();
    for (let i = 0; i < 20; i++) watch(root.session);
    const greedy = watch();
    for (let i = 0; i < 7; i++) watch(greedy.session);
    await until(() => greedy.session.destroyed);
    root.send(puts(['a']));
    await root.answered(1);
    expect(modest.session.destroyed).toBe(false);
  });
});
