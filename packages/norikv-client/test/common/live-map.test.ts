import { encodeWatchResponse, type WatchBatchFields, type WatchChangeFields } from 'norikv-protocol';
import { describe, expect, test, vi } from 'vitest';
import { type LiveMapOptions, WatchedMap } from '../../src/common/live-map.js';
import { change, ScriptedClient, utf8, VERSION } from '../support/scripted-client.js';

const open = async (changes: WatchChangeFields[], options: LiveMapOptions = {}, client = new ScriptedClient()) => {
  /** The keys at each call of `onChange`. */
  const seen: string[] = [];
  const onChange = (): unknown => seen.push(`${[...map.keys()]}${map.stale ? ' stale' : ''}`);
  const opening = WatchedMap.open(client, { onChange, ...options });
  await client.send({ changes, reset: true });
  const map = await opening;
  return { client, map, seen };
};

test('serves the former keys during a reload, and then swaps them at once', async () => {
  const { client, map, seen } = await open([change('put', 'a')]);
  await client.send({ changes: [change('put', 'b'), change('put', 'c'), change('touch', 'unknown')] });
  await client.send({ cursor: 'only progress' });
  await client.fail('COMPACTED');
  expect(client.streams[1]!.request).toMatchObject({ initial: true, cursor: '' });
  await client.send({ changes: [change('put', 'x')], reset: true, cursor: '', synced: false });
  await client.send({ changes: [change('put', 'y')], reset: true, cursor: '', synced: false });
  await client.send({ changes: [change('put', 'z')] });
  expect(seen).toEqual(['a,b,c', 'a,b,c stale', 'y,z']);
  expect(map.get('y')).toStrictEqual({ value: utf8('value of y'), version: VERSION });
  map.close();
  await client.advance();
  expect([map.stale, seen.length, client.clock.pending]).toEqual([true, 3, 0]);
  expect(() => map.size).toThrow('was closed');
});

test('is stale after a blocked event loop, before any timer has fired', async () => {
  const { client, map } = await open([change('put', 'a')]);
  client.pausedMs += 2_000;
  expect(map.stale).toBe(false);
  client.pausedMs += 2_000;
  expect(map.stale).toBe(true);
  map.close();
});

test('a permanent error is reported once, and every read then throws it', async () => {
  const onError = vi.fn();
  const { client, map, seen } = await open([change('put', 'a')], { onError });
  await client.fail('PERMISSION_DENIED');
  expect(map.error).toMatchObject({ code: 'PERMISSION_DENIED' });
  expect(onError.mock.calls).toEqual([[map.error]]);
  expect([map.stale, seen, client.clock.pending]).toEqual([true, [], 0]);
  for (const read of ['get', 'has', 'keys', 'values', 'entries', 'forEach', Symbol.iterator])
    expect(() => map[read]('a')).toThrow(map.error);
  expect(() => map.size).toThrow(map.error);
});

test('warns about an exception in onChange and about keys that are not UTF-8, and continues', async () => {
  const binary = { ...change('put', ''), key: Uint8Array.of(0xff) };
  const onChange = vi.fn().mockRejectedValue(new Error('async'));
  onChange.mockImplementationOnce(() => JSON.parse('{'));
  const { client, map } = await open([binary], { onChange });
  await client.send({ changes: [change('put', 'a')] });
  await client.send({ changes: [change('put', 'b')] });
  expect([...map.keys()]).toEqual(['a', 'b']);
  expect(client.warn.mock.calls.flat()).toEqual(
    [/not UTF-8/, /JSON/, /async/].map((each) => expect.stringMatching(each)),
  );
});

test('drops a key with its expiry event, and never by the clock', async () => {
  const { client, seen } = await open([change('put', 'a', 1), change('put', 'b', 1)]);
  await client.advance(2_000);
  await client.send({ changes: [change('expire', 'unknown', 1)] });
  await client.send({ changes: [change('expire', 'a', 1), change('expire', 'b', 1), change('put', 'b')] });
  expect(seen).toEqual(['b']);
});

test('onChange names each changed key once, none for staleness, and all after a reload', async () => {
  const onChange = vi.fn();
  const { client } = await open([change('put', 'a'), change('put', 'b')], { onChange });
  await client.send({
    changes: [change('put', 'c'), change('delete', 'a'), change('touch', 'c'), change('delete', 'x')],
  });
  await client.fail('COMPACTED');
  await client.send({ changes: [change('put', 'd')], reset: true, cursor: '', synced: false });
  await client.send({ changes: [change('put', 'c')] });
  expect(onChange.mock.calls).toEqual([[['c', 'a']], [[]], [['b', 'c', 'd']]]);
});

test.each([false, true])('passes partial: %s to its watch, also after a sync', async (partial) => {
  const { client, map } = await open([], { partial });
  const synced = map.sync();
  await client.send();
  await synced;
  expect(client.streams.map(({ request }) => request.partial)).toEqual([partial, partial]);
});

