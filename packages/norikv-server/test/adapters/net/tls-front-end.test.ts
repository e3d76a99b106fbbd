// TLS on the client port and the HTTP port. What plaintext callers may do is up to access control.
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import { type Clock, systemClock } from 'nori-io';
import { RecordingMeter } from 'nori-observe';
import { Rng, seedFromEnv, until } from 'nori-testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { coversHost } from '../../../src/adapters/net/covers-host.js';
import { TlsFrontEnd } from '../../../src/adapters/net/tls-front-end.js';
import type { PortName } from '../../../src/adapters/net/tls-reporter.js';
import { createCa, issueCertificate } from '../../../src/adapters/pki/certificates.js';
import { recordedLog } from '../support/certs-dir.js';
import { startClientPort, startHttpPort } from '../support/ports.js';

const host = '127.0.0.1';
const credentialsOfNewCa = async () => {
  const ca = await createCa();
  return { ca: ca.cert, ...(await issueCertificate(ca, { nodeId: 'n1', hosts: [host, 'db.test'] })) };
};
const [first, second] = [await credentialsOfNewCa(), await credentialsOfNewCa()];
const PUT_PATH = '/norikv.v1.Kv/Put';
const putBody = (bytes: number): string => JSON.stringify({ key: btoa('k'), value: btoa('v'.repeat(bytes)) });

