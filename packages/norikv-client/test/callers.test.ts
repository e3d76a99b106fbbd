// Unusual callers: other realms (jest, node:vm), polyfills, fake timers and reused buffers.
import { runInNewContext } from 'node:vm';
import { afterEach, expect, test, vi } from 'vitest';
import { NoriClient } from '../src/index.js';
import { connect, failure, sleep, startNode, text, until } from './support/harness.js';

afterEach(() => {
  vi.useRealTimers();
});

test('accepts byte arrays from another realm', async () => {
  const node = await startNode();
  const client = await connect(node);
  const bytes: Uint8Array = runInNewContext('new Uint8Array([107, 49])');
  expect(bytes).not.toBeInstanceOf(Uint8Array);
  await client.put(bytes, bytes);
  expect(text((await client.get('k1'))?.value)).toBe('k1');
  const entries = [];
  for await (const { key } of client.scan({ prefix: bytes })) entries.push(text(key));
  expect(entries).toEqual(['k1']);
});

test('the constructor throws and points to connect', () => {
  const Client = NoriClient as unknown as new (options: object) => unknown;
  expect(() => new Client({ endpoints: 'a:1' })).toThrow('await NoriClient.connect');
});

test('rejects a value that is neither a string nor bytes, and suggests a conversion', async () => {
  const client = await connect(await startNode());
  const messages = [];
  const values: unknown[] = [5, 5n, { a: 1 }, runInNewContext('[107]'), true, null, undefined, new ArrayBuffer(2)];
  for (const value of values) messages.push((await failure(client.put('k', value as string))).message);
  const json = "; use putJson, or in a batch or txn type: 'putJson', and read it with getJson";
  expect(messages).toEqual(
    [
      'number; use String(value)',
      'bigint; use String(value)',
      `object${json}`,
      `object${json}`,
      `boolean${json}`,
      `null${json}`,
      'undefined',
      'object; wrap it in new Uint8Array(…)',
    ].map((end) => `value must be a string or a Uint8Array, not ${end}`),
  );
  const { message } = await failure(client.get(5 as never));
  expect(message).toBe('key must be a string or a Uint8Array, not number; use String(key)');
});

test('a polyfilled signal without a reason aborts its operation', async () => {
  const node = await startNode();
  const client = await connect(node);
  await client.put('warm', 'up');
  node.onRow = () => 'silence';
  const target = new EventTarget();
  const signal = {
    aborted: false,
    addEventListener: target.addEventListener.bind(target),
    removeEventListener: target.removeEventListener.bind(target),
  };
  const read = failure(client.get('a', { signal: signal as unknown as AbortSignal }));
  await until(() => node.rows.length === 2);
  signal.aborted = true;
  target.dispatchEvent(new Event('abort'));
  expect((await read).code).toBe('CANCELLED');
  expect((await failure(client.get('a', { signal: signal as unknown as AbortSignal }))).code).toBe('CANCELLED');
});

test('the caller can reuse or transfer its buffers as soon as the call returns', async () => {
  const node = await startNode();
  const client = await connect(node);
  const [key, small, large] = [new Uint8Array([97]), new Uint8Array([49]), new Uint8Array(10_000).fill(49)];
  const puts = [client.put(key, small)];
  key[0] = 98;
  puts.push(client.put(key, large));
  key[0] = small[0] = 0;
  structuredClone(large, { transfer: [large.buffer] });
  await Promise.all(puts);
  expect(node.keys).toEqual(['a', 'b']);
  expect((await client.getMany(['a', 'b'])).map((found) => text(found?.value))).toEqual(['1', '1'.repeat(10_000)]);
  const gone = await failure(client.put('c', large));
  expect([gone.code, gone.message]).toEqual(['INVALID_ARGUMENT', 'value is backed by a detached ArrayBuffer']);
});

test('enqueuing one result in a byte stream does not detach the others', async () => {
  const client = await connect(await startNode());
  const keys = ['a', 'b', 'c'];
  await Promise.all(keys.map((key) => client.put(key, key.repeat(100))));
  const values = (await client.getMany(keys)).map((found) => found!.value);
  for await (const { key, value } of client.scan()) values.push(key, value);
  const stream = new ReadableStream({
    type: 'bytes',
    start(controller) {
      for (const value of values) controller.enqueue(value);
      controller.close();
    },
  });
  const entries = keys.map((key) => key + key.repeat(100)).join('');
  expect(await new Response(stream).text()).toBe(keys.map((key) => key.repeat(100)).join('') + entries);
});

test('a lone surrogate is rejected in a value and in a key', async () => {
  const client = await connect(await startNode());
  expect((await failure(client.put('k', 'smile 😀'.slice(0, -1)))).message).toMatch(/^value contains a lone surrogate/);
  expect((await failure(client.put('😀'.slice(1), 'x'))).message).toMatch(/^key contains a lone surrogate/);
});

test('fake timers do not affect operations, connect or close', async () => {
  const node = await startNode();
  const before = await connect(node, { clock: undefined });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'setImmediate', 'Date', 'performance'] });
  for (const client of [before, await connect(node, { clock: undefined })]) {
    await client.put('a', '1');
    vi.advanceTimersByTime(3_600_000);
    const reads = Promise.all([client.get('a'), client.get('a')]);
    vi.advanceTimersByTime(3_600_000);
    expect((await reads).map((found) => text(found?.value))).toEqual(['1', '1']);
    node.onRow = () => 'silence';
    expect((await failure(client.get('a', { timeoutMs: 20 }))).code).toBe('DEADLINE_EXCEEDED');
    node.onRow = undefined;
    await client.close();
  }
});

test('connect waits up to timeoutMs for nodes that are starting', async () => {
  const node = await startNode();
  await node.stop();
  const connecting = connect([], {
    endpoints: `http://${node.address}/, ${node.address}`,
    timeoutMs: 30_000,
    reconnectDelayMaxMs: 50,
  });
  // Longer than three attempts take.
  await sleep(400);
  await node.listen();
  const client = await connecting;
  await client.put('a', '1');
  expect(client.stats().channels.map(({ address }) => address)).toEqual([node.address]);
});
