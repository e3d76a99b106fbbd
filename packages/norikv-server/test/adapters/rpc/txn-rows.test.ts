// Transactions and the expiry of gets on the client port: as rows of frames, and as unary calls.
import { ConnectError, createClient } from '@connectrpc/connect';
import { createConnectTransport, createGrpcTransport, Http2SessionManager } from '@connectrpc/connect-node';
import { until } from 'nori-testkit';
import {
  decodeTxnResponse,
  ErrorCode,
  encodeTxnRequest,
  Kv,
  Meta,
  OPERATION_KIND,
  PROTOCOL_REVISION,
  type TxnFields,
} from 'norikv-protocol';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const { get: GET, txn: TXN, readTxn: READ_TXN } = OPERATION_KIND;
const key = utf8('k');
const clientId = new Uint8Array(16).fill(0xab);
const encoded = (txn: Partial<TxnFields>) => encodeTxnRequest({ checks: [], reads: [], writes: [], ...txn });
const put = (value = utf8('v'), ttlMs = 0) => ({ kind: 'put', key, value, ttlMs }) as const;
const rows = (kinds: readonly number[], txns: readonly Uint8Array[]) => ({
  kinds: Uint8Array.from(kinds),
  keys: kinds.map(() => key),
  txns: [...txns],
});

let server: Awaited<ReturnType<typeof startClientPort>>;
let pipeline: PipelineClient;
let sessionManager: Http2SessionManager;

beforeEach(async () => {
  server = await startClientPort();
  pipeline = new PipelineClient(server.url);
  sessionManager = new Http2SessionManager(server.url);
});

afterEach(async () => {
  pipeline.destroy();
  sessionManager.abort();
  await server.transport.close();
});

const resultOf = (id: number) => decodeTxnResponse(pipeline.rows.get(id)!.value!);

describe('a transaction row', () => {
  test('gets its identity from the columns, and its result or rejection as a value', async () => {
    const txns = [encoded({ reads: [key] }), encoded({ writes: [put(utf8('v'), 9000)] })];
    txns.push(encoded({ checks: [{ kind: 'absent', key }], writes: [put()] }));
    pipeline.send({ ...rows([READ_TXN, TXN, TXN], txns), clientId, sequences: [7, 8], floor: 5, agesMs: [0, 30] });
    await pipeline.answered(3);
    expect(server.node.txns.map(({ identity }) => identity)).toEqual([
      undefined,
      { clientId: 'ab'.repeat(16), sequence: 7, floor: 5, ageMs: 0 },
      { clientId: 'ab'.repeat(16), sequence: 8, floor: 5, ageMs: 30 },
    ]);
    const version = { term: 1, index: 1 };
    expect(resultOf(0)).toEqual({ ok: true, reads: [undefined], writes: [] });
    expect(resultOf(2)).toEqual({ ok: false, reason: 'check', index: 0, current: version });
    pipeline.send({ firstId: 3, ...rows([GET], []) });
    await pipeline.answered(4);
    const { expiryRows, expiriesMs } = pipeline.frames.at(-1)!;
    expect(expiryRows).toEqual([0]);
    expect(resultOf(1)).toMatchObject({ ok: true, writes: [{ version, expiresAtMs: expiriesMs[0] }] });
    expect(server.meter.value('kv_requests_total', { operation: 'txn', status: 'OK' })).toBe(3);
  });

  test('fails alone if it is malformed, or read-only with writes', async () => {
    const write = encoded({ writes: [put()] });
    pipeline.send(rows([TXN, READ_TXN, TXN], [write.subarray(0, 4), write, write]));
    await pipeline.answered(3);
    expect([0, 1].map((id) => pipeline.rows.get(id)!.error)).toMatchObject([
      { code: ErrorCode.INVALID_ARGUMENT, message: expect.stringContaining('Malformed transaction') },
      { code: ErrorCode.INVALID_ARGUMENT, message: expect.stringContaining('send it as kind 5') },
    ]);
    expect([resultOf(2).ok, server.node.txns.length]).toEqual([true, 1]);
  });

  test('is cancelled by its ID, and by a disconnect', async () => {
    server.node.holding = true;
    const write = encoded({ writes: [put()] });
    pipeline.send(rows([TXN, TXN], [write, write]));
    pipeline.send({ cancels: [1] });
    await until(() => server.node.txns[1]?.cancelled === true);
    expect(server.node.txns[0]!.cancelled).toBe(false);
    pipeline.destroy();
    await until(() => server.node.txns[0]!.cancelled);
  });

  test('waits while the results in flight are expected to be large', async () => {
    pipeline.send(rows([TXN], [encoded({ writes: [put(new Uint8Array(1 << 20))] })]));
    await pipeline.answered(1);
    pipeline.send({ firstId: 1, ...rows([READ_TXN], [encoded({ reads: [key, key] })]) });
    await pipeline.answered(2);
    server.node.holding = true;
    const small = encoded({ reads: [utf8('absent')] });
    pipeline.send({ firstId: 2, ...rows(new Array(1000).fill(READ_TXN), new Array(1000).fill(small)) });
    await until(() => server.admission.budgets.responses.waiting.size > 0);
    expect(server.node.heldWrites * (2 << 20)).toBeLessThan(server.admission.limits.requestBytes);
    server.node.release();
    await pipeline.answered(1002);
  });
});

