// Runs the tests of the REST routes with their requests going through Squid, which adds and rewrites headers.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { freePort } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { lacking } from '../../../../../test/support/prerequisites.js';
import { startHttpPort } from '../support/ports.js';

const SQUID = '/usr/sbin/squid';
const host = '127.0.0.1';
const directFetch = fetch;
/** These tests are about connections and hop-by-hop headers, which end at a proxy. */
const OF_ONE_HOP = /the port > (probes and pages|the HTTP port) >/;

/** The refresh pattern is Debian's default, from which Squid derives a Cache-Control header for each request. */
const configOf = (port: number): string => `
http_port ${host}:${port}
acl nodes dst ${host}
http_access allow localhost nodes
http_access deny all
refresh_pattern . 0 20% 4320
# Squid would answer these from its cache, with the whole value.
acl conditional req_header If-None-Match .
cache deny conditional
visible_hostname proxy
udp_incoming_address ${host}
pinger_enable off
pid_filename none
access_log none
cache_log /dev/null
netdb_filename none
shutdown_lifetime 0 seconds
`;

/** `fetch` through a forward proxy. Node.js's own support may open a tunnel, in which the proxy sees no header. */
const fetchThrough =
  (port: number): typeof fetch =>
  async (input, init) => {
    if (OF_ONE_HOP.test(expect.getState().currentTestName ?? '')) return directFetch(input, init);
    const given = new Request(input, init);
    const body = given.body && Buffer.from(await given.arrayBuffer());
    const headers = {
      ...Object.fromEntries(given.headers),
      host: new URL(given.url).host,
      ...(body && { 'content-length': body.length }),
    };
    const { method, url: path, signal } = given;
    const sent = request({ host, port, path, method, headers, signal, agent: false }).end(body ?? undefined);
    const [response] = await once(sent, 'response');
    expect(response.headers.via).toContain('squid');
    const hasBody = method !== 'HEAD' && ![204, 304].includes(response.statusCode);
    if (!hasBody) response.resume();
    return new Response(hasBody ? Readable.toWeb(response) : null, {
      status: response.statusCode,
      headers: response.headers,
    });
  };

describe.skipIf(lacking(existsSync(SQUID), 'install Squid'))('through Squid', () => {
  let stop: (() => Promise<void>) | undefined;

  beforeAll(async () => {
    const dir = mkdtempSync(join(tmpdir(), 'nori-squid-'));
    const port = await freePort();
    writeFileSync(join(dir, 'squid.conf'), configOf(port));
    // The name keeps its shared memory apart from that of any other Squid.
    const args = ['-N', '-d1', '-n', `nori${port}`, '-f', join(dir, 'squid.conf')];
    const squid = spawn(SQUID, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    const closed = once(squid, 'close');
    let log = '';
    squid.stderr.on('data', (text) => (log += text));
    stop = async () => {
      squid.kill();
      await closed;
      rmSync(dir, { recursive: true });
    };
    await vi.waitFor(async () => {
      expect(squid.exitCode, log).toBeNull();
      const socket = connect(port, host);
      await once(socket, 'connect').finally(() => socket.destroy());
    }, 30_000);
    vi.stubGlobal('fetch', fetchThrough(port));
  }, 60_000);

  afterAll(() => {
    vi.unstubAllGlobals();
    return stop?.();
  });

  test('a key is written, read and deleted', async () => {
    const { url, transport } = await startHttpPort();
    const statuses = [];
    for (const method of ['PUT', 'GET', 'DELETE', 'GET'])
      statuses.push((await fetch(`${url}/kv/k`, { method, ...(method === 'PUT' && { body: 'v' }) })).status);
    await transport.close();
    expect(statuses).toEqual([200, 200, 200, 404]);
  });

  describe('batches', () => import('./batch-route.test.js'));
  describe('deletes of a prefix', () => import('./delete-prefix-route.test.js'));
  describe('conditions', () => import('./preconditions.test.js'));
  describe('scans', () => import('./scan-route.test.js'));
  describe('every route of the OpenAPI document', () => import('./openapi.test.js'));
  describe('watches', () => import('./watch-route.integration.test.js'));
  describe('the port', () => import('./http-port.integration.test.js'));
});
