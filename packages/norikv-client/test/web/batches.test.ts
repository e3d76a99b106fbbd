// Operations that start together share requests, and keep the guarantees of single ones.
import { fromBinary } from '@bufbuild/protobuf';
import { OperationFrameSchema, ResultFrameBuilder, validateOperationFrame } from 'norikv-protocol';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { unpooledRows } from '../../src/common/rows.js';
import { batchRequest, responses } from '../../src/web/messages.js';
import { NoriClient, type NoriClientOptions } from '../../src/web.js';
import { FakeWeb, noResponse, refusal, silence } from '../support/fake-web.js';
import { settled } from './timed.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const start = async (options: Partial<NoriClientOptions> = {}) => {
  const web = new FakeWeb();
  const db = await NoriClient.connect({ endpoints: 'http://a.example', fetch: web.fetch, ...options });
  await db.get('a');
  web.requests.length = 0;
  return { web, db };
};

const keysOf = (length: number): string[] => Array.from({ length }, (_, i) => `k${i}`);
const KEYS = keysOf(20);
const count = ({ methods }: FakeWeb, method: string): number => methods.filter((each) => each === method).length;
const codesOf = async (calls: Promise<unknown>[]): Promise<string[]> =>
  (await settled(Promise.allSettled(calls))).map((each) => (each.status === 'rejected' ? each.reason.code : 'OK'));
const createAll = (db: NoriClient, options = {}) => KEYS.map((key) => db.put(key, key, { ifAbsent: true, ...options }));

test('each operation of a batch gets its own result', async () => {
  const { web, db } = await start();
  const { version: current } = await db.put('k12', 'old');
  const results = await Promise.allSettled(createAll(db));
  const reason = { code: 'ALREADY_EXISTS', details: { current, key: 'k12' } };
  expect(results[12]).toMatchObject({ reason });
  const entries = await Promise.all([...KEYS, 'absent'].map((key) => db.get(key, { as: 'text' })));
  expect(entries).toEqual([
    ...results.map((each, i) =>
      each.status === 'fulfilled' ? { ...each.value, value: KEYS[i] } : { value: 'old', version: current },
    ),
    undefined,
  ]);
  const deletes = await Promise.all([...KEYS, 'absent'].map((key) => db.delete(key)));
  expect(deletes.map(({ deleted }) => deleted)).toEqual([...KEYS.map(() => true), false]);
  expect([count(web, 'Batch'), web.requests.length]).toEqual([3, 1 + 3 * 9]);
});

test('a batch whose response is lost is applied once (rule 9)', async () => {
  const { web, db } = await start();
  web.on = async ({ method }, serve) => {
    const response = await serve();
    return method === 'Batch' && count(web, 'Batch') === 1 ? noResponse() : response;
  };
  expect(await codesOf(createAll(db))).toEqual(KEYS.map(() => 'OK'));
  expect(count(web, 'Batch')).toBe(2);
});

test('a failed row is retried alone with its idempotency key, and holds the floor until then (rule 9)', async () => {
  const { web, db } = await start();
  web.onRow = (key, serve) => {
    serve();
    return key === 'k12' ? 'COMMIT_TIMEOUT' : undefined;
  };
  expect(await codesOf(createAll(db))).toEqual(KEYS.map(() => 'OK'));
  expect(web.requests.at(-1)!.identity).toMatchObject({ sequence: 13n, floor: 13n, ageMs: 1n });
  await db.put('next', '');
  expect(web.requests.at(-1)!.identity).toMatchObject({ sequence: 21n, floor: 21n });
});

test.each([
  { first: 'COMMIT_TIMEOUT', losesResponse: false, code: 'OUTCOME_UNKNOWN' },
  { first: 'UNAVAILABLE', losesResponse: true, code: 'OUTCOME_UNKNOWN' },
  { first: 'UNAVAILABLE', losesResponse: false, code: 'PERMISSION_DENIED' },
] as const)('a refused retry reports whether the row may have been applied: %o', async (script) => {
  const { web, db } = await start();
  web.onRow = (key) => (key === 'k12' ? script.first : undefined);
  web.on = ({ method, identity }) => {
    if (method === 'Batch' && script.losesResponse && count(web, 'Batch') === 1) noResponse();
    return identity?.sequence === 13n ? refusal('PERMISSION_DENIED') : undefined;
  };
  expect(await codesOf(createAll(db))).toEqual(KEYS.map((key) => (key === 'k12' ? script.code : 'OK')));
});

test('a failed row keeps the deadline and the signal of its operation', async () => {
  const { web, db } = await start();
  web.onRow = () => 'UNAVAILABLE';
  web.on = (request, serve) =>
    request.method === 'Batch' ? new Promise((resolve) => setTimeout(() => resolve(serve()), 60)) : silence(request);
  const startMs = Date.now();
  expect(await codesOf(KEYS.map((key) => db.get(key, { timeoutMs: 100 })))).toEqual(
    KEYS.map(() => 'DEADLINE_EXCEEDED'),
  );
  expect(Date.now() - startMs).toBeLessThan(160);
  const aborter = new AbortController();
  setTimeout(() => aborter.abort(), 80);
  const { signal } = aborter;
  expect(await codesOf(KEYS.map((key) => db.get(key, { signal })))).toEqual(KEYS.map(() => 'CANCELLED'));
});