describe.each([
  ['gRPC', () => createGrpcTransport({ baseUrl: server.url, sessionManager })],
  ['Connect', () => createConnectTransport({ baseUrl: server.url, httpVersion: '1.1' })],
])('over %s', (_name, transport) => {
  test('Txn passes its identity and deadline on, and Get returns the expiry', async () => {
    const kv = createClient(Kv, transport());
    const request = { writes: [{ kind: 3, key, by: -5n, ttlMs: 9000n }], identity: { clientId, sequence: 4n } };
    const { writes } = await kv.txn(request, { timeoutMs: 60_000 });
    expect(writes).toMatchObject([{ value: -5n, expiresAtMs: (await kv.get({ key })).expiresAtMs }]);
    expect(writes[0]!.expiresAtMs).toBeGreaterThan(0n);
    expect(server.node.txns[0]).toMatchObject({ identity: { clientId: 'ab'.repeat(16), sequence: 4 } });
    expect(server.node.txns[0]!.deadlineMs).toBeLessThan(Number.POSITIVE_INFINITY);
    expect((await kv.txn({ checks: [{ kind: 2, key }] })).failure).toMatchObject({ reason: 1, current: { index: 1n } });
  });

  test('Txn reports invalid requests and errors of the node', async () => {
    const errorOf = (request: object) => createClient(Kv, transport()).txn(request).catch(ConnectError.from);
    expect(String(await errorOf({ writes: [{ key }] }))).toMatch(/invalid_argument.*writes\[0\].kind is 0/);
    expect(String(await errorOf({ identity: { sequence: 1n } }))).toMatch(/invalid_argument.*identity.client_id/);
    expect(server.node.txns).toEqual([]);
    server.node.failure = new NodeError('OUT_OF_RANGE', 'overflow');
    expect(String(await errorOf({ reads: [key] }))).toMatch(/out_of_range.*overflow/);
    expect(server.meter.value('kv_requests_total', { operation: 'txn', status: 'OUT_OF_RANGE' })).toBe(1);
  });

  test('a full Batch does not report an applied transaction as refused', async () => {
    const kv = createClient(Kv, transport());
    await kv.put({ key, value: new Uint8Array(1_048_500) });
    const other = { kind: 'delete', key: utf8('other') } as const;
    const txns = [encoded({ reads: [key] }), encoded({ reads: [key], writes: [other] })];
    const { errors } = await kv.batch(rows([GET, GET, GET, READ_TXN, TXN], txns));
    expect(errors.map(({ code }) => code)).toEqual([ErrorCode.RESOURCE_EXHAUSTED, ErrorCode.COMMIT_TIMEOUT]);
  });

  test('the cluster map has the protocol revision', async () => {
    const views = createClient(Meta, transport()).watchCluster({})[Symbol.asyncIterator]();
    expect((await views.next()).value.view.protocolRevision).toBe(PROTOCOL_REVISION);
  });
});
