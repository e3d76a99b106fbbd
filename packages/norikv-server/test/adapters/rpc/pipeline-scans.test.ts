// Scans as rows of operation frames, beside gets and puts.
import { create, fromBinary, ScalarType, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { until } from 'nori-testkit';
import { OPERATION_KIND, type ScanRequest, ScanRequestSchema, ScanResponseSchema } from 'norikv-protocol';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { decodeScanRequest } from '../../../src/adapters/rpc/scan-messages.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { ScanPage, ScanQuery } from '../../../src/ports/kv.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const NO_KEY = new Uint8Array(0);
const { get: GET, put: PUT, scan: SCAN } = OPERATION_KIND;

let server: Awaited<ReturnType<typeof startClientPort>>;
let client: PipelineClient;

beforeEach(async () => {
  server = await startClientPort();
  client = new PipelineClient(server.url, undefined, {});
});

afterEach(async () => {
  client.destroy();
  await server.transport.close();
});

const request = (init: Partial<Omit<ScanRequest, '$typeName'>>): Uint8Array =>
  toBinary(ScanRequestSchema, create(ScanRequestSchema, init));

/** Makes the node's scans block until they are cancelled. */
const holdScans = (): ScanQuery[] => {
  const queries: ScanQuery[] = [];
  server.node.scan = (query) => {
    queries.push(query);
    return new Promise<ScanPage>((_resolve, reject) => {
      query.signal?.addEventListener('abort', () => reject(new NodeError('CANCELLED', 'The scan was cancelled.')));
    });
  };
  return queries;
};

test('return their page, alongside other rows', async () => {
  client.send({ kinds: new Uint8Array([PUT, PUT]), keys: ['a', 'b'].map(utf8), values: ['1', '2'].map(utf8) });
  await client.answered(2);
  const frame = { firstId: 5, kinds: new Uint8Array([GET, SCAN, GET]), keys: [utf8('b'), NO_KEY, utf8('c')] };
  client.send({ ...frame, scans: [request({ limit: 1 })], timeoutsMs: [10_000] });
  await client.answered(5);
  expect(client.rows.get(5)).toMatchObject({ status: 0, value: utf8('2') });
  expect(client.rows.get(7)).toMatchObject({ status: 1 });
  const page = fromBinary(ScanResponseSchema, client.rows.get(6)!.value!);
  expect(page).toMatchObject({ entries: [{ key: utf8('a'), value: utf8('1'), version: { term: 1n, index: 1n } }] });
  expect(page.nextToken).toEqual(utf8('\x01a'));
  expect(server.node.scans[0]!.deadlineMs).toBeLessThanOrEqual(server.clock.monotonic() + 10_000);
});

test('decode every field of the schema as protobuf-es does', async () => {
  const fields = ScanRequestSchema.fields.map(({ localName, scalar, fieldKind }) => {
    if (fieldKind === 'list') return [localName, fc.array(fc.uint8Array())];
    return [
      localName,
      scalar === ScalarType.BYTES ? fc.uint8Array() : scalar === ScalarType.BOOL ? fc.boolean() : fc.nat(),
    ];
  });
  const unknownField = [0xa0, 0x06, 1];
  await fc.assert(
    fc.property(fc.record(Object.fromEntries(fields), { requiredKeys: [] }), (init) => {
      const { $typeName: _, ...expected } = fromBinary(ScanRequestSchema, request(init));
      expect(decodeScanRequest(Uint8Array.of(...unknownField, ...request(init)))).toEqual(expected);
    }),
  );
});

test('fail individually if their request is malformed', async () => {
  const scans = [Uint8Array.of(0x0a, 50, 1), request({ consistency: 9 as never }), request({})];
  client.send({ kinds: new Uint8Array([SCAN, SCAN, SCAN]), keys: [NO_KEY, NO_KEY, NO_KEY], scans });
  await client.answered(3);
  expect(client.rows.get(0)).toMatchObject({
    status: 2,
    error: { code: 1, message: expect.stringMatching(/not a valid ScanRequest/) },
  });
  expect(client.rows.get(1)).toMatchObject({
    status: 2,
    error: { code: 1, message: expect.stringMatching(/consistency is 9/) },
  });
  expect(client.rows.get(2)).toMatchObject({ status: 0 });
});

test('start four at a time, in separate event loop iterations', async () => {
  const batches: number[] = [];
  let started = 0;
  server.node.scan = () => {
    if (started++ === 0) {
      setImmediate(() => {
        batches.push(started);
        started = 0;
      });
    }
    return Promise.resolve({ entries: [], nextToken: NO_KEY });
  };
  const rows = <T>(value: T): T[] => new Array(10).fill(value);
  client.send({ kinds: new Uint8Array(rows(SCAN)), keys: rows(NO_KEY), scans: rows(request({})) });
  await client.answered(10);
  await until(() => started === 0);
  expect(batches).toEqual([4, 4, 2]);
});

test('end when they are cancelled by id', async () => {
  const queries = holdScans();
  client.send({ kinds: new Uint8Array([SCAN, SCAN]), keys: [NO_KEY, NO_KEY], scans: [request({}), request({})] });
  await until(() => queries.length === 2);
  client.send({ cancels: [1] });
  await client.answered(1);
  expect(client.rows.get(1)).toMatchObject({ status: 2, error: { code: 9 } });
  expect(queries.map(({ signal }) => signal?.aborted)).toEqual([false, true]);
});

test('end when their client disconnects', async () => {
  const queries = holdScans();
  client.send({ kinds: new Uint8Array([SCAN]), keys: [NO_KEY], scans: [request({})] });
  await until(() => queries.length === 1);
  client.destroy();
  await until(() => queries[0]!.signal?.aborted === true);
});
