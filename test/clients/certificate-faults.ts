// Shows an SDK certificates with which no node would start, through TLS proxies in front of a plaintext node.
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer, type Server } from 'node:tls';
import { expect, vi } from 'vitest';
import {
  createCa,
  DAY_MS,
  issueCertificate,
  type KeyPair,
} from '../../packages/norikv-server/src/adapters/pki/certificates.js';
import type { Driver } from './driver.js';

export const FAULTS_TIMEOUT_MS = 180_000;
/** Longer than the test may take, so an error that waits for the deadline fails it. */
const timeoutMs = 2 * FAULTS_TIMEOUT_MS;

class TlsProxy {
  readonly #sockets = new Set<Socket>();
  readonly #server: Server;
  readonly listening: Promise<unknown>;

  constructor(target: string, certificate: KeyPair) {
    const { hostname, port } = new URL(`http://${target}`);
    this.#server = createServer({ ...certificate, ALPNProtocols: ['h2'] }, (client) => {
      const node = connect(Number(port), hostname);
      for (const socket of [client, node]) {
        socket.on('error', () => {}).on('close', () => [client, node].map((each) => each.destroy()));
      }
      client.pipe(node).pipe(client);
    });
    this.#server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket.on('close', () => this.#sockets.delete(socket)));
    });
    this.listening = once(this.#server.listen(0, '127.0.0.1'), 'listening');
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Ends all connections, and presents this certificate on new ones. */
  restartWith(certificate: KeyPair): void {
    this.#server.setSecureContext(certificate);
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}

/**
 * @param plaintext the address of a node without TLS
 * @param dir a new directory for the CA file
 */
export const runCertificateFaults = async (driver: Driver, plaintext: string, dir: string): Promise<void> => {
  const [ca, nextCa] = await Promise.all([createCa(), createCa()]);
  const issue = (issuer: KeyPair, host: string, more = {}) =>
    issueCertificate(issuer, { nodeId: 'n1', hosts: [host], ...more });
  const valid = await issue(ca, '127.0.0.1');
  const foreign = await issue(nextCa, '127.0.0.1');
  const localhostOnly = await issue(ca, 'localhost');
  const past = { notBeforeMs: Date.now() - DAY_MS / 2, notAfterMs: Date.now() - DAY_MS / 4 };
  const expired = await issue(ca, '127.0.0.1', past);
  const caFile = join(dir, 'ca.crt');
  const halfWritten = ca.cert + nextCa.cert.slice(0, 200);
  mkdirSync(dir);

  const [first, second] = [new TlsProxy(plaintext, valid), new TlsProxy(plaintext, valid)];
  await Promise.all([first.listening, second.listening]);
  const [one, two] = [`127.0.0.1:${first.port}`, `127.0.0.1:${second.port}`];
  /** Returns `OK`, or the error's code and message. */
  const send = async (request: object): Promise<string> => {
    const { error } = await driver.send({ ...request, timeoutMs });
    return error === undefined ? 'OK' : `${error.code}: ${error.message}`;
  };
  const opened: string[] = [];
  const open = async (client: string, ...endpoints: string[]): Promise<string> => {
    const result = await send({ op: 'connect', client, endpoints, caFile });
    if (result === 'OK') opened.push(client);
    return result;
  };
  const get = (client: string) => send({ op: 'get', client, key: 'certificates' });
  try {
    writeFileSync(caFile, halfWritten);
    expect(await open('half', one)).toMatch(/^INVALID_ARGUMENT: .*ca\.crt.* incomplete/);
    writeFileSync(caFile, ca.cert);
    expect(await open('plaintext', plaintext)).toMatch(/^UNAVAILABLE: .*does not use TLS.*--certs-dir/);
    for (const [certificate, message] of [
      [expired, /^UNAVAILABLE: .*expired.*norikv cert/],
      [foreign, /^UNAVAILABLE: .*not trusted by .*ca\.crt/],
      [localhostOnly, /^UNAVAILABLE: .*not valid for.*127\.0\.0\.1.*norikv cert node/],
    ] as const) {
      first.restartWith(certificate);
      expect(await open('bad', one)).toMatch(message);
    }

    // Java cannot verify such a name, although the certificate lists it.
    first.restartWith(await issue(ca, 'db_1.test'));
    const named = await send({
      op: 'connect',
      client: 'underscore',
      endpoints: [one],
      caFile,
      serverName: 'db_1.test',
    });
    if (named === 'OK') opened.push('underscore');
    else expect(named).toMatch(/^UNAVAILABLE: .*underscore.*serverName/);
    first.restartWith(localhostOnly);

    // An intermediate CA is trusted without its root, and its sibling is not.
    const [ours, sibling] = await Promise.all([createCa({}, ca), createCa({}, ca)]);
    writeFileSync(caFile, ours.cert);
    for (const [issuer, host, result] of [
      [sibling, '127.0.0.1', /not trusted by/],
      [ours, 'localhost', /not valid for/],
      [ours, '127.0.0.1', /^OK$/],
    ] as const) {
      const { cert, key } = await issue(issuer, host);
      second.restartWith({ cert: cert + issuer.cert, key });
      expect(await open('intermediate', two)).toMatch(result);
    }
    writeFileSync(caFile, ca.cert);
    second.restartWith(valid);

    // Each endpoint is verified against its own host, and one bad certificate does not stop the client.
    expect(await open('mixed', one, two)).toBe('OK');
    expect(await get('mixed')).toBe('OK');
    second.restartWith(expired);
    expect(await get('mixed')).toMatch(/^UNAVAILABLE: .*certificate/);
    expect(await open('by name', two, `localhost:${first.port}`)).toBe('OK');

    // A running client keeps its CA while the file is half written, and then trusts the new bundle.
    first.restartWith(valid);
    expect(await open('running', one)).toBe('OK');
    writeFileSync(caFile, halfWritten);
    first.restartWith(valid);
    expect(await get('running')).toBe('OK');
    first.restartWith(foreign);
    expect(await get('running')).toMatch(/^UNAVAILABLE: .*not trusted.*incomplete/);
    writeFileSync(caFile, ca.cert + nextCa.cert);
    // A reconnect that has already read the old file can still fail one call.
    await vi.waitFor(async () => expect(await get('running')).toBe('OK'), { timeout: FAULTS_TIMEOUT_MS / 2 });
  } finally {
    for (const client of opened) await send({ op: 'close', client });
    first.close();
    second.close();
  }
};
