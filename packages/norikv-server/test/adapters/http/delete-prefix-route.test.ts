import { until } from 'nori-testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import { startHttpPort } from '../support/ports.js';

const KEYS = 600;

let server: Awaited<ReturnType<typeof startHttpPort>>;

const send = async (path: string, init: RequestInit = {}): Promise<Record<string, unknown>> => {
  const response = await fetch(`${server.url}${path}`, { method: 'DELETE', ...init });
  return { status: response.status, ...((await response.json()) as object) };
};
const count = async (): Promise<unknown> => (await send('/kv/?count=true', { method: 'GET' })).count;

beforeEach(async () => {
  server = await startHttpPort();
  const puts = Array.from({ length: KEYS }, (_, i) => ({ op: 'put', key: `${i === 0 ? 'b' : 'a'}${i}`, value: '' }));
  await send('/kv/', { method: 'POST', body: JSON.stringify(puts) });
});

afterEach(() => server.transport.close());

test('deletes a prefix in bounded pages, and everything with all=true', async () => {
  expect(await send('/kv/?prefix=a')).toEqual({ status: 200, deleted: KEYS - 1 });
  expect(server.node.scans).toMatchObject(new Array(3).fill({ keysOnly: true, forDelete: true, limit: 256 }));
  expect(await send('/kv?prefix=a')).toEqual({ status: 200, deleted: 0 });
  expect(await send('/kv/?all=true')).toEqual({ status: 200, deleted: 1 });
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
  expect(await count()).toBe(KEYS);
});

test('a failure reports how many keys were deleted', async () => {
  const write = server.node.write.bind(server.node);
  let writes = 0;
  server.node.write = (request) =>
    ++writes === 300 ? request.sink.failed(0, new NodeError('RESOURCE_EXHAUSTED', 'Full')) : write(request);
  expect(await send('/kv/?prefix=a')).toMatchObject({ status: 429, code: 'RESOURCE_EXHAUSTED', deleted: 511 });
  expect(await count()).toBe(KEYS - 511);
});

test('a disconnect stops it after the current page', async () => {
  const scan = server.node.scan.bind(server.node);
  const aborted = new AbortController();
  server.node.scan = async (query) => {
    server.node.scan = scan;
    aborted.abort();
    await until(() => query.signal!.aborted);
    return scan(query);
  };
  await expect(send('/kv/?prefix=a', { signal: aborted.signal })).rejects.toThrow();
  await expect.poll(count).toBe(KEYS - 256);
  expect(server.node.scans.filter(({ forDelete }) => forDelete)).toHaveLength(1);
});
