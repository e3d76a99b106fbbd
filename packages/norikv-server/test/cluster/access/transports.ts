// Clients for every way to reach a node. Each call resolves with `OK` or the code of its error.
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import type { DescMethod } from '@bufbuild/protobuf';
import { ConnectError, createClient, type Transport } from '@connectrpc/connect';
import { createAsyncIterable, type UniversalClientFn } from '@connectrpc/connect/protocol';
import { createTransport as connect } from '@connectrpc/connect/protocol-connect';
import { createTransport as grpc } from '@connectrpc/connect/protocol-grpc';
import { createTransport as grpcWeb } from '@connectrpc/connect/protocol-grpc-web';
import { createNodeHttpClient, Http2SessionManager } from '@connectrpc/connect-node';
import { ERROR_TABLE, type ErrorDetail, ErrorDetailSchema } from 'norikv-protocol';
import { WebSocket } from 'ws';
import type { HttpRequest } from './operations.js';

/** Converts gRPC-web to and from its base64 variant. */
const asText =
  (client: UniversalClientFn): UniversalClientFn =>
  async (request) => {
    async function* map(body: AsyncIterable<Uint8Array>, convert: (chunk: Buffer) => Buffer[]) {
      for await (const chunk of body) yield* convert(Buffer.from(chunk));
    }
    request.header.set('content-type', 'application/grpc-web-text');
    const response = await client({
      ...request,
      body: map(request.body!, (raw) => [Buffer.from(raw.toString('base64'))]),
    });
    response.header.set('content-type', 'application/grpc-web+proto');
    let rest = '';
    const decode = (chunk: Buffer) => {
      const all = rest + chunk.toString();
      rest = all.slice(all.length - (all.length % 4));
      return (all.slice(0, all.length - rest.length).match(/[^=]+=*/g) ?? []).map((piece) =>
        Buffer.from(piece, 'base64'),
      );
    };
    return { ...response, body: map(response.body, decode) };
  };

export interface RpcTransport {
  readonly name: string;
  readonly protocol: typeof grpc;
  readonly isHttp1?: true;
  readonly isJson?: true;
  readonly isText?: true;
  /** It calls itself the TypeScript SDK, whose pipelines are not forwarded. */
  readonly isSdk?: true;
}

export const RPC_TRANSPORTS: readonly RpcTransport[] = [
  { name: 'gRPC', protocol: grpc },
  { name: 'gRPC as the SDK', protocol: grpc, isSdk: true },
  { name: 'gRPC with JSON', protocol: grpc, isJson: true },
  { name: 'Connect', protocol: connect },
  { name: 'Connect with JSON over HTTP/1.1', protocol: connect, isHttp1: true, isJson: true },
  { name: 'gRPC-web over HTTP/1.1', protocol: grpcWeb, isHttp1: true },
  { name: 'gRPC-web text', protocol: grpcWeb, isText: true },
];

const nameOf = ({ code }: ErrorDetail): string =>
  Object.entries(ERROR_TABLE).find(([, row]) => row.number === code)![0];

const authorization = (token: string | undefined) => (token === undefined ? {} : { authorization: `Bearer ${token}` });

/** The connections to one port. */
export class PortClient {
  readonly #url: string;
  readonly #ca: string | undefined;
  readonly #agent: http.Agent;
  readonly #sessions: Http2SessionManager;

  /** @param ca undefined for plaintext */
  constructor(address: string, ca: string | undefined) {
    this.#url = `${ca === undefined ? 'http' : 'https'}://${address}`;
    this.#ca = ca;
    const options = { keepAlive: true, maxSockets: 24, ca };
    this.#agent = ca === undefined ? new http.Agent(options) : new https.Agent(options);
    this.#sessions = new Http2SessionManager(this.#url, {}, { ca });
  }

  transport({ protocol, isHttp1, isJson, isText }: RpcTransport): Transport {
    const client = isHttp1
      ? createNodeHttpClient({ httpVersion: '1.1', nodeOptions: { agent: this.#agent } })
      : createNodeHttpClient({ httpVersion: '2', sessionProvider: () => this.#sessions });
    return protocol({
      ...{ baseUrl: this.#url, httpClient: isText ? asText(client) : client, useBinaryFormat: !isJson },
      ...{ interceptors: [], acceptCompression: [], sendCompression: null },
      ...{ compressMinBytes: 1024, readMaxBytes: 1 << 24, writeMaxBytes: 1 << 24 },
    });
  }

  /** Of a stream, only the first response counts. Of a frame, only its first error does. */
  async call(via: RpcTransport, method: DescMethod, request: object, token: string | undefined): Promise<string> {
    type Response = { readonly errors?: readonly ErrorDetail[] };
    type Call = (input: object, options: object) => Promise<Response> | AsyncIterable<Response>;
    const client = createClient(method.parent, this.transport(via)) as Record<string, Call>;
    const abort = new AbortController();
    const headers = { ...authorization(token), ...(via.isSdk && { 'user-agent': 'norikv-client' }) };
    const input = method.methodKind === 'bidi_streaming' ? createAsyncIterable([request]) : request;
    try {
      const result = client[method.localName]!(input, { headers, signal: abort.signal });
      const response: Response = await (result instanceof Promise
        ? result
        : result[Symbol.asyncIterator]()
            .next()
            .then(({ value }) => value));
      return response.errors?.map(nameOf)[0] ?? 'OK';
    } catch (error) {
      return ConnectError.from(error).findDetails(ErrorDetailSchema).map(nameOf)[0] ?? String(error);
    } finally {
      abort.abort();
    }
  }

  async fetch(method: string, path: string, { search = '', headers, body }: HttpRequest, token: string | undefined) {
    const options = { method, agent: this.#agent, headers: { ...headers, ...authorization(token) } };
    const request = (this.#ca === undefined ? http : https).request(`${this.#url}${path}${search}`, options);
    const [response] = (await once(request.end(body), 'response')) as [http.IncomingMessage];
    const isEndless = response.headers['content-type'] === 'text/event-stream';
    if (isEndless) response.destroy();
    return { status: response.statusCode!, text: isEndless ? '' : await text(response) };
  }

  /** Of a batch, only the first result counts. */
  async request(...request: Parameters<PortClient['fetch']>): Promise<string> {
    const { status, text } = await this.fetch(...request);
    return resultOf(text.startsWith('[{"status"') ? JSON.parse(text)[0].status : status);
  }

  /** Waits for the first frame. @param asBrowser sends the token as a subprotocol */
  subscribe(
    path: string,
    { search = '' }: HttpRequest,
    token: string | undefined,
    asBrowser: boolean,
  ): Promise<string> {
    const protocols = asBrowser && token ? ['norikv', `norikv.bearer.${Buffer.from(token).toString('base64url')}`] : [];
    const options = { ca: this.#ca, headers: asBrowser ? {} : authorization(token) };
    const socket = new WebSocket(`${this.#url.replace('http', 'ws')}${path}${search}`, protocols, options);
    return new Promise<string>((resolve) => {
      socket.on('message', () => resolve('OK'));
      socket.on('unexpected-response', (_, { statusCode }) => resolve(resultOf(statusCode!)));
      socket.on('error', (error) => resolve(String(error)));
    }).finally(() => socket.terminate());
  }

  close(): void {
    this.#agent.destroy();
    this.#sessions.abort();
  }
}

const resultOf = (status: number): string =>
  ({ 200: 'OK', 401: 'UNAUTHENTICATED', 403: 'PERMISSION_DENIED' })[status] ?? `HTTP ${status}`;
