import { until } from 'nori-testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import type { ScanPage, ScanQuery } from '../../../src/ports/kv.js';
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;

beforeEach(async () => {
  server = await startHttpPort();
});

afterEach(() => server.transport.close());

const put = async (...keys: string[]) => {
  for (const key of keys) await fetch(`${server.url}/kv/${key}`, { method: 'PUT', body: `value of ${key}` });
};

const get = async (path: string, init: RequestInit = {}) => {
  const response = await fetch(`${server.url}${path}`, init);
  return { status: response.status, headers: response.headers, text: await response.text() };
};

interface Page {
  readonly entries: readonly { readonly key?: string; readonly keyBase64?: string; readonly value?: string }[];
  readonly after?: string;
  readonly next?: string;
}

const page = async (path: string): Promise<Page> => JSON.parse((await get(path)).text) as Page;
const keysOf = async (path: string) => (await page(path)).entries.map(({ key }) => key);

/** Every byte value. */
const BYTES = Array.from({ length: 256 }, (_, byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');

test('a page has keys, values and versions in byte order', async () => {
  await put('b', 'a');
  for (const path of ['/kv/?limit=9', '/kv?limit=9', '/kv/?start=a']) {
    const { status, headers, text } = await get(path);
    expect([status, headers.get('content-type')]).toEqual([200, 'application/json; charset=utf-8']);
    expect(JSON.parse(text)).toEqual({
      entries: [
        { key: 'a', value: 'value of a', version: { term: 1, index: 2 } },
        { key: 'b', value: 'value of b', version: { term: 1, index: 1 } },
      ],
    });
  }
  expect(JSON.parse((await get('/kv/?prefix=c')).text)).toEqual({ entries: [] });
});

test('prefix, bounds, direction and limit select the keys', async () => {
  await put('a1', 'a2', 'a3', 'b1');
  expect(await keysOf('/kv/?prefix=a')).toEqual(['a1', 'a2', 'a3']);
  expect(await keysOf('/kv/?start=a2&end=b1')).toEqual(['a2', 'a3']);
  expect(await keysOf('/kv/?after=a2')).toEqual(['a3', 'b1']);
  expect(await keysOf('/kv/?reverse=true&limit=2')).toEqual(['b1', 'a3']);
  expect(await keysOf('/kv/?reverse=true&after=a3&prefix=a')).toEqual(['a2', 'a1']);
  expect((await page('/kv/?keys_only=true&limit=1')).entries).toEqual([{ key: 'a1', version: { term: 1, index: 1 } }]);
});

test('each page links to the next, also with binary keys', async () => {
  const keys = ['a b+c', 'a%b?c=d&e', 'a/ü', 'a"<>;#'].map(encodeURIComponent).concat(`a${BYTES}`);
  await put(...keys);
  for (const format of ['json', 'text']) {
    let next: string | undefined = `/kv/?limit=1&prefix=a&keys_only=true&format=${format}`;
    const found: string[] = [];
    while (next !== undefined) {
      const { headers, text } = await get(next);
      found.push(text);
      next = /^<(.*)>; rel="next"$/.exec(headers.get('link') ?? '')?.[1];
      if (format === 'json') expect((JSON.parse(text) as Page).next).toBe(next);
    }
    expect(found).toHaveLength(keys.length);
    expect(new Set(found).size).toBe(keys.length);
  }
});

test('binary data is base64 in JSON, including `after`', async () => {
  await put('%ff', 'z');
  expect(await page('/kv/?reverse=true&limit=1')).toMatchObject({
    entries: [{ keyBase64: '/w==', value: 'value of %ff' }],
    afterBase64: '/w==',
    next: '/kv/?reverse=true&limit=1&after=%FF',
  });
});

test('a prefix may be any bytes; a + is a space', async () => {
  await put('%ff1', 'a%20b', 'a%2Bb', '%C3%BC');
  expect((await page('/kv/?prefix=%ff')).entries).toHaveLength(1);
  expect(await keysOf('/kv/?prefix=a+')).toEqual(['a b']);
  expect(await keysOf('/kv/?prefix=a%2B')).toEqual(['a+b']);
  expect(await keysOf('/kv/?prefix=ü')).toEqual(['ü']);
});

test('the text format escapes any bytes, and its keys can be used in URLs', async () => {
  const key = `a${BYTES}`;
  await fetch(`${server.url}/kv/${key}`, { method: 'PUT', body: 'two\nlines, 100 % ü' });
  await fetch(`${server.url}/kv/b:1`, { method: 'PUT', body: Uint8Array.of(0x61, 0xff) });
  const { headers, text } = await get('/kv/?format=text');
  expect(headers.get('content-type')).toBe('text/plain; charset=utf-8');
  const [first, second, rest] = text.split('\n');
  const [encoded, value] = first!.split('\t');
  expect(value).toBe('two%0Alines, 100 %25 ü');
  expect([second, rest]).toEqual(['b:1\ta%FF', '']);
  expect((await get(`/kv/${encoded}`)).text).toBe('two\nlines, 100 % ü');
  expect((await get('/kv/?format=text&keys_only=true')).text).toBe(`${encoded}\nb:1\n`);
  await fetch(`${server.url}/kv/c`, { method: 'PUT', body: '£\u009b2J' });
  expect((await get('/kv/?format=text&prefix=c')).text).toBe('c\t%C2%A3%C2%9B2J\n');
});

test('HEAD returns the headers of GET', async () => {
  await put('a', 'b');
  const { status, headers, text } = await get('/kv/?limit=1', { method: 'HEAD' });
  expect([status, text]).toEqual([200, '']);
  expect(headers.get('link')).toBe('</kv/?limit=1&after=a>; rel="next"');
  expect(headers.get('content-length')).toBe(String((await get('/kv/?limit=1')).text.length));
});

test.each([
  ['limit=0', /limit is '0': must be an integer from 1 to 10000; omit it for 1000/],
  ['limit=10001', /limit is '10001'/],
  ['limit=', /limit is ''/],
  ['prefx=a', /Unknown parameter 'prefx': allowed are prefix, start/],
  ['prefix=%zz', /prefix has a % at 0 without two hex digits/],
  ['prefix=100%', /prefix has a % at 3/],
  ['prefix=a&prefix=b', /'prefix' is given twice/],
  ['keys_only', /keys_only is '': allowed are true, false/],
  [`after=${'k'.repeat(1025)}`, /The key has 1025 bytes; the limit is 1024/],
  ['format=xml', /format is 'xml': allowed are json, text/],
  ['limit=9&consistency=strong', /consistency is 'strong'/],
])('%s is rejected with the cause', async (search, expected) => {
  const { status, text } = await get(`/kv/?${search}`);
  expect(status).toBe(400);
  expect(JSON.parse(text)).toMatchObject({ code: 'INVALID_ARGUMENT', message: expect.stringMatching(expected) });
  expect(server.node.scans).toHaveLength(0);
});

test('a scan uses the requested consistency and ends when its client disconnects', async () => {
  let asked: ScanQuery | undefined;
  server.node.scan = (query) => {
    asked = query;
    return new Promise<ScanPage>((_, reject) => {
      query.signal!.addEventListener('abort', () => reject(new NodeError('CANCELLED', 'Cancelled')));
    });
  };
  const controller = new AbortController();
  const gone = fetch(`${server.url}/kv/?limit=9&consistency=stale_ok&max_staleness_ms=5`, {
    signal: controller.signal,
  });
  await until(() => asked !== undefined);
  expect(asked).toMatchObject({ consistency: 'stale_ok', maxStalenessMs: 5 });
  controller.abort();
  await expect(gone).rejects.toThrow();
  await until(() => asked!.signal!.aborted);
});

test('empty pages are followed until one has an entry, except within a hash tag', async () => {
  const entry = { key: Buffer.from('d'), value: Buffer.from('v'), version: { term: 1, index: 1 } };
  server.node.scan = async ({ token, openSnapshot }) => {
    const step = token.length === 0 ? 0 : token[1]! - 96;
    const view = openSnapshot ? Uint8Array.of(1) : undefined;
    return { entries: step === 3 ? [entry] : [], nextToken: Uint8Array.of(1, 97 + step), view };
  };
  expect(await page('/kv/?limit=1')).toMatchObject({
    entries: [{ key: 'd' }],
    after: 'd',
    next: '/kv/?limit=1&snapshot=true&view=AQ&after=d',
  });
  expect((await get('/kv/?format=text&snapshot=false')).text).toBe('d\tv\n');
  const tagged = '/kv/?prefix=%7Bt%7D&snapshot=false';
  expect(await page(tagged)).toEqual({ entries: [], after: 'a', next: `${tagged}&after=a` });
});

test('keys_only reads no values unless the format has versions', async () => {
  await get('/kv/?keys_only=true&format=text');
  await get('/kv/?keys_only=true');
  expect(server.node.scans.map(({ keysOnly }) => keysOnly)).toEqual([true, false]);
});

test('count=true counts the whole range', async () => {
  await put('a', 'b1', 'b2', 'b3');
  const scan = server.node.scan.bind(server.node);
  server.node.scan = (query) => scan({ ...query, limit: 1 });
  expect(await page('/kv/?prefix=b&count=true')).toEqual({ count: 3, entries: [] });
  expect((await get('/kv/?end=b2&count=true&format=text')).text).toBe('2\n');
  for (const search of ['count=10', 'count=true&limit=1', 'count=true&keys_only=true']) {
    expect((await get(`/kv/?${search}`)).status).toBe(400);
  }
});

test('an empty bound is none, and a range whose start has passed its end is empty', async () => {
  await put('a', 'b');
  for (const query of ['limit=Infinity', 'start=&end=', 'after='])
    expect(await keysOf(`/kv/?${query}`), query).toEqual(['a', 'b']);
  for (const query of ['start=z&end=a', 'start=z&end=a&reverse=true'])
    expect(await keysOf(`/kv/?${query}`)).toEqual([]);
});
