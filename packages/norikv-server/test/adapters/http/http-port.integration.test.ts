import { createHash } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { noopMeter } from 'nori-observe';
import { until } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { HttpPort } from '../../../src/adapters/http/http-port.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;

beforeEach(async () => {
  server = await startHttpPort();
});

afterEach(() => server.transport.close());

const call = async (path: string, init: RequestInit = {}) => {
  const response = await fetch(`${server.url}${path}`, init);
  return { status: response.status, headers: response.headers, text: await response.text() };
};

const put = (path: string, body: string | Uint8Array<ArrayBuffer> = '1', headers: Record<string, string> = {}) =>
  call(path, { method: 'PUT', body, headers });

/** Sends text on a raw connection and collects the response until the connection closes. */
const raw = async (...chunks: string[]): Promise<string> => {
  const socket = net.connect(server.port, '127.0.0.1');
  let received = '';
  let closed = false;
  socket.on('data', (chunk) => (received += chunk.toString('latin1')));
  socket.on('error', () => {});
  socket.on('close', () => (closed = true));
  for (const chunk of chunks) {
    socket.write(chunk, 'latin1');
    await new Promise((resolve) => setImmediate(resolve));
  }
  await until(() => closed);
  return received;
};

describe('probes and pages', () => {
  test('/livez is always 200, and /readyz follows the node', async () => {
    expect(await call('/livez')).toMatchObject({ status: 200, text: 'ok\n' });
    expect(await call('/readyz')).toMatchObject({ status: 200, text: 'ok\n' });
    expect((await call('/readyz?verbose')).text).toBe('[+]node ok\nreadyz check passed\n');
    server.node.ready = false;
    expect((await call('/livez?verbose')).status).toBe(200);
    expect(await call('/readyz')).toMatchObject({ status: 503, text: 'The log is being read\n' });
    expect((await call('/readyz?verbose')).text).toBe('[-]node failed: The log is being read\nreadyz check failed\n');
    server.readiness.drain();
    expect((await call('/readyz')).text).toContain('shutting down');
  });

  test('health is JSON', async () => {
    const { status, headers, text } = await call('/health');
    expect(status).toBe(200);
    expect(headers.get('content-type')).toContain('application/json');
    expect(JSON.parse(text)).toMatchObject({
      status: 'ok',
      ready: true,
      reasons: [],
      nodeId: 'node-1',
      clusterId: '07'.repeat(16),
      storage: { memtableBytes: 100 },
      log: { segments: 1 },
    });
    server.node.ready = false;
    expect(await call('/health')).toMatchObject({ status: 503 });
  });

  test('the cluster is JSON', async () => {
    expect(JSON.parse((await call('/meta/cluster')).text)).toMatchObject({
      clusterId: '07'.repeat(16),
      epoch: 1,
      nodes: [{ nodeId: 'node-1', state: 'alive' }],
      shardLeaders: [1, 1, 1, 1],
    });
  });

  test('metrics are what the renderer gives', async () => {
    const { headers, text } = await call('/metrics');
    expect(text).toBe('up 1\n');
    expect(headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
  });

  test('the dashboard is one document, whose only script is its own', async () => {
    const { headers, text } = await call('/');
    expect(headers.get('content-type')).toBe('text/html; charset=utf-8');
    expect(headers.get('content-encoding')).toBe('gzip');
    const hash = createHash('sha256').update('1').digest('base64');
    expect(headers.get('content-security-policy')).toContain(`script-src 'sha256-${hash}';`);
    expect(text).toContain('<script>1</script>');
  });

  test('a build without the dashboard explains its 404', async () => {
    await server.transport.close();
    server = await startHttpPort({ dashboardFile: undefined });
    expect(await call('/')).toMatchObject({ status: 404, text: expect.stringContaining('not part of this build') });
  });

  test('an unknown path is 404, a wrong method 405, and an unknown parameter 400', async () => {
    expect(await call('/nothing')).toMatchObject({ status: 404 });
    expect((await call('/norikv.v1.Admin/Status', { method: 'POST' })).text).toContain('need the client port');
    const wrong = await call('/health', { method: 'POST' });
    expect(wrong.status).toBe(405);
    expect(wrong.headers.get('allow')).toBe('GET, HEAD');
    const kv = await call('/kv/a', { method: 'POST' });
    expect(kv).toMatchObject({ status: 405 });
    expect(kv.headers.get('allow')).toBe('GET, HEAD, PUT, DELETE');
    expect(await call('/readyz?verbos')).toMatchObject({
      status: 400,
      text: expect.stringContaining('allowed are verbose'),
    });
    const upgrade = await call('/ws/events');
    expect([upgrade.status, upgrade.headers.get('upgrade')]).toEqual([426, 'websocket']);
  });

  test('accepts the default health checks of load balancers: OPTIONS in HTTP/1.0 without Host', async () => {
    const ask = (method: string, target: string) => raw(`${method} ${target} HTTP/1.0\r\n\r\n`);
    for (const path of ['/livez', '/readyz', '/health', '/', '*']) {
      expect(await ask('OPTIONS', path)).toMatch(/^HTTP\/1\.1 200 /);
    }
    expect(await ask('HEAD', '/readyz')).toMatch(/^HTTP\/1\.1 200 [\s\S]*\r\n\r\n$/);
    server.node.ready = false;
    for (const path of ['/readyz', '/health', '/', '*']) {
      expect(await ask('OPTIONS', path)).toMatch(/^HTTP\/1\.1 503 /);
    }
    expect(await ask('OPTIONS', '/livez')).toMatch(/^HTTP\/1\.1 200 /);
    expect(await ask('OPTIONS', '/metrics')).toMatch(/^HTTP\/1\.1 405 /);
  });

  test('accepts absolute URLs from clients that treat the node as a proxy', async () => {
    const ask = (target: string) => raw(`GET ${target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`);
    await put('/kv/a', 'value');
    expect(await ask(`http://localhost:${server.port}/kv/a`)).toMatch(/^HTTP\/1\.1 200 [\s\S]*value$/);
    expect(await ask('http://LOCALHOST?')).toMatch(/^HTTP\/1\.1 200 [\s\S]*<html/);
    expect(await ask('http://localhost/readyz?verbose')).toContain('[+]node ok');
    expect(await ask('http://elsewhere.test/kv/a')).toMatch(/^HTTP\/1\.1 403 /);
  });
});

describe('keys over HTTP', () => {
  test('are stored, read and deleted, with their versions', async () => {
    const stored = await put('/kv/user:42', 'alice');
    expect(stored.status).toBe(200);
    expect(JSON.parse(stored.text)).toEqual({ version: { term: 1, index: 1 } });
    expect(stored.headers.get('norikv-version')).toBe('1.1');
    const read = await call('/kv/user:42');
    expect(read).toMatchObject({ status: 200, text: 'alice' });
    expect(read.headers.get('norikv-version')).toBe('1.1');
    expect(read.headers.get('etag')).toBe('"1.1"');
    expect(read.headers.get('content-type')).toBe('application/octet-stream');
    expect(read.headers.get('x-content-type-options')).toBe('nosniff');
    const head = await call('/kv/user:42', { method: 'HEAD' });
    expect(head).toMatchObject({ status: 200, text: '' });
    expect(head.headers.get('content-length')).toBe('5');
    const removed = await call('/kv/user:42', { method: 'DELETE' });
    expect(JSON.parse(removed.text)).toEqual({ deleted: true, version: { term: 1, index: 2 } });
    expect(await call('/kv/user:42')).toMatchObject({ status: 404, text: expect.stringContaining('NOT_FOUND') });
    expect(JSON.parse((await call('/kv/user:42', { method: 'DELETE' })).text)).toMatchObject({ deleted: false });
  });

  test('may be any bytes, and values too', async () => {
    const value = new Uint8Array(256).map((_, i) => i);
    const key = Array.from({ length: 256 }, (_, i) => `%${i.toString(16).padStart(2, '0')}`).join('');
    expect(await put(`/kv/${key}`, value)).toMatchObject({ status: 200 });
    expect(server.node.writes[0]!.operations[0]!.key).toEqual(value);
    const read = await fetch(`${server.url}/kv/${key}`);
    expect(new Uint8Array(await read.arrayBuffer())).toEqual(value);
    await put('/kv/a/b%2Fc?if_absent=false', '');
    expect(Buffer.from(server.node.writes[1]!.operations[0]!.key).toString()).toBe('a/b/c');
    expect((await call('/kv/a%2fb/c')).headers.get('content-length')).toBe('0');
  });

  test('take conditions and time to live as parameters', async () => {
    expect((await put('/kv/a?if_absent=true&ttl_ms=5000')).status).toBe(200);
    expect(server.node.writes[0]!.operations[0]).toMatchObject({ ifAbsent: true, ttlMs: 5000 });
    const exists = await put('/kv/a?if_absent=true');
    expect(exists.status).toBe(409);
    expect(JSON.parse(exists.text)).toMatchObject({ code: 'ALREADY_EXISTS', current: { term: 1, index: 1 } });
    expect((await put('/kv/a?if_version=1.1', '2')).headers.get('norikv-version')).toBe('1.2');
    const mismatch = await put('/kv/a?if_version=1.1', '3');
    expect(mismatch.status).toBe(412);
    expect(JSON.parse(mismatch.text)).toMatchObject({ code: 'VERSION_MISMATCH', current: { term: 1, index: 2 } });
    expect(await call('/kv/a?if_version=1.1', { method: 'DELETE' })).toMatchObject({ status: 412 });
    expect(await call('/kv/a?if_version=1.2', { method: 'DELETE' })).toMatchObject({ status: 200 });
  });

  test('take keywords in any case', async () => {
    await put('/kv/a?if_absent=True');
    expect(server.node.writes[0]!.operations[0]).toMatchObject({ ifAbsent: true });
    await call('/kv/a?consistency=STALE_OK');
    expect(server.node.consistencies).toEqual(['stale_ok']);
  });

  test('take a consistency', async () => {
    for (const consistency of ['lease', 'linearizable', 'stale_ok']) await call(`/kv/a?consistency=${consistency}`);
    await call('/kv/a');
    expect(server.node.consistencies).toEqual(['lease', 'linearizable', 'stale_ok', 'linearizable']);
    await call('/kv/a?consistency=stale_ok&max_staleness_ms=500');
    expect(server.node.maxStalenessesMs).toEqual([500]);
  });

  test.each([
    ['PUT', '/kv/', /key has 0 bytes: allowed are 1 to 1024/],
    ['PUT', '/kv/.', /The keys \. and \.\. are removed from URLs/],
    ['GET', `/kv/${'k'.repeat(1025)}`, /key has 1025 bytes/],
    ['GET', '/kv/a?consistency=strong', /consistency is 'strong': allowed are lease, linearizable, stale_ok/],
    ['GET', '/kv/a?ttl_ms=1', /Unknown parameter 'ttl_ms': allowed are view, consistency, max_staleness_ms/],
    ['GET', '/kv/a?max_staleness_ms=soon', /max_staleness_ms is 'soon': must be an integer/],
    ['GET', '/kv/a%4', /two hex digits/],
    ['GET', '/kv/%zz', /two hex digits/],
    [
      'GET',
      '/kv/a?consistency=stale_ok&max_staleness_ms=0',
      /max_staleness_ms is '0': .* to read the latest value, omit/,
    ],
    ['GET', '/kv/a?consistency=stale_ok&max_staleness_ms=', /max_staleness_ms is ''/],
    ['PUT', '/kv/a?ttl_ms=0', /ttl_ms is '0': must be an integer from 1 .* omit it for a key that does not expire/],
    ['PUT', '/kv/a?ttl_ms=00', /ttl_ms is '00'/],
    ['PUT', '/kv/a?ttl_ms=1e3', /ttl_ms is '1e3'/],
    ['PUT', '/kv/a?ttl_ms=+5', /ttl_ms is ' 5'/],
    ['PUT', '/kv/a?ttl=5', /Unknown parameter 'ttl': allowed are ttl_ms/],
    ['PUT', '/kv/a?ttl_ms=-1', /ttl_ms is '-1': must be an integer/],
    ['PUT', '/kv/a?ttl_ms=', /ttl_ms is ''/],
    ['PUT', '/kv/a?ttl_ms=1&ttl_ms=2', /'ttl_ms' is given twice/],
    ['PUT', '/kv/a?ttl_ms=9007199254740992', /2\^53/],
    ['PUT', '/kv/a?if_absent=yes', /if_absent is 'yes': allowed are true, false/],
    ['PUT', '/kv/a?if_version=7', /if_version is '7': must be term\.index/],
    ['PUT', '/kv/a?ifNotExists=true', /Unknown parameter 'ifNotExists': allowed are ttl_ms, if_absent, if_version/],
    ['DELETE', '/kv/a?if_absent=true', /Unknown parameter 'if_absent': allowed are if_version/],
  ])('reject %s %s with 400 and the reason', async (method, path, expected) => {
    const response = await call(path, { method, ...(method === 'PUT' ? { body: '1' } : {}) });
    expect(response.status).toBe(400);
    const error = JSON.parse(response.text) as { code: string; message: string };
    expect(error.code).toBe('INVALID_ARGUMENT');
    expect(error.message).toMatch(expected);
  });

  test('reject Content-Range, which would replace the value with a part', async () => {
    await put('/kv/a', 'whole');
    expect((await put('/kv/a', 'le', { 'content-range': 'bytes 3-4/5' })).status).toBe(400);
    expect((await call('/kv/a')).text).toBe('whole');
  });

  test('reject a value over 1 MiB with 413, with or without Content-Length', async () => {
    const full = await put('/kv/a', new Uint8Array(1 << 20));
    expect(full.status).toBe(200);
    const announced = await raw(
      'PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 1048577\r\n\r\n',
    );
    expect(announced).toMatch(/^HTTP\/1\.1 413 [\s\S]*The value has 1048577 bytes: the limit is 1048576/);
    const chunk = `10000\r\n${'x'.repeat(0x10000)}\r\n`;
    const chunked = await raw(
      'PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n',
      ...Array.from({ length: 17 }, () => chunk),
    );
    expect(chunked).toMatch(/^HTTP\/1\.1 413 [\s\S]*more than 1048576 bytes/);
    expect(server.node.writes).toHaveLength(1);
  });

  test('give a client that sends an oversized value time to read the response', async () => {
    const socket = net.connect(server.port, '127.0.0.1');
    const failed = vi.fn();
    let received = '';
    let closed = false;
    socket.on('error', failed).on('close', () => (closed = true));
    socket.on('data', (chunk) => (received += chunk.toString('latin1')));
    const value = 'x'.repeat(8 << 20);
    socket.write(`PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${value.length}\r\n\r\n`);
    await until(() => received.includes('the limit is 1048576'));
    socket.write(value);
    await until(() => closed);
    expect(failed).not.toHaveBeenCalled();
    expect(socket.bytesWritten).toBeGreaterThan(value.length);
  });

  test('are accepted after 100 Continue', async () => {
    const socket = net.connect(server.port, '127.0.0.1');
    let received = '';
    socket.on('data', (chunk) => (received += chunk.toString('latin1')));
    socket.write('PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n');
    await until(() => received.includes('100 Continue'));
    socket.write('x');
    await until(() => received.includes('200 OK'));
    socket.destroy();
  });

  test('are not written if the client disconnects during the body or before the write starts', async () => {
    const half = net.connect(server.port, '127.0.0.1');
    half.write('PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\nhalf');
    await until(() => server.meter.value('http_connections') === 1);
    half.destroy();
    await until(() => server.meter.value('http_connections') === 0);
    expect(server.node.writes).toHaveLength(0);
    server.node.holding = true;
    const controller = new AbortController();
    const gone = fetch(`${server.url}/kv/a`, { method: 'PUT', body: '1', signal: controller.signal });
    await until(() => server.node.heldWrites === 1);
    controller.abort();
    await expect(gone).rejects.toThrow();
    await until(() => server.node.writes[0]!.cancelled);
  });

  test('report failures of the node by their status', async () => {
    server.node.failure = new NodeError('RESOURCE_EXHAUSTED', 'The disk is full', { retryAfterMs: 1500 });
    const response = await call('/kv/a');
    expect(response.status).toBe(429);
    expect(response.headers.get('retry-after')).toBe('2');
    expect(JSON.parse(response.text)).toEqual({
      code: 'RESOURCE_EXHAUSTED',
      message: 'The disk is full',
      retryAfterMs: 1500,
    });
    expect(server.meter.value('kv_requests_total', { operation: 'get', status: 'RESOURCE_EXHAUSTED' })).toBe(1);
  });
});

test('a node that does not lead names the HTTP address of the one that does', async () => {
  const leader = { id: 'node-1', address: '127.0.0.1:7447', term: 1 };
  server.node.failure = new NodeError('NOT_LEADER', 'Node node-1 leads the shard', { leader });
  const { status, text } = await call('/kv/a');
  expect(status).toBe(503);
  expect(JSON.parse(text)).toMatchObject({ leader: { ...leader, httpAddress: '127.0.0.1:8080' } });
});

describe('the HTTP port', () => {
  test('rejects foreign hosts and origins', async () => {
    const get = (headers: string) => raw(`GET /meta/cluster HTTP/1.1\r\n${headers}Connection: close\r\n\r\n`);
    expect(await get(`Host: localhost:${server.port}\r\n`)).toMatch(/^HTTP\/1\.1 200 /);
    expect(await get('Host: evil.test\r\n')).toMatch(/^HTTP\/1\.1 403 [\s\S]*allowed-hosts/);
    expect(await get('Host: localhost\r\nOrigin: http://evil.test\r\n')).toMatch(
      /^HTTP\/1\.1 403 [\s\S]*allowed-origins/,
    );
    expect(await get('Host: localhost\r\nOrigin: http://localhost\r\n')).toMatch(/^HTTP\/1\.1 200 /);
    const preflight = await call('/kv/a', { method: 'OPTIONS' });
    expect(preflight.status).toBe(405);
    expect(preflight.headers.get('access-control-allow-origin')).toBeNull();
  });

  test('serves probes and scrapes under any host name, unless the origin is foreign', async () => {
    const ask = (start: string, headers = '') =>
      raw(`${start} HTTP/1.1\r\nHost: norikv.default.svc:8080\r\n${headers}Connection: close\r\n\r\n`);
    for (const path of ['/livez', '/readyz', '/health', '/metrics', '/openapi.json']) {
      expect(await ask(`GET ${path}`)).toMatch(/^HTTP\/1\.1 200 /);
      expect(await ask(`GET ${path}`, 'Origin: http://norikv.default.svc:8080\r\n')).toMatch(/^HTTP\/1\.1 403 /);
    }
    expect(await ask('OPTIONS /')).toMatch(/^HTTP\/1\.1 200 /);
    for (const path of ['/', '/kv/', '/kv/a', '/meta/cluster', '/nothing']) {
      expect(await ask(`GET ${path}`)).toMatch(/^HTTP\/1\.1 403 /);
    }
  });

  test('allows CORS requests from configured origins', async () => {
    await server.transport.close();
    server = await startHttpPort({ allowedOrigins: ['https://app.example'] });
    const origin = 'https://app.example';
    const asked = { 'access-control-request-method': 'PUT', 'access-control-request-headers': 'if-match,x-own' };
    const preflight = await call('/kv/a', { method: 'OPTIONS', headers: { origin, ...asked } });
    expect(preflight.status).toBe(204);
    expect(Object.fromEntries(preflight.headers)).toMatchObject({
      vary: 'Origin',
      'access-control-allow-origin': origin,
      'access-control-allow-methods': 'PUT',
      'access-control-allow-headers': 'if-match,x-own',
    });
    const written = await put('/kv/a', '1', { origin });
    expect(written.status).toBe(200);
    expect(written.headers.get('access-control-allow-origin')).toBe(origin);
    expect(written.headers.get('access-control-expose-headers')).toMatch(/norikv-version, etag, link, retry-after/);
    expect((await call('/kv/none', { headers: { origin } })).headers.get('access-control-allow-origin')).toBe(origin);
    // A cache must not serve one origin's response to another.
    const plain = await call('/kv/a');
    expect([plain.headers.get('vary'), plain.headers.get('access-control-allow-origin')]).toEqual(['Origin', null]);
    const foreign = await call('/kv/a', { method: 'OPTIONS', headers: { origin: 'https://evil.test', ...asked } });
    expect([foreign.status, foreign.headers.get('access-control-allow-origin')]).toEqual([403, null]);
    // An allowed origin passes with any host.
    expect(await raw(`GET /kv/a HTTP/1.1\r\nHost: db1\r\nOrigin: ${origin}\r\nConnection: close\r\n\r\n`)).toMatch(
      /^HTTP\/1\.1 200 /,
    );
    const socket = new WebSocket(`ws://127.0.0.1:${server.port}/ws/events`, { origin });
    await once(socket, 'open');
    socket.terminate();
  });

  test('accepts any IP address as Host when it listens on all addresses', async () => {
    await server.transport.close();
    server = await startHttpPort({ address: { host: '0::0', port: 0 } });
    const request = 'GET /livez HTTP/1.1\r\nHost: 10.1.2.3:8080\r\nConnection: close\r\n\r\n';
    expect(await raw(request)).toMatch(/^HTTP\/1\.1 200 /);
  });

  test('closes a connection that stalls in a request or does not speak HTTP', async () => {
    await server.transport.close();
    server = await startHttpPort({ requestTimeoutMs: 100 });
    expect(await raw('GET /health HT')).toMatch(/^HTTP\/1\.1 408 /);
    expect(await raw('\x16\x03\x01')).toMatch(/^HTTP\/1\.1 400 /);
    expect(await call('/livez')).toMatchObject({ status: 200 });
  });

  test('explains a malformed request, unless a response has already started', async () => {
    const unread = await raw('GET /kv/?prefix=\xc3\xbc HTTP/1.1\r\nHost: localhost\r\n\r\n');
    expect(unread).toMatch(/^HTTP\/1\.1 400 [\s\S]*"MALFORMED_REQUEST".*percent-encoded/);
    const twice = await raw('GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n', 'nonsense\r\n\r\n');
    expect(twice).toMatch(/^HTTP\/1\.1 200 [\s\S]*ok\nHTTP\/1\.1 400 [\s\S]*MALFORMED_REQUEST/);
  });

  test('names port and flag when the port is in use', async () => {
    const address = { host: '127.0.0.1', port: server.port };
    const second = new HttpPort({ ...server, meter: noopMeter, address });
    await expect(second.listen()).rejects.toThrow(new RegExp(`Port ${server.port} .*--http-addr`));
    await second.close();
  });

  test('a drain completes requests in flight, then closes the connections', async () => {
    server.node.holding = true;
    const writing = put('/kv/a');
    const silent = net.connect(server.port, '127.0.0.1').on('error', () => {});
    await until(() => server.node.heldWrites === 1 && server.meter.value('http_connections') === 2);
    const drained = server.transport.drain(60_000);
    await until(() => server.meter.value('http_connections') === 1);
    server.node.release();
    expect((await writing).status).toBe(200);
    await drained;
    silent.destroy();
    await expect(call('/livez')).rejects.toThrow();
  });

  test('a drain destroys the remaining connections after its timeout', async () => {
    server.node.holding = true;
    const writing = put('/kv/a');
    await until(() => server.node.heldWrites === 1);
    const rejected = expect(writing).rejects.toThrow();
    await server.transport.drain(50);
    await rejected;
  });
});