/** An HTTP/1.1 request that writes a value and closes the connection. */
const put = (name: PortName, bytes = 1, hostHeader = host): string => {
  const [line, body] = name === 'rpc' ? [`POST ${PUT_PATH}`, putBody(bytes)] : ['PUT /kv/k', 'v'.repeat(bytes)];
  const headers = `Host: ${hostHeader}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
  return `${line} HTTP/1.1\r\n${headers}\r\nConnection: close\r\n\r\n${body}`;
};

const statusOf = async (socket: net.Socket, request: string): Promise<string> => {
  socket.write(request);
  return (await text(socket)).slice(9, 12);
};

const closed = (socket: net.Socket): Promise<unknown> =>
  new Promise((resolve) =>
    socket
      .on('error', () => {})
      .on('close', resolve)
      .resume(),
  );

const start = async (name: PortName, nextTurn: Clock['nextTurn'] = (fn) => systemClock.nextTurn(fn)) => {
  const timeouts = new Set<() => void>();
  const clock: Clock = {
    ...systemClock,
    nextTurn,
    setTimer: (delayMs, fn, options) => {
      if (delayMs < 10_000) return systemClock.setTimer(delayMs, fn, options);
      timeouts.add(fn);
      return { cancel: () => timeouts.delete(fn) };
    },
  };
  const state = { credentials: first };
  const [meter, { logger, lines }] = [new RecordingMeter(), recordedLog()];
  const covers = (name: string) => coversHost(new X509Certificate(state.credentials.cert), name);
  const frontEnd = new TlsFrontEnd({ credentials: () => state.credentials, covers, clock, meter, logger });
  const served = await (name === 'rpc' ? startClientPort({}, logger, [], frontEnd) : startHttpPort({ tls: frontEnd }));
  onTestFinished(() => served.transport.close());
  const { port } = served;
  return {
    ...{ port, transport: served.transport, state, meter, lines, timeouts },
    plain: () => net.connect({ host, port }),
    secure: (options: tls.ConnectionOptions = {}) => tls.connect({ host, port, ca: first.ca, ...options }),
    connections: () => served.meter.value(`${name}_connections`),
    handshakes: (result: string) => meter.value('norikv_tls_handshakes_total', { port: name, result }),
  };
};

/** The first bytes that a TLS client sends. */
const clientHello = async (): Promise<Buffer> => {
  const server = net.createServer().listen(0, host);
  await once(server, 'listening');
  const client = tls.connect({ host, port: (server.address() as net.AddressInfo).port }).on('error', () => {});
  const [socket] = (await once(server, 'connection')) as [net.Socket];
  const [hello] = (await once(socket, 'data')) as [Buffer];
  for (const each of [client, socket]) each.destroy();
  server.close();
  return hello;
};
const HELLO = await clientHello();

describe.each(['rpc', 'http'] as const)('the %s port', (name) => {
  test('serves small and large first requests with TLS 1.3, TLS 1.2 and plaintext', async () => {
    const { secure, plain, handshakes, connections, timeouts } = await start(name);
    for (const bytes of [1, 300_000]) {
      for (const open of [secure, () => secure({ maxVersion: 'TLSv1.2', ALPNProtocols: ['http/1.1'] }), plain]) {
        expect(await statusOf(open(), put(name, bytes))).toBe('200');
      }
    }
    await until(() => connections() === 0);
    expect([handshakes('ok'), handshakes('closed'), timeouts.size]).toEqual([4, 0, 0]);
  });

  test("selects the first of the client's protocols that it serves", async () => {
    const { secure } = await start(name);
    const select = async (...ALPNProtocols: string[]) => {
      const socket = secure({ ALPNProtocols });
      await once(socket, 'secureConnect');
      const { alpnProtocol } = socket;
      socket.destroy();
      return alpnProtocol;
    };
    expect(await select('http/1.1', 'h2')).toBe('http/1.1');
    expect(await select('other', 'h2', 'http/1.1')).toBe(name === 'rpc' ? 'h2' : 'http/1.1');
    await expect(select('other')).rejects.toThrow('no application protocol');
  });

  test('presents new credentials to new connections, keeps open ones, and resumes no old session', async () => {
    const { secure, state, connections } = await start(name);
    const old = secure();
    const [session] = (await once(old, 'session')) as [Buffer];
    expect(connections()).toBe(1);
    const isResumed = async (ca: string): Promise<boolean> => {
      const socket = secure({ ca, session });
      await once(socket, 'secureConnect');
      const isReused = socket.isSessionReused();
      socket.destroy();
      return isReused;
    };
    expect(await isResumed(first.ca)).toBe(true);
    state.credentials = second;
    expect(await isResumed(second.ca)).toBe(false);
    await expect(isResumed(first.ca)).rejects.toThrow(/certificate/);
    expect(await statusOf(old, put(name))).toBe('200');
  });

  test('rejects TLS 1.1 and CBC ciphers, also after a reload, and logs that once', async () => {
    const { secure, state, handshakes, lines } = await start(name);
    const weak: tls.ConnectionOptions[] = [
      { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' },
      { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA256' },
    ];
    for (state.credentials of [first, second]) {
      for (const options of weak) await expect(once(secure(options), 'secureConnect')).rejects.toThrow(/alert/);
    }
    await until(() => handshakes('protocol') === 4);
    expect(lines).toEqual([expect.stringMatching(/^warn: A TLS handshake failed: .*lacks TLS 1.2/)]);
  });

  test('counts a client that rejects the certificate, but not a TCP health check', async () => {
    const { secure, plain, handshakes, connections } = await start(name);
    await closed(plain().end());
    await closed(secure({ ca: second.ca, checkServerIdentity: () => new Error('rejected') }));
    // A fatal alert `unknown_ca`, as curl and Go send.
    const alerting = plain();
    alerting.write(HELLO);
    alerting.once('data', () => alerting.write(Uint8Array.of(0x15, 3, 3, 0, 2, 2, 48)));
    await closed(alerting);
    await until(() => connections() === 0);
    expect([handshakes('certificate'), handshakes('closed') + handshakes('ok')]).toEqual([1, 1]);
  });

  test('times out connections that stall before or during the handshake', async () => {
    const { plain, timeouts, handshakes, connections } = await start(name);
    const sockets = [plain(), plain(), plain()];
    const ends = sockets.map(closed);
    sockets[1]!.write(HELLO.subarray(0, 20));
    await until(() => connections() === 3);
    sockets[2]!.write(HELLO);
    await once(sockets[2]!, 'data');
    for (const timeout of timeouts) timeout();
    await Promise.all(ends);
    await until(() => connections() === 0);
    expect(handshakes('timeout')).toBe(2);
  });

  test('does not wait for unfinished handshakes when it drains', async () => {
    const { plain, transport, timeouts } = await start(name);
    const socket = plain();
    socket.write(HELLO);
    await once(socket, 'data');
    await Promise.all([transport.drain(600_000), closed(socket)]);
    await until(() => timeouts.size === 0);
  });

  test('survives damaged and truncated handshakes, and forgets their connections', async () => {
    const { plain, secure, connections, timeouts } = await start(name);
    const seed = seedFromEnv();
    const rng = new Rng(seed);
    const ends = Array.from({ length: 100 }, () => {
      const bytes = Buffer.from(HELLO.subarray(0, rng.chance(0.3) ? rng.range(2, HELLO.length) : undefined));
      bytes[rng.range(1, bytes.length - 1)] = rng.int(256);
      const socket = plain();
      if (rng.chance(0.3)) socket.write(bytes, () => socket.resetAndDestroy());
      else socket.end(bytes);
      return closed(socket);
    });
    await Promise.all(ends);
    expect(await statusOf(secure(), put(name)), `NORI_SEED=${seed}`).toBe('200');
    await until(() => connections() === 0 && timeouts.size === 0);
  });

  test('does not time out a client that waits for admission', async () => {
    const turns: (() => void)[] = [];
    const { secure, timeouts, handshakes } = await start(name, (fn) => turns.push(fn));
    const status = statusOf(secure(), put(name));
    await until(() => turns.length === 1);
    expect([timeouts.size, handshakes('ok')]).toEqual([0, 0]);
    turns[0]!();
    expect(await status).toBe('200');
  });

  test('counts plaintext connections', async () => {
    const { secure, plain, meter } = await start(name);
    const open = () => meter.value('norikv_plaintext_open_connections', { port: name });
    await statusOf(secure(), put(name));
    if (name === 'http') await statusOf(plain(), 'GET /readyz HTTP/1.0\r\n\r\n');
    const socket = plain();
    socket.write(put(name).replace('close', 'keep-alive'));
    await once(socket, 'data');
    expect(open()).toBe(1);
    await statusOf(socket, put(name));
    await until(() => open() === 0);
    expect(meter.value('norikv_plaintext_connections_total', { port: name })).toBe(1);
  });

  test('without a front end, ends a handshake at once', async () => {
    const { port, transport } = await (name === 'rpc' ? startClientPort() : startHttpPort());
    onTestFinished(() => transport.close());
    await expect(once(tls.connect({ host, port }), 'secureConnect')).rejects.toMatchObject({
      code: expect.stringMatching(/^ERR_SSL_/),
    });
  });
});

test.each(['https', 'http'])('the client port serves HTTP/2 for %s, and drains it with GOAWAY', async (scheme) => {
  const { port, transport, meter } = await start('rpc');
  const session = http2.connect(`${scheme}://${host}:${port}`, { ca: first.ca });
  const stream = session.request({ ':method': 'POST', ':path': PUT_PATH, 'content-type': 'application/json' });
  stream.end(putBody(300_000)).resume();
  expect((await once(stream, 'response'))[0]).toMatchObject({ ':status': 200 });
  expect(meter.value('norikv_plaintext_connections_total')).toBe(scheme === 'http' ? 1 : 0);
  await Promise.all([once(session, 'goaway'), transport.drain(600_000)]);
});

