// Every kind of connection and call, each as a short visit after which neither side should keep anything.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import tls from 'node:tls';
import { NoriClient } from 'norikv-client';
import { NoriClient as WebClient } from 'norikv-client/web';
import { expect } from 'vitest';
import { WebSocket } from 'ws';
import type { ServerCluster } from '../server-cluster.js';

export type Visits = Record<string, () => Promise<unknown>>;

/** A message with the length prefix of gRPC and of Connect's streams. */
const framed = (message: string): Buffer =>
  Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), Buffer.from(message)]);
/** A request whose first field is the key `k`. */
const KEY_REQUEST = framed('\x0a\x01k');
const EMPTY_REQUEST = framed('');
/** These tests assert no speed, and a soak must outlast a busy machine. */
export const TIMEOUT_MS = 60_000;
/** Writes expire, so that the data stays small. */
const TTL = { ttlMs: 5_000 };

/** A key that no other visit uses, which exposes maps by key. */
const newKey = (): string => `visit:${randomUUID()}`;

const closed = (socket: net.Socket): Promise<unknown> =>
  new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));

/**
 * The clients of one node. Some connect for each visit. Others stay connected, and share a signal that is never
 * aborted, which exposes what a call leaves in its connection.
 */
export class Visitor {
  readonly #rpcUrl: string;
  readonly #httpUrl: string;
  readonly #ca: string | undefined;
  readonly #token: string | undefined;
  readonly #signal = new AbortController().signal;
  readonly #agent: http.Agent;
  readonly #session: http2.ClientHttp2Session;
  #sdk!: NoriClient;
  #web!: WebClient;

  private constructor(cluster: ServerCluster, number: number) {
    const { NORIKV_CERTS_DIR: certs, NORIKV_TOKEN: token } = cluster.commandEnv;
    this.#ca = certs && readFileSync(join(certs, 'ca.crt'), 'utf8');
    this.#token = token;
    this.#httpUrl = cluster.http(number);
    this.#rpcUrl = `${certs ? 'https' : 'http'}://${cluster.rpc(number)}`;
    this.#agent = new (certs ? https : http).Agent({ keepAlive: true, maxFreeSockets: 1, timeout: 60_000 });
    this.#session = this.#connectHttp2();
  }

  static async connect(cluster: ServerCluster, number: number): Promise<Visitor> {
    const visitor = new Visitor(cluster, number);
    visitor.#sdk = await visitor.#connectSdk();
    visitor.#web = await visitor.#connectWeb(visitor.#agent);
    return visitor;
  }

