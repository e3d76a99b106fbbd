import { afterAll, beforeAll, expect, test } from 'vitest';
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;

const get = async (query: string) => {
  const response = await fetch(`${server.url}/kv/?prefix=page1:&${query}`);
  const { entries = [], ...body } = await response.json();
  return { status: response.status, keys: entries.map(({ key }) => key.slice(6)).join(), ...body };
};

beforeAll(async () => {
  server = await startHttpPort();
  for (const name of ['ann', 'bob', 'cy', 'di', 'ed']) await fetch(`${server.url}/kv/page1:${name}`, { method: 'PUT' });
});
afterAll(() => server.transport.close());

test('a listing goes forward and back, and takes the saved cursor of an SDK', async () => {
  const first = await get('limit=2&cursor=');
  expect(first).toEqual({ status: 200, keys: 'ann,bob', cursor: expect.any(String) });
  const last = await get(`limit=3&cursor=${first.cursor}`);
  expect(last).toEqual({ status: 200, keys: 'cy,di,ed', previous: expect.any(String) });
  expect(await get(`limit=2&cursor=${last.previous}`)).toEqual(first);
  expect(await get('cursor=AWFublOtrsM%0D%0A')).toMatchObject({ keys: 'bob,cy,di,ed' });
});

test('a cursor of another listing, and a parameter that a page would ignore, are refused', async () => {
  const queries = ['cursor=AWFublOtrsM&reverse=true', 'cursor=x', 'cursor=&after=page1:a', 'cursor=&count=true'];
  for (const query of [...queries, 'cursor=&format=text', 'cursor=&snapshot=true']) {
    expect(await get(query), query).toMatchObject({ status: 400, code: 'INVALID_ARGUMENT' });
  }
});