test.each(['TLSv1.2', 'TLSv1.3'] as const)(
  'a P-384 key works with %s and a cheaper key exchange',
  async (maxVersion) => {
    const { secure, state } = await start('rpc');
    const ca = await createCa();
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-384' });
    const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
    state.credentials = { ca: ca.cert, ...(await issueCertificate(ca, { nodeId: 'n1', hosts: [host], key })) };
    const socket = secure({ ca: ca.cert, maxVersion });
    await once(socket, 'secureConnect');
    expect(socket.getEphemeralKeyInfo()).not.toMatchObject({ name: 'secp384r1' });
    expect(await statusOf(socket, put('rpc'))).toBe('200');
  },
);

test('the HTTP port serves WebSockets and ignores other upgrades over TLS', async () => {
  const { port, secure } = await start('http');
  const socket = new WebSocket(`wss://${host}:${port}/ws/events`, { ca: first.ca, origin: `https://${host}:${port}` });
  await once(socket, 'message');
  socket.terminate();
  const offer = put('http').replace('Connection: close', 'Connection: close, Upgrade\r\nUpgrade: h2c');
  expect(await statusOf(secure(), offer)).toBe('200');
});

test('the HTTP port accepts the names in its certificate as Host, and no others', async () => {
  const { secure } = await start('http');
  const statuses = ['DB.test:8080', 'other.test', '.test', '*.test'].map((name) =>
    statusOf(secure(), put('http', 1, name)),
  );
  expect(await Promise.all(statuses)).toEqual(['200', '403', '403', '403']);
});
