import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { noopMeter } from 'nori-observe';
import { until } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ClientPort } from '../../../src/adapters/rpc/client-port.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const SHORT_MS = 300;

let server: Awaited<ReturnType<typeof startClientPort>>;

beforeEach(async () => {
  server = await startClientPort({ sniffTimeoutMs: SHORT_MS, requestTimeoutMs: SHORT_MS, pingIntervalMs: SHORT_MS });
});

afterEach(() => server.transport.close());

/** Sends bytes on a raw connection and collects the response until the connection closes. */
const exchange = async (...chunks: (string | Uint8Array)[]): Promise<string> => {
  const socket = net.connect(server.port, '127.0.0.1');
  let received = '';
  let closed = false;
  socket.on('data', (chunk) => (received += chunk.toString('latin1')));
  socket.on('error', () => {});
  socket.on('close', () => (closed = true));
  for (const chunk of chunks) {
    socket.write(chunk);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await until(() => closed);
  return received;
};

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

/** Asserts that the node still serves other connections. */
const expectServing = async (): Promise<void> => {
  const client = new PipelineClient(server.url);
  client.send({ kinds: new Uint8Array([1]), keys: [utf8('a')] });
  await client.answered(1);
  client.destroy();
  await until(() => server.meter.value('rpc_connections') === 0);
};

describe('a connection to the client port', () => {
  test('ends when it is silent', async () => {
    expect(await exchange()).toBe('');
    await expectServing();
  });

  test('ends when it stops in the middle of the HTTP/2 preface', async () => {
    expect(await exchange('PRI * HT')).toBe('');
    await expectServing();
  });

  test('ends with 400 when it speaks neither protocol', async () => {
    expect(await exchange(new Uint8Array([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3]))).toMatch(/^HTTP\/1\.1 400 /);
    expect(await exchange('hello there\r\n\r\n')).toMatch(/^HTTP\/1\.1 400 /);
    await expectServing();
  });

  test('may use absolute URLs, as if the node were a proxy', async () => {
    const head = 'Host: localhost\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: 14\r\n\r\n';
    const answer = await exchange(`POST http://localhost/norikv.v1.Kv/Get HTTP/1.1\r\n${head}{"key":"YQ=="}`);
    expect(answer).toMatch(/^HTTP\/1\.1 200 /);
  });

  test('ends when garbage follows the preface', async () => {
    await exchange(PREFACE, new Uint8Array(100).fill(0xee));
    await expectServing();
  });

  test('ends when it stops in the middle of an HTTP/2 frame', async () => {
    await exchange(
      PREFACE,
      new Uint8Array([0, 0, 0, 4, 0, 0, 0, 0, 0]),
      new Uint8Array([0, 0, 99, 1, 4, 0, 0, 0, 1, 1]),
    );
    await expectServing();
  });

  test('ends with 408 when it stops in the middle of an HTTP/1.1 request', async () => {
    expect(await exchange('POST /norikv.v1.Kv/Get HTTP/1.1\r\nHost: a\r\nContent-')).toMatch(/^HTTP\/1\.1 408 /);
    await expectServing();
  });

  test('ends with 431 when its headers are too large', async () => {
    const headers = `GET / HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(20_000)}\r\n\r\n`;
    expect(await exchange(headers)).toMatch(/^HTTP\/1\.1 431 /);
    await expectServing();
  });

  test('is recognised when the preface comes byte by byte', async () => {
    const proxy = net.createServer((incoming) => {
      const outgoing = net.connect(server.port, '127.0.0.1');
      outgoing.setNoDelay(true).pipe(incoming);
      let first = true;
      incoming.on('data', async (chunk) => {
        if (!first) return outgoing.write(chunk);
        first = false;
        incoming.pause();
        for (const byte of chunk) {
          outgoing.write(new Uint8Array([byte]));
          await new Promise((resolve) => setImmediate(resolve));
        }
        return incoming.resume();
      });
      for (const socket of [incoming, outgoing]) socket.on('error', () => {}).on('close', () => incoming.destroy());
    });
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    const client = new PipelineClient(`http://127.0.0.1:${(proxy.address() as net.AddressInfo).port}`);
    client.send({ kinds: new Uint8Array([1]), keys: [utf8('a')] });
    await client.answered(1);
    client.destroy();
    proxy.close();
  });

  test('ends a pipeline stream that stops in the middle of a message', async () => {
    const client = new PipelineClient(server.url);
    client.stream.write(new Uint8Array([0, 0, 0, 0, 100, 1]));
    expect((await client.ended())['grpc-status']).toBe('4');
    client.destroy();
  });

  test('ends an HTTP/2 call whose request stalls', async () => {
    const session = http2.connect(server.url);
    const stream = session.request({
      ':method': 'POST',
      ':path': '/norikv.v1.Kv/Get',
      'content-type': 'application/json',
    });
    stream.on('error', () => {}).write('{"key":');
    await until(() => stream.closed);
    expect(stream.rstCode).toBe(http2.constants.NGHTTP2_CANCEL);
    session.destroy();
    await expectServing();
  });

  test('is rejected beyond the connection limit', async () => {
    await server.transport.close();
    server = await startClientPort({ connectionsMax: 1 });
    const first = new PipelineClient(server.url);
    await until(() => server.meter.value('rpc_connections') === 1);
    expect(await exchange('GET / HTTP/1.1\r\nHost: a\r\n\r\n')).toBe('');
    first.destroy();
  });

  test('gets 404 for a non-RPC path, with a pointer to the HTTP port', async () => {
    const response = await fetch(`${server.url}/kv/a`);
    expect(response.status).toBe(404);
    expect(await response.text()).toContain('--http-addr');
  });

  test('rejects foreign origins', async () => {
    const call = (origin: string) =>
      exchange(
        `POST /norikv.v1.Kv/Get HTTP/1.1\r\nHost: evil.test\r\nOrigin: ${origin}\r\n` +
          'Connection: close\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}',
      );
    expect(await call('http://evil.test')).toMatch(/^HTTP\/1\.1 403 /);
    const session = http2.connect(server.url);
    const stream = session.request({
      ':path': '/norikv.v1.Kv/Pipeline',
      ':method': 'POST',
      origin: 'http://evil.test',
      'content-type': 'application/grpc',
    });
    const status = await new Promise((resolve) => stream.on('response', (headers) => resolve(headers[':status'])));
    expect(status).toBe(403);
    session.destroy();
  });
});

test('allows CORS requests from configured origins, on both HTTP versions', async () => {
  await server.transport.close();
  const origin = 'https://app.example';
  server = await startClientPort({}, undefined, [origin]);
  const url = `${server.url}/norikv.v1.Kv/Get`;
  const asked = { origin, 'access-control-request-method': 'POST', 'access-control-request-headers': 'x-grpc-web' };
  const preflight = await fetch(url, { method: 'OPTIONS', headers: asked });
  expect(preflight.status).toBe(204);
  expect(preflight.headers.get('access-control-allow-headers')).toBe('x-grpc-web');
  const session = http2.connect(server.url);
  const answerTo = async (headers: http2.OutgoingHttpHeaders, body = '') => {
    const stream = session.request({ ':path': '/norikv.v1.Kv/Get', ...headers }).end(body);
    const [answer] = (await once(stream, 'response')) as [http2.IncomingHttpHeaders];
    stream.resume();
    return answer;
  };
  expect(await answerTo({ ':method': 'OPTIONS', ...asked })).toMatchObject({
    ':status': 204,
    'access-control-allow-origin': origin,
    'access-control-allow-credentials': 'true',
  });
  for (const type of ['application/json', 'application/grpc-web+json']) {
    const call = { method: 'POST', headers: { origin, 'content-type': type }, body: '{"key":"YQ=="}' };
    const response = await fetch(url, call);
    expect([response.status, response.headers.get('access-control-allow-origin')]).toEqual([200, origin]);
    expect(response.headers.get('access-control-expose-headers')).toContain('grpc-status-details-bin');
    expect(await answerTo({ ':method': 'POST', ...call.headers }, call.body)).toMatchObject({
      ':status': 200,
      vary: 'Origin',
      'access-control-allow-origin': origin,
    });
  }
  const foreign = await fetch(url, { method: 'OPTIONS', headers: { ...asked, origin: 'https://evil.test' } });
  expect([foreign.status, foreign.headers.get('access-control-allow-credentials')]).toEqual([403, null]);
  session.destroy();
});

describe('the client port', () => {
  test('names port and flag when the port is in use', async () => {
    const second = new ClientPort({ ...server, meter: noopMeter, address: { host: '127.0.0.1', port: server.port } });
    const listening = second.listen();
    await expect(listening).rejects.toMatchObject({ code: 'SERVER_PORT_IN_USE' });
    await expect(listening).rejects.toThrow(new RegExp(`${server.port}.*--rpc-addr`));
    await second.close();
  });

  test('a drain completes calls in flight, then ends streams and connections', async () => {
    await server.transport.close();
    server = await startClientPort();
    server.node.holding = true;
    const client = new PipelineClient(server.url);
    const idle = new PipelineClient(server.url);
    const silent = net.connect(server.port, '127.0.0.1').on('error', () => {});
    client.send({ kinds: new Uint8Array([2]), keys: [utf8('a')], values: [utf8('1')] });
    await until(() => server.node.heldWrites === 1 && server.meter.value('rpc_connections') === 3);
    const call = fetch(`${server.url}/norikv.v1.Kv/Put`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ key: 'YQ==', value: 'Yg==' }),
    });
    await until(() => server.node.heldWrites === 2);
    const drained = server.transport.drain(60_000);
    expect(await idle.ended()).toMatchObject({ 'grpc-status': '14' });
    expect(client.closed).toBe(false);
    server.node.release();
    expect(await client.ended()).toMatchObject({ 'grpc-status': '14' });
    expect(client.rows.get(0)).toMatchObject({ status: 0 });
    expect((await call).status).toBe(200);
    await drained;
    expect(server.meter.value('rpc_connections')).toBe(0);
    silent.destroy();
    await expect(fetch(server.url)).rejects.toThrow();
  });

  test('a drain destroys the remaining connections after its timeout', async () => {
    await server.transport.close();
    server = await startClientPort();
    server.node.holding = true;
    const client = new PipelineClient(server.url);
    client.send({ kinds: new Uint8Array([2]), keys: [utf8('a')], values: [utf8('1')] });
    await until(() => server.node.heldWrites === 1);
    await server.transport.drain(SHORT_MS);
    await until(() => client.closed);
    expect(server.node.writes[0]!.cancelled).toBe(true);
  });
});