  async close(): Promise<void> {
    await Promise.all([this.#sdk.close(), this.#web.close()]);
    this.#session.destroy();
    this.#agent.destroy();
  }

  /** The visits that store nothing. */
  get reads(): Visits {
    const [rpc, rest, signal] = [this.#rpcUrl, this.#httpUrl, this.#signal];
    const post = (type: string, body: string | Buffer) => ({ method: 'POST', headers: { 'content-type': type }, body });
    const firstBatch = async (db: NoriClient | WebClient) => {
      for await (const _ of db.watch({ prefix: newKey(), initial: true, signal })) break;
    };
    const scan = async (db: NoriClient | WebClient) => {
      for await (const _ of db.scan({ prefix: newKey(), signal })) break;
    };
    return {
      'SDK client': async () => {
        const db = await this.#connectSdk();
        await db.get(newKey()).finally(() => db.close());
      },
      'SDK reads': () => Promise.all([this.#sdk.get(newKey(), { signal }), scan(this.#sdk)]),
      'SDK watch': () => firstBatch(this.#sdk),
      'SDK live map': async () => (await this.#sdk.liveMap({ prefix: newKey(), signal })).close(),
      'SDK cluster watch': async () => {
        for await (const _ of this.#sdk.watchCluster({ signal })) break;
      },
      'web client': async () => {
        const db = await this.#connectWeb(false);
        await db.get(newKey()).finally(() => db.close());
      },
      'web reads': () => Promise.all([this.#web.get(newKey(), { signal }), scan(this.#web)]),
      'web watch': () => firstBatch(this.#web),
      'gRPC get': () => this.#grpc('norikv.v1.Kv/Get', KEY_REQUEST),
      'gRPC watch': () => this.#grpc('norikv.v1.Kv/Watch', KEY_REQUEST),
      'gRPC cluster watch': () => this.#grpc('norikv.v1.Meta/WatchCluster', EMPTY_REQUEST),
      'gRPC health check': () => this.#grpc('grpc.health.v1.Health/Check', EMPTY_REQUEST),
      'gRPC health watch': () => this.#grpc('grpc.health.v1.Health/Watch', EMPTY_REQUEST),
      'gRPC consistency check': () => this.#grpc('norikv.v1.Admin/Check', framed('\x0a\x01\x00')),
      'gRPC client that vanishes': async () => {
        const session = this.#connectHttp2();
        await once(this.#stream(session, 'grpc.health.v1.Health/Watch', EMPTY_REQUEST), 'response');
        this.#stream(session, 'norikv.v1.Meta/WatchCluster', EMPTY_REQUEST);
        await new Promise((resolve) => session.ping(resolve));
        session.destroy();
      },
      'Connect status': () => this.#read(`${rpc}/norikv.v1.Admin/Status`, post('application/json', '{}')),
      'Connect cluster watch': () =>
        this.#peek(`${rpc}/norikv.v1.Meta/WatchCluster`, post('application/connect+json', framed('{}'))),
      'gRPC-web get': () => this.#read(`${rpc}/norikv.v1.Kv/Get`, post('application/grpc-web+proto', KEY_REQUEST)),
      'unknown method': () => this.#read(`${rpc}/${randomUUID()}`, post('application/json', '{}'), 404),
      'REST get': () => this.#read(`${rest}/kv/${newKey()}`, {}, 404, false),
      'REST scan': () => this.#read(`${rest}/kv/?prefix=${newKey()}`),
      'REST watch': () => this.#peek(`${rest}/watch?prefix=${newKey()}`),
      'unknown route': () => this.#read(`${rest}/${randomUUID()}`, {}, 404),
      // A node on a busy machine may report that it is not ready.
      probes: () =>
        Promise.all(['livez', 'readyz', 'health'].map((path) => this.#read(`${rest}/${path}`, {}, [200, 503], false))),
      metrics: () => this.#read(`${rest}/metrics`),
      dashboard: async () => {
        await this.#read(`${rest}/`);
        await this.#events('cluster', (socket) => socket.close());
      },
      'WebSocket that vanishes': () => this.#events('node', (socket) => socket.terminate()),
      'port check': () => this.#onBothPorts((address) => net.connect(address).end().resume()),
      'wrong protocol': () => this.#onBothPorts((address) => net.connect(address).end('SSH-2.0-x\r\n').resume()),
      ...(this.#ca && {
        'untrusted certificate': () => this.#onBothPorts((address) => tls.connect(address)),
        'wrong token': async () => {
          const headers = { authorization: `Bearer ${'x'.repeat(40)}` };
          await this.#read(`${rest}/kv/k`, { headers }, 401, false);
          // The test would retain the error of `expect(…).rejects`.
          expect(await this.#connectSdk('x'.repeat(40)).catch(({ code }) => code)).toBe('UNAUTHENTICATED');
        },
      }),
    };
  }

  /** The visits that write, or that open something which a node remembers for a while. */
  get writes(): Visits {
    const signal = this.#signal;
    const transact = (db: NoriClient | WebClient) =>
      db.transact(
        async (tx) => {
          for (const key of [newKey(), newKey()]) if ((await tx.get(key)) === undefined) tx.put(key, 'v', TTL);
        },
        { signal },
      );
    const lock = async (db: NoriClient | WebClient) => {
      const key = newKey();
      const held = await db.lock(key, { signal });
      const next = db.lock(key, { signal });
      await held.release();
      await (await next).release();
    };
    return {
      'SDK client that writes': async () => {
        const db = await this.#connectSdk();
        await db.put(newKey(), 'v', TTL).finally(() => db.close());
      },
      'SDK transaction': () => transact(this.#sdk),
      'SDK lock': () => lock(this.#sdk),
      'SDK snapshot': async () => {
        const snapshot = await this.#sdk.snapshot({ signal });
        await snapshot.get(newKey()).finally(() => snapshot.close());
      },
      'web transaction': () => transact(this.#web),
      'web lock': () => lock(this.#web),
      'REST put': () => this.#read(`${this.#httpUrl}/kv/${newKey()}?ttl_ms=${TTL.ttlMs}`, { method: 'PUT', body: 'v' }),
    };
  }

  get #authorization(): Record<string, string> {
    return this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` };
  }

  #connectSdk(token = this.#token): Promise<NoriClient> {
    const endpoints = [new URL(this.#rpcUrl).host];
    return NoriClient.connect({ endpoints, token, timeoutMs: TIMEOUT_MS, ...(this.#ca && { tls: { ca: this.#ca } }) });
  }

  #connectWeb(agent: http.Agent | false): Promise<WebClient> {
    const fetch = async (url: string, init: RequestInit) => {
      const response = await this.#request(url, init, agent);
      return new Response(Readable.toWeb(response), { status: response.statusCode, headers: response.headers });
    };
    return WebClient.connect({ endpoints: this.#rpcUrl, token: this.#token, timeoutMs: TIMEOUT_MS, fetch });
  }

  #connectHttp2(): http2.ClientHttp2Session {
    return http2.connect(this.#rpcUrl, { ca: this.#ca }).on('error', () => {});
  }

  #stream(session: http2.ClientHttp2Session, method: string, request: Buffer): http2.ClientHttp2Stream {
    const headers = { ':method': 'POST', ':path': `/${method}`, 'content-type': 'application/grpc', te: 'trailers' };
    return session
      .request({ ...headers, ...this.#authorization })
      .on('error', () => {})
      .end(request);
  }

  /** Cancels the call after its first message. */
  async #grpc(method: string, request: Buffer): Promise<void> {
    const stream = this.#stream(this.#session, method, request);
    const [message] = await Promise.race([once(stream, 'data'), once(stream, 'close')]);
    stream.resume().close(http2.constants.NGHTTP2_CANCEL);
    expect(message, method).toBeDefined();
  }

  async #request(url: string, { body, ...init }: RequestInit, agent: http.Agent | false) {
    const headers = { ...this.#authorization, ...Object.fromEntries(new Headers(init.headers)) };
    const options = { method: init.method, headers, agent, ca: this.#ca };
    const request = (this.#ca ? https : http).request(url, options).on('error', () => {});
    init.signal?.addEventListener('abort', () => request.destroy());
    const [response] = await once(request.end(body), 'response');
    return response.on('error', () => {}) as http.IncomingMessage;
  }

  async #read(url: string, init = {}, status: number | number[] = 200, keepsAlive = true): Promise<void> {
    const response = await this.#request(url, init, keepsAlive && this.#agent);
    await once(response.resume(), 'end');
    expect([status].flat(), url).toContain(response.statusCode);
  }

  /** Disconnects after the first bytes of a stream. */
  async #peek(url: string, init = {}): Promise<void> {
    const response = await this.#request(url, init, false);
    await once(response, 'data');
    response.destroy();
    expect(response.statusCode, url).toBe(200);
  }

  async #events(scope: string, leave: (socket: WebSocket) => void): Promise<void> {
    const url = `${this.#httpUrl.replace('http', 'ws')}/ws/events?scope=${scope}`;
    const socket = new WebSocket(url, { ca: this.#ca, headers: this.#authorization });
    await once(socket, 'message');
    leave(socket);
    await once(socket, 'close');
  }

  #onBothPorts(connect: (address: { host: string; port: number }) => net.Socket): Promise<unknown> {
    const urls = [new URL(this.#rpcUrl), new URL(this.#httpUrl)];
    return Promise.all(urls.map(({ hostname, port }) => closed(connect({ host: hostname, port: Number(port) }))));
  }
}
