// One request on each transport, as bytes, so that a test can stop at any point of the request or the response.
import http from 'node:http';
import http2 from 'node:http2';
import type { Readable, Writable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { create, type DescMessage, toBinary } from '@bufbuild/protobuf';
import { frameMessage, Kv, OPERATION_KIND } from 'norikv-protocol';
import { onTestFinished } from 'vitest';
import { utf8 } from './pipeline-client.js';

export interface RawCall {
  /** `rest` is served by the HTTP port, and the others by the client port. */
  readonly via: 'http2' | 'http1' | 'rest';
  readonly method: string;
  readonly path: string;
  readonly headers: http.OutgoingHttpHeaders;
  readonly body: Uint8Array;
}

type Method = { readonly name: string; readonly input: DescMessage };

const key = utf8('k');
const { get, put, batch, pipeline, scan, txn, watch } = Kv.method;

const connect = ({ name, input }: Method, fields: object): RawCall => ({
  via: 'http1',
  method: 'POST',
  path: `/norikv.v1.Kv/${name}`,
  headers: { 'content-type': 'application/proto' },
  body: toBinary(input, create(input, fields)),
});

const grpc = (method: Method, fields: object, type = 'application/grpc'): RawCall => {
  const call = connect(method, fields);
  return { ...call, via: 'http2', headers: { 'content-type': type }, body: frameMessage(call.body) };
};

const rest = (method: string, path: string, body = ''): RawCall => ({
  via: 'rest',
  method,
  path,
  headers: {},
  body: utf8(body),
});

const chunked = (call: RawCall): RawCall => ({ ...call, headers: { ...call.headers, 'transfer-encoding': 'chunked' } });

const gzipped = ({ headers, body, ...call }: RawCall): RawCall =>
  call.via === 'http2'
    ? {
        ...call,
        headers: { ...headers, 'grpc-encoding': 'gzip' },
        body: frameMessage(gzipSync(body.subarray(5))).fill(1, 0, 1),
      }
    : { ...call, headers: { ...headers, 'content-encoding': 'gzip' }, body: gzipSync(body) };

/** Each writes `text` to the key `k`. */
export const uploadsOf = (text: string) => {
  const fields = { key, value: utf8(text) };
  const frame = { kinds: Uint8Array.of(OPERATION_KIND.put), keys: [key], values: [fields.value] };
  return {
    Pipeline: grpc(pipeline, frame),
    'unary gRPC': grpc(put, fields),
    'gRPC with gzip': gzipped(grpc(put, fields)),
    Batch: grpc(batch, frame),
    Connect: connect(put, fields),
    'chunked Connect': chunked(connect(put, fields)),
    'Connect with gzip': gzipped(connect(put, fields)),
    "Connect's Pipeline": grpc(pipeline, frame, 'application/connect+proto'),
    REST: rest('PUT', '/kv/k', text),
    'chunked REST': chunked(rest('PUT', '/kv/k', text)),
    'a REST batch': rest('POST', '/kv/', JSON.stringify([{ op: 'put', key: 'k', value: text }])),
  };
};

const GETS = { kinds: new Uint8Array(3).fill(OPERATION_KIND.get), keys: [key, key, key] };

/** Each reads the key `k`. */
export const READS = {
  Pipeline: grpc(pipeline, GETS),
  'unary gRPC': grpc(get, { key }),
  Scan: grpc(scan, {}),
  Txn: grpc(txn, { reads: [key] }),
  Batch: grpc(batch, GETS),
  Connect: connect(get, { key }),
  'gRPC-web': grpc(get, { key }, 'application/grpc-web'),
  "Connect's Pipeline": grpc(pipeline, GETS, 'application/connect+proto'),
  REST: rest('GET', '/kv/k'),
  'a REST scan': rest('GET', '/kv/?limit=1000'),
  'a REST batch': rest('POST', '/kv/', JSON.stringify(new Array(3).fill({ op: 'get', key: 'k' }))),
};

export const WATCHES = {
  gRPC: grpc(watch, { keys: [key] }),
  'gRPC-web': grpc(watch, { keys: [key] }, 'application/grpc-web'),
  REST: rest('GET', '/watch?key=k'),
};

const ignore = (): void => {};

/** A call on a connection of its own, which stays open until the test ends. */
export class RawClient {
  readonly request: Writable;
  readonly connection: http2.ClientHttp2Session | http.Agent;
  readonly #response: Promise<Readable>;
  #unsent: Uint8Array;
  receivedBytes = 0;

  constructor(url: string, { via, method, path, headers, body }: RawCall) {
    this.#unsent = body;
    if (via === 'http2') {
      this.connection = http2.connect(url).on('error', ignore);
      const stream = this.connection.request({ ':method': method, ':path': path, ...headers });
      this.request = stream;
      this.#response = Promise.resolve(stream);
    } else {
      this.connection = new http.Agent({ keepAlive: true });
      const length = 'transfer-encoding' in headers ? {} : { 'content-length': body.length };
      this.request = http.request(url + path, { method, headers: { ...headers, ...length }, agent: this.connection });
      this.#response = new Promise((resolve) => this.request.on('response', resolve));
    }
    this.request.on('error', ignore);
    onTestFinished(() => this.connection.destroy());
  }

  /** Sends this part of what is left of the request. */
  send(part = 1): this {
    const bytes = Math.floor(part * this.#unsent.length);
    this.request.write(this.#unsent.subarray(0, bytes));
    this.#unsent = this.#unsent.subarray(bytes);
    if (part === 1) this.request.end();
    return this;
  }

  /** Reads the response to its end. @returns its size */
  async read(): Promise<number> {
    const response = await this.#response;
    response.on('data', (chunk) => (this.receivedBytes += chunk.length));
    await new Promise((resolve) => response.on('error', ignore).on('close', resolve));
    return this.receivedBytes;
  }
}
