// The route's requests, against a node whose steps are scripted. test/wiring has the range deletes themselves.
import { until } from 'nori-testkit';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;

const send = async (path: string, init: RequestInit = {}): Promise<Record<string, unknown>> => {
  const response = await fetch(`${server.url}${path}`, { method: 'DELETE', ...init });
  return { status: response.status, ...((await response.json()) as object) };
};
/** The range of each request that has reached the node. */
let ranges = [];
/** Runs before the response to a request. */
let onRequest: () => unknown;

beforeEach(async () => {
  server = await startHttpPort();
  ranges = [];
  onRequest = () => {};
  server.node.txn = async ({ txn }) => {
    const number = ranges.push(txn.deleteRange);
    await onRequest();
    return { ok: true, reads: [], writes: [], deleted: 100, nextStep: number % 3 ? Uint8Array.of(number) : undefined };
  };
});

afterEach(() => server.transport.close());

test('sends each step back with the range, and adds up the counts', async () => {
  expect(await send('/kv/?prefix=a&end=ab')).toEqual({ status: 200, deleted: 300 });
  expect(ranges.map(({ prefix, end, step }) => `${prefix} ${end} ${step}`)).toEqual(
    [undefined, 1, 2].map((step) => `${ranges[0].prefix} ${ranges[0].end} ${step}`),
  );
  expect([...ranges[0].prefix, ...ranges[0].end]).toEqual([97, 97, 98]);
  expect(await send('/kv?all=true')).toEqual({ status: 200, deleted: 300 });
  expect(ranges[3]).toMatchObject({ prefix: { length: 0 }, start: undefined, end: undefined });
});

test('a typing mistake or an empty variable deletes nothing', async () => {
  const mistakes =
    '? ?& ?prefix ?prefix= ?prefx=a ?all ?all= ?all=false ?prefix=&all=true ?prefix=a&all=true ' +
    '?prefix=&prefix=a ?prefix=a&limit=1 ?prefix=a% ?if_version=1.1 a?all=true a?prefix=true';
  for (const rest of ['', ...mistakes.split(' ')]) {
    expect(await send(`/kv/${rest}`), rest).toMatchObject({ status: 400, code: 'INVALID_ARGUMENT' });
  }
  expect(await send('/kv/?all=true', { body: 'prefix=z' })).toMatchObject({ status: 400 });
  expect(await send('/kv/?prefix=a', { headers: { 'if-match': '"1.1"' } })).toMatchObject({ status: 400 });
  expect(ranges).toEqual([]);
});

test('a failure reports how many keys were deleted', async () => {
  onRequest = () => ranges.length === 3 && Promise.reject(new NodeError('RESOURCE_EXHAUSTED', 'Full'));
  expect(await send('/kv/?prefix=a')).toMatchObject({ status: 429, code: 'RESOURCE_EXHAUSTED', deleted: 200 });
});

test('a disconnect stops it after the current step', async () => {
  const aborted = new AbortController();
  const open = vi.spyOn(server.admission, 'open');
  onRequest = async () => {
    aborted.abort();
    await until(() => open.mock.results[0].value.isClosed);
  };
  await expect(send('/kv/?prefix=a', { signal: aborted.signal })).rejects.toThrow();
  await until(() => open.mock.results[0].value.isClosed);
  expect(await send('/kv/?prefix=b')).toEqual({ status: 200, deleted: 200 });
  expect(ranges.map(({ prefix }) => prefix[0])).toEqual([97, 98, 98]);
});
