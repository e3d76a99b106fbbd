// Transactions and watch on a real node, as users of grpcurl, curl and generated clients call them.
import { fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { ConnectError, createClient } from '@connectrpc/connect';
import { createAsyncIterable } from '@connectrpc/connect/protocol';
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { Kv, ServerReflection, type WatchResponse } from 'norikv-protocol';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { PortClient, RPC_TRANSPORTS } from './access/transports.js';

const utf8 = (text: string) => new TextEncoder().encode(text);

let node: RunningNode;
let client: PortClient;

const via = (name: string) => client.transport(RPC_TRANSPORTS.find((each) => each.name === name)!);

const postJson = async (method: string, body: object) => {
  const request = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  return JSON.parse((await client.fetch('POST', `/norikv.v1.Kv/${method}`, request, undefined)).text);
};

const nextChanges = async (responses: AsyncIterator<WatchResponse>): Promise<WatchResponse> => {
  for (;;) {
    const { value } = await responses.next();
    if (value.keys.length > 0) return value;
  }
};

beforeAll(async () => {
  const ports = [{ rpc: 0, http: 0, peer: 0, gossip: 0 }];
  const config = { ...testConfig(ports, 0, 'n1', '/data', undefined), replicationGroups: 2, drainTimeoutMs: 60_000 };
  const fs = new MemoryFileSystem();
  node = await startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs, { clock: systemClock }) });
  client = new PortClient(node.rpcAddress, undefined);
  const put = () => createClient(Kv, via('gRPC')).put({ key: utf8('first') });
  await vi.waitFor(put, { timeout: 30_000, interval: 50 });
}, 60_000);

afterAll(async () => {
  client.close();
  await node.stop('test');
});

test('reflection lists Txn and Watch', async () => {
  const request = { messageRequest: { case: 'fileContainingSymbol', value: 'norikv.v1.Kv.Watch' } } as const;
  const methods: string[] = [];
  const reflection = createClient(ServerReflection, via('gRPC'));
  for await (const { messageResponse } of reflection.serverReflectionInfo(createAsyncIterable([request]))) {
    if (messageResponse.case !== 'fileDescriptorResponse') continue;
    const [file] = messageResponse.value.fileDescriptorProto;
    methods.push(...fromBinary(FileDescriptorProtoSchema, file!).service[0]!.method.map(({ name }) => name));
  }
  expect(methods).toEqual(expect.arrayContaining(['Txn', 'Watch']));
});

test('a transaction in JSON is applied once, and names the condition that rejects it', async () => {
  const key = btoa('seats');
  const identity = { clientId: btoa('0123456789abcdef'), sequence: 1 };
  const add = { writes: [{ kind: 'KIND_INCREMENT', key, by: 2, max: 3, ttlMs: 600_000 }] };
  const applied = await postJson('Txn', { ...add, identity });
  const { version, expiresAtMs } = applied.writes[0];
  expect(applied.writes).toEqual([{ version, value: '2', expiresAtMs: expect.stringMatching(/^\d{13}$/) }]);
  expect(await postJson('Txn', { ...add, identity })).toEqual(applied);
  expect(await postJson('Txn', add)).toEqual({ failure: { reason: 'REASON_BOUNDS', current: version, expiresAtMs } });
  expect(await postJson('Get', { key })).toEqual({ found: true, value: btoa('2'), version, expiresAtMs });
  expect(await postJson('Txn', {})).toEqual({});
  expect(await postJson('Txn', { reads: [key, btoa('first')] })).toMatchObject({
    reads: [{ value: btoa('2') }, { found: true }],
  });
});

test('a watch delivers a transaction in one response, and resumes over another protocol', async () => {
  const kv = createClient(Kv, via('gRPC'));
  const keys = [utf8('{w}1'), utf8('{w}2')];
  const prefixes = [utf8('{w}')];
  const live = kv.watch({ prefixes })[Symbol.asyncIterator]();
  const { cursor } = (await live.next()).value;
  const { writes } = await kv.txn({ writes: keys.map((key) => ({ kind: 1, key, value: key })) });
  const expected = { keys, values: keys, indexes: writes.map(({ version }) => Number(version!.index)) };
  expect(await nextChanges(live)).toMatchObject(expected);
  const browser = createClient(Kv, via('Connect with JSON over HTTP/1.1'));
  const resumed = browser.watch({ prefixes, cursor })[Symbol.asyncIterator]();
  expect(await nextChanges(resumed)).toMatchObject(expected);

  const damaged = kv.watch({ prefixes, cursor: cursor.slice(1) })[Symbol.asyncIterator]();
  expect(String(await damaged.next().catch(ConnectError.from))).toMatch(/invalid_argument.*cursor/);

  const ends = [live, resumed].map((responses) => nextChanges(responses).catch(String));
  await node.stop('test');
  expect(await Promise.all(ends)).toEqual(ends.map(() => expect.stringMatching(/unavailable.*shutting down/)));
});