describe('sync', () => {
  const opened = async () => {
    const { client, map, seen } = await open([change('put', 'a')]);
    await client.advance();
    const done: string[] = [];
    const sync = (name: string): unknown => map.sync().then(() => done.push(name));
    const cursors = (): string[] => client.streams.map(({ request }) => request.cursor);
    return { client, map, seen, done, sync, cursors };
  };

  test('waits for a synced batch of a stream that was opened after the call', async () => {
    const { client, map, done, sync, cursors } = await opened();
    sync('first');
    await client.send({ changes: [change('put', 'b')], cursor: 'd', synced: false });
    sync('second');
    sync('third');
    await client.advance();
    expect(done).toEqual([]);
    await client.send({ cursor: 'e' });
    expect([done, map.has('b')]).toEqual([['first'], true]);
    await client.send({ cursor: 'e' });
    expect(done).toEqual(['first', 'second', 'third']);
    expect(cursors()).toEqual(['', 'c', 'e']);
    expect(client.streams.map(({ isClosed }) => isClosed)).toEqual([true, true, false]);
  });

  test('is not resolved by a batch of the former stream, however close that is to the map', async () => {
    for (let ticks = 0; ticks < 20; ticks++) {
      const { client, done, sync } = await opened();
      const late = { changes: [], cursor: 'late', synced: true, reset: false, unreachableGroups: 0 };
      client.streams[0]!.push(encodeWatchResponse(late));
      for (let i = 0; i < ticks; i++) await undefined;
      sync('early');
      await client.advance();
      expect(done, `after ${ticks} ticks`).toEqual([]);
    }
  });

  test('lets a reload finish, and reopens the watch afterwards', async () => {
    const { client, done, sync, cursors } = await opened();
    await client.fail('COMPACTED');
    await client.send({ reset: true, cursor: '', resume: 'r', synced: false });
    sync('call');
    await client.send({ cursor: 'loaded' });
    expect([done, cursors()]).toEqual([[], ['', '', 'loaded']]);
    await client.send();
    expect(done).toEqual(['call']);
  });

  test('times out during an outage, which makes the map stale and does not end it', async () => {
    const { client, map, seen } = await opened();
    const failed = map.sync({ timeoutMs: 20_000 }).catch((error: unknown) => error);
    await client.advance(20_000);
    expect([await failed, seen]).toMatchObject([{ code: 'DEADLINE_EXCEEDED' }, ['a stale']]);
    await client.send();
    expect(map.stale).toBe(false);
  });

  test('fails with its signal, an unknown option, or the end of the map', async () => {
    const { client, map } = await opened();
    const aborter = new AbortController();
    const calls = [{ signal: aborter.signal }, { timeout: 1 }, { timeoutMs: -1 }, {}];
    const codes = Promise.all(calls.map((options) => map.sync(options).catch(({ code }) => code)));
    aborter.abort();
    await client.fail('PERMISSION_DENIED');
    expect(await codes).toEqual(['CANCELLED', 'INVALID_ARGUMENT', 'INVALID_ARGUMENT', 'PERMISSION_DENIED']);
    await expect(map.sync()).rejects.toBe(map.error);
    expect(client.clock.pending).toBe(0);
  });
});

describe('the first load', () => {
  const PART = { changes: [change('put', 'a')], cursor: '', synced: false };

  test.each<[string, Partial<WatchBatchFields> | undefined, RegExp]>([
    ['a group stays unreachable', { unreachableGroups: 2 }, /no leader is reachable for 2/],
    ['it keeps starting over', { reset: true }, /lost or has stalled/],
    ['the nodes are gone', undefined, /lost or has stalled/],
  ])('fails if %s', async (_, batch, message) => {
    const client = new ScriptedClient();
    const failed = WatchedMap.open(client, {}).catch((error: unknown) => error);
    await client.send({ ...PART, reset: true });
    for (let i = 0; i < 15; i++) {
      await (batch ? client.send({ ...PART, ...batch }) : client.fail('UNAVAILABLE'));
      await client.advance(1_000);
    }
    expect(await failed).toMatchObject({ code: 'DEADLINE_EXCEEDED', message: expect.stringMatching(message) });
    expect(client.clock.pending).toBe(0);
  });

  test('may take longer than the timeout while it makes progress', async () => {
    const client = new ScriptedClient();
    const opening = WatchedMap.open(client, {});
    for (let i = 0; i < 15; i++) await client.send({ ...PART, reset: i === 0 }).then(() => client.advance(1_000));
    await client.send();
    expect((await opening).stale).toBe(false);
  });
});

test('fails to open if the cluster refuses expiry events', async () => {
  const client = new ScriptedClient();
  const failed = expect(WatchedMap.open(client, {})).rejects.toMatchObject({ code: 'UNIMPLEMENTED' });
  await client.fail('UNIMPLEMENTED');
  await failed;
  expect(client.streams.map(({ request }) => request.expiries)).toEqual([true]);
});
