// A watch starts at its call, and the client's later writes wait for its position.
import { expect, test } from 'vitest';
import { change, ScriptedClient } from '../support/scripted-client.js';

const start = () => {
  const client = new ScriptedClient();
  const sent: string[] = [];
  const watch = (options = {}) => client.watch({ key: 'a', ...options }, { startsAtCall: true });
  const write = (name: string, options = {}) =>
    client.scope.watchStarts.hold(options, async (timeoutMs) => sent.push(`${name} ${timeoutMs}`));
  return { client, sent, watch, write };
};

test('writes wait in order for the watches before them, and keep their deadline', async () => {
  const { client, sent, watch, write } = start();
  watch();
  const writes = [write('a'), write('b', { timeoutMs: 500 })];
  await client.advance(100);
  watch();
  writes.push(write('c'));
  await client.send();
  expect(sent).toEqual([]);
  await client.send();
  expect(sent).toEqual(['a 9900', 'b 400', 'c 10000']);
  await Promise.all(writes);
  expect([client.scope.watchStarts.isPending, client.clock.pending]).toEqual([false, 0]);
});

test('a watch that is not read holds no stream, and then resumes from its position', async () => {
  const { client, watch } = start();
  const feed = watch();
  await client.send({ cursor: 'start' });
  expect([client.streams.map(({ isClosed }) => isClosed), client.clock.pending]).toEqual([[true], 0]);
  expect((await feed.next()).value).toMatchObject({ changes: [], cursor: 'start', synced: false });
  const next = feed.next();
  await client.send({ changes: [change('put', 'a')] });
  expect((await next).value?.changes).toHaveLength(1);
  expect(client.streams[1]!.request.cursor).toBe('start');
});

test('a watch that is read at once keeps its stream', async () => {
  const { client, watch } = start();
  const first = watch().next();
  await client.send();
  expect([(await first).value?.synced, client.streams.map(({ isClosed }) => isClosed)]).toEqual([true, [false]]);
});

test('a write that can wait no longer is sent, and the watch fails instead of missing it', async () => {
  const { client, sent, watch, write } = start();
  const feed = watch();
  void write('a', { timeoutMs: 1000 });
  await client.advance(500);
  expect(sent).toEqual(['a 500']);
  await expect(feed.next()).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
});

test('a waiting write ends with its signal or its client, and is never sent', async () => {
  const { client, sent, watch, write } = start();
  watch();
  const abort = new AbortController();
  const codes = [write('a', { signal: abort.signal }), write('b')].map((each) => each.catch(({ code }) => code));
  abort.abort();
  client.scope.close();
  await client.advance();
  expect([await Promise.all(codes), sent]).toEqual([['CANCELLED', 'CLIENT_CLOSED'], []]);
});

test('a watch that has ended or has a position of its own delays no write', async () => {
  const { client, watch } = start();
  for (const options of [{ initial: true }, { cursor: 'saved' }]) watch(options);
  await watch().return();
  await client.advance();
  expect(client.scope.watchStarts.isPending).toBe(false);
});
