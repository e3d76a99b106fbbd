// The web client's stream of a watch, on scripted HTTP responses.
import { fromBinary } from '@bufbuild/protobuf';
import { encodeWatchResponse, frameMessage, MESSAGE_PREFIX_BYTES, WatchRequestSchema } from 'norikv-protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { NoriClient } from '../../src/web.js';
import { FakeWeb, refusal } from '../support/fake-web.js';
import { change, utf8 } from '../support/scripted-client.js';
import { timed } from './timed.js';

type Serve = (url: string, body: Uint8Array) => Response | Promise<Response>;

/** `serve` handles transactions and watches. */
const connect = async (serve: Serve, endpoints = 'https://a.example'): Promise<NoriClient> => {
  const web = new FakeWeb();
  const db = await NoriClient.connect({
    endpoints,
    timeoutMs: 60_000,
    fetch: async (url, init) => (/(Txn|Watch)$/.test(url) ? serve(url, init.body as Uint8Array) : web.fetch(url, init)),
  });
  onTestFinished(() => db.close());
  return db;
};

const batch = (cursor: string): Uint8Array => {
  const status = { cursor, synced: true, reset: false, unreachableGroups: 0 };
  return frameMessage(encodeWatchResponse({ changes: [change('put', cursor)], ...status }));
};

const stream = (messages: Uint8Array[], chunkBytes: number): Response => {
  const bytes = Buffer.concat(messages);
  const start = (body: ReadableStreamDefaultController<Uint8Array>): void => {
    for (let at = 0; at < bytes.length; at += chunkBytes) body.enqueue(bytes.subarray(at, at + chunkBytes));
    body.close();
  };
  return new Response(new ReadableStream({ start }), { headers: { 'content-type': 'application/connect+proto' } });
};

test('reads the batches and the final error, however the bytes are split', async () => {
  const end = frameMessage(utf8(JSON.stringify({ error: await refusal('COMPACTED').json() }))).fill(2, 0, 1);
  const messages = [batch('a'), batch('b'), batch('c'), end];
  for (let chunkBytes = 1; chunkBytes < 400; chunkBytes += 1 + (chunkBytes >> 6)) {
    const db = await connect(() => stream(messages, chunkBytes));
    const seen: unknown[] = [];
    const consume = async (): Promise<void> => {
      for await (const { cursor, changes } of db.watch({})) seen.push(cursor, changes[0]!.key);
    };
    await expect(consume()).rejects.toMatchObject({ code: 'COMPACTED' });
    expect(seen).toEqual(['a', 'b', 'c'].flatMap((key) => [key, utf8(key)]));
  }
});

test('resumes on another endpoint after a response that was cut off', async () => {
  const requests: { readonly url: string; readonly cursor: string; readonly prefixes: Uint8Array[] }[] = [];
  const db = await connect((url, body) => {
    requests.push({ url, ...fromBinary(WatchRequestSchema, body.subarray(MESSAGE_PREFIX_BYTES)) });
    return stream(requests.length === 1 ? [batch('a'), batch('b').subarray(0, 9)] : [batch('b')], 100);
  }, 'https://a.example,https://b.example');
  const feed = db.watch({});
  const batches = await Promise.all([feed.next(), feed.next(), feed.next()]);
  expect(batches.map(({ value }) => `${value!.cursor} ${value!.synced}`)).toEqual(['a true', 'a false', 'b true']);
  expect(requests[1]).toMatchObject({ cursor: 'a', prefixes: [utf8('')] });
  expect(requests[1]!.url).not.toBe(requests[0]!.url);
});

test('starts although every first response takes most of the timeout', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const urls = new Set<string>();
  const db = await connect((url) => {
    urls.add(url);
    return new Promise((resolve) => setTimeout(() => resolve(stream([batch('a')], 100)), 50_000));
  }, 'https://a.example,https://b.example');
  expect(await timed(db.watch({}).next())).toMatchObject({ code: 'OK' });
  expect(urls.size).toBe(2);
});
