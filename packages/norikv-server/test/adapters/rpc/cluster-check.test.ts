// The `norikv-cluster-id` header, in every protocol of the client port.
import { Code, type ConnectError, createClient } from '@connectrpc/connect';
import {
  createConnectTransport,
  createGrpcTransport,
  createGrpcWebTransport,
  Http2SessionManager,
} from '@connectrpc/connect-node';
import { CLUSTER_ID_HEADER, Kv, OPERATION_KIND } from 'norikv-protocol';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ROOT_TOKEN } from '../support/access.js';
import { utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const OWN = '07'.repeat(16);
const OTHER = 'ab'.repeat(16);
const ORIGIN = 'https://app.example';
const authorization = `Bearer ${ROOT_TOKEN}`;

let server: Awaited<ReturnType<typeof startClientPort>>;
let sessionManager: Http2SessionManager;

beforeAll(async () => {
  server = await startClientPort({}, undefined, [ORIGIN], undefined, { mode: 'require' });
  sessionManager = new Http2SessionManager(server.url);
});

afterAll(async () => {
  sessionManager.abort();
  await server.transport.close();
});

const naming = (clusterId: string) => ({ headers: { authorization, [CLUSTER_ID_HEADER]: clusterId } });

describe.each([
  ['gRPC', createGrpcTransport],
  ['gRPC-web', createGrpcWebTransport],
  ['Connect', createConnectTransport],
])('%s', (protocol, createTransport) => {
  const kv = () => createClient(Kv, createTransport({ baseUrl: server.url, httpVersion: '2', sessionManager }));

  /** Writes `key` with each method that can, and returns the errors. */
  const writeErrors = (key: Uint8Array, options: { headers: Record<string, string> }) => {
    const frame = { kinds: new Uint8Array([OPERATION_KIND.put]), keys: [key], values: [key] };
    async function* frames() {
      yield frame;
    }
    const pipeline = async () => {
      for await (const _results of kv().pipeline(frames(), options));
    };
    const calls: Promise<unknown>[] = [kv().put({ key, value: key }, options), kv().batch(frame, options), pipeline()];
    return Promise.all(calls.map((call) => call.then(() => undefined).catch((error: ConnectError) => error)));
  };

  test.each([OWN, 'any', 'ANY'])('serves a call for cluster %s', async (named) => {
    expect(await writeErrors(utf8('served'), naming(named))).toEqual([undefined, undefined, undefined]);
  });

  test.each([
    [OTHER, Code.Unavailable, new RegExp(`${OTHER}.*${OWN}`)],
    [OTHER.toUpperCase(), Code.Unavailable, new RegExp(`${OTHER}.*${OWN}`)],
    [OWN.slice(1), Code.InvalidArgument, /32 hex digits/],
    [`${OWN}, ${OWN}`, Code.InvalidArgument, /32 hex digits/],
  ])('executes nothing for cluster %s', async (named, code, message) => {
    const key = utf8(`refused over ${protocol}`);
    for (const error of await writeErrors(key, naming(named))) {
      expect(error).toMatchObject({ code, rawMessage: expect.stringMatching(message) });
    }
    expect(await kv().get({ key }, naming(OWN))).toMatchObject({ found: false });
  });

  test('a node without a cluster refuses the call', async () => {
    const { node } = server;
    const view = { ...node.cluster(), clusterId: new Uint8Array(0) };
    node.cluster = () => view;
    onTestFinished(() => void Reflect.deleteProperty(node, 'cluster'));
    for (const named of [OWN, 'any']) {
      for (const error of await writeErrors(utf8('early'), naming(named))) {
        expect(error).toMatchObject({ code: Code.Unavailable, rawMessage: expect.stringMatching(/not joined/) });
      }
    }
  });

  test('a caller without a token learns nothing about the ID', async () => {
    for (const named of [OWN, OTHER, 'any']) {
      for (const error of await writeErrors(utf8('anonymous'), { headers: { [CLUSTER_ID_HEADER]: named } })) {
        expect(error!.code).toBe(Code.Unauthenticated);
        expect(JSON.stringify([error!.message, [...error!.metadata]])).not.toContain(OWN);
      }
    }
  });
});

test('a page can read the ID from the response to a call that has the header', async () => {
  const get = (headers: Record<string, string>) =>
    fetch(`${server.url}/norikv.v1.Kv/Get`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', origin: ORIGIN, ...headers },
      body: '{"key":"YQ=="}',
    });
  for (const [named, status] of [['any', 200] as const, [OWN, 200] as const, [OTHER, 503] as const]) {
    const response = await get(naming(named).headers);
    expect([response.status, response.headers.get(CLUSTER_ID_HEADER)]).toEqual([status, OWN]);
    expect(response.headers.get('access-control-expose-headers')).toContain(CLUSTER_ID_HEADER);
    expect(response.headers.get('access-control-expose-headers')).toContain('norikv-revision');
    expect(response.headers.get('norikv-revision')).toBe('5');
  }
  expect((await get({ authorization })).headers.get(CLUSTER_ID_HEADER)).toBeNull();
});