test('a batch that fails has the key of each operation', async () => {
  const { web, db } = await start();
  web.on = silence;
  const results = await settled(Promise.allSettled(createAll(db, { timeoutMs: 50 })));
  const reasonOf = (key: string) => ({ code: 'OUTCOME_UNKNOWN', details: { key } });
  expect(results).toMatchObject(KEYS.map((key) => ({ reason: reasonOf(key) })));
});

test('each row counts towards the pending limit, and none joins a batch that has ended', async () => {
  const { db } = await start({ pendingOperationsMax: 15 });
  for (const key of ['first', 'again']) {
    const codes = await codesOf(KEYS.map(() => db.put(key, '')));
    expect(codes).toEqual(KEYS.map((_, i) => (i < 15 ? 'OK' : 'RESOURCE_EXHAUSTED')));
  }
  const aborter = new AbortController();
  const puts = KEYS.map((key, i) => {
    if (i === 12) aborter.abort();
    return db.put(key, '', { signal: aborter.signal });
  });
  expect(await codesOf(puts)).toEqual(KEYS.map(() => 'CANCELLED'));
});

test('fewer writes are in flight than a Raft group keeps outcomes for', async () => {
  const { web, db } = await start();
  web.on = silence;
  const puts = keysOf(2000).map((key) => db.put(key, ''));
  await vi.advanceTimersByTimeAsync(0);
  expect([count(web, 'Put'), count(web, 'Batch')]).toEqual([8, 2]);
  await Promise.all([codesOf(puts), db.close()]);
});

test('a frame has the puts that keep the TTL or give an expiry, with their values', () => {
  const { putRow } = unpooledRows;
  const rows = [putRow('a', '1', { keepTtl: true }), putRow('b', '2', { expiresAtMs: 2 ** 41 })];
  const writer = { clientId: new Uint8Array(16).fill(1), sequence: 7, floor: 5, ageMs: 0 };
  const frame = fromBinary(OperationFrameSchema, batchRequest(rows, writer));
  expect(validateOperationFrame(frame)).toBeUndefined();
  const values = rows.map(({ value }) => value);
  expect(frame).toMatchObject({ kinds: Uint8Array.of(7, 8), values, ttlRows: [1], ttlsMs: [2 ** 41] });
});

test('a frame has the options of each row', () => {
  const { getRow, putRow, deleteRow } = unpooledRows;
  const rows = [
    putRow('a', '', { ifAbsent: true }),
    deleteRow('b', { term: 2, index: 3 }),
    putRow('c', 'v', { ttlMs: 9 }),
  ];
  const writer = { clientId: new Uint8Array(16).fill(1), sequence: 7, floor: 5, ageMs: 200 };
  const writes = fromBinary(OperationFrameSchema, batchRequest(rows, writer));
  expect(writes).toMatchObject({ sequences: [7, 8, 9], floor: 5, agesMs: [200, 200, 200], ifAbsentRows: [0] });
  expect(writes).toMatchObject({
    ttlRows: [2],
    ttlsMs: [9],
    ifVersionRows: [1],
    ifVersionTerms: [2],
    ifVersionIndexes: [3],
  });
  const gets = [0, 500].map((maxStalenessMs, i) => ({ ...getRow('a'), consistency: 3 * i, maxStalenessMs }));
  const reads = fromBinary(OperationFrameSchema, batchRequest(gets, undefined));
  expect([[...reads.consistencies], reads.maxStalenessesMs]).toEqual([
    [0, 3],
    [0, 500],
  ]);
  expect([writes, reads].map(validateOperationFrame)).toEqual([undefined, undefined]);
});

test('a response has the terms and expiries of its rows, and must cover each once', () => {
  const rows = [unpooledRows.getRow('a'), unpooledRows.getRow('b')];
  const decode = (...ids: number[]) => {
    const results = new ResultFrameBuilder();
    for (const [i, id] of ids.entries()) results.value(id, Uint8Array.of(id), i + 1, 5, 1000 * i);
    return responses.batch(results.take().subarray(5), rows);
  };
  expect(decode(1, 0)).toMatchObject([
    { at: 1, value: Uint8Array.of(1), version: { term: 1, index: 5 }, expiresAtMs: 0 },
    { at: 0, value: Uint8Array.of(0), version: { term: 2, index: 5 }, expiresAtMs: 1000 },
  ]);
  for (const ids of [[0], [0, 0], [0, 2]]) expect(() => decode(...ids)).toThrow('one result for each row');
});

test('a request stays small, whatever the values', async () => {
  const { web, db } = await start();
  await Promise.all(keysOf(108).map((key) => db.put(key, 'x'.repeat(4000))));
  await Promise.all(KEYS.map((key) => db.put(key, 'x'.repeat(5000))));
  expect([count(web, 'Put'), count(web, 'Batch')]).toEqual([8 + 20, 2]);
});
