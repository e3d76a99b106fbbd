import { encodeWatchResponse } from 'norikv-protocol';
import { describe, expect, test } from 'vitest';
import { NoriError } from '../../src/common/errors.js';
import type { WatchBatch, WatchOptions } from '../../src/index.js';
import { change, ScriptedClient, utf8, VERSION } from '../support/scripted-client.js';

const INTERRUPTED = { changes: [], synced: false, reset: false, unreachableGroups: 0, whole: false };

/** Consumes a watch in the background. */
const consume = (options: WatchOptions = {}) => {
  const client = new ScriptedClient();
  const feed = client.watch({ progressIntervalMs: 1_000, ...options });
  const batches: WatchBatch[] = [];
  const ended = (async () => {
    for await (const batch of feed) batches.push(batch);
  })().catch((error: unknown) => error);
  return { client, feed, batches, ended };
};

test('reports an interruption once, and resumes from the last cursor', async () => {
  const { client, batches } = consume();
  await client.send({ cursor: 'a' });
  await client.send({ cursor: 'a' });
  await client.send({ cursor: 'b' });
  for (const code of ['UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'CANCELLED'] as const) {
    await client.fail(code);
    await client.advance(1_000);
  }
  await client.send({ cursor: 'b' });
  expect(batches.map(({ cursor, synced }) => `${cursor} ${synced}`)).toEqual(['a true', 'b true', 'b false', 'b true']);
  expect(client.streams.map(({ request, isClosed }) => `${request.cursor} ${isClosed}`)).toEqual([
    ' true',
    'b true',
    'b true',
    'b false',
  ]);
});

test('requests the initial state again if it was incomplete', async () => {
  const { client, batches } = consume({ initial: true });
  await client.send({ changes: [change('put', 'a')], cursor: '', synced: false, reset: true });
  await client.fail('UNAVAILABLE');
  expect(batches[1]).toEqual({ ...INTERRUPTED, cursor: undefined });
  expect(client.streams[1]!.request).toMatchObject({ initial: true, cursor: '' });
});

test('delivers a change that cannot be decoded with its batch, and throws only when it is read', async () => {
  const { client, batches } = consume({ as: 'json' } as object);
  const binary = { ...change('delete', ''), key: Uint8Array.of(0xff) };
  await client.send({ changes: [change('put', 'bad'), binary, { ...change('put', 'good'), value: utf8('1') }] });
  await client.send({ cursor: 'next' });
  const [badValue, badKey, good] = batches[0]!.changes;
  const error = { code: 'INVALID_ARGUMENT' };
  expect([badValue!.key, badValue!.invalid]).toMatchObject(['bad', { error, value: utf8('value of bad') }]);
  expect(() => ({ ...badValue })).toThrow(/not valid JSON.*change.invalid/);
  expect([badKey!.kind, badKey!.invalid]).toMatchObject(['delete', { error, key: binary.key }]);
  expect(() => badKey!.key).toThrow(/key is not valid UTF-8/);
  expect(good).toStrictEqual({ kind: 'put', key: 'good', value: 1, version: VERSION });
  expect(batches[1]!.cursor).toBe('next');
});

test('delivers an expiry as a delete that is marked', async () => {
  const { client, batches } = consume();
  await client.send({ changes: [change('expire', 'a', 5)], expiries: true });
  expect(batches.flatMap(({ changes }) => changes)).toStrictEqual([
    { kind: 'delete', expired: true, key: utf8('a'), version: VERSION, expiresAtMs: 5 },
  ]);
});

test('a silent stream is lost after three intervals, and the next one after six', async () => {
  const { client } = consume();
  await client.send();
  const streamsAfter = async (ms: number) => client.advance(ms).then(() => client.streams.length);
  expect([await streamsAfter(2_990), await streamsAfter(100)]).toEqual([1, 2]);
  expect([await streamsAfter(5_800), await streamsAfter(400)]).toEqual([2, 3]);
});

test('a consumer that pauses causes no timeout', async () => {
  const client = new ScriptedClient();
  const feed = client.watch({ key: 'a' });
  const [first, second] = [feed.next(), feed.next()];
  await client.send({ cursor: 'a' });
  await client.send({ cursor: 'b' });
  expect([(await first).value?.cursor, (await second).value?.cursor]).toEqual(['a', 'b']);
  expect(client.clock.pending).toBe(0);
});

test('moves on from a node that keeps reporting unreachable groups', async () => {
  const { client, batches } = consume();
  for (let i = 0; i < 5; i++) {
    await client.send({ synced: false, unreachableGroups: 2 });
    await client.advance(1_000);
  }
  expect(client.streams.map(({ request }) => request.cursor)).toEqual(['', 'c']);
  expect(batches).toHaveLength(1);
});

test('is not synced while it leaves a node without a quorum, as the next one may not respond', async () => {
  const { client, batches } = consume();
  await client.send({ cursor: 'a' });
  await client.send({ cursor: 'a', noQuorum: true });
  expect(batches.at(-1)).toEqual({ ...INTERRUPTED, cursor: 'a' });
  await client.send({ changes: [change('put', 'k')], cursor: 'b', noQuorum: true });
  await client.send({ cursor: 'b' });
  expect(batches.map(({ changes, synced }) => `${changes.length} ${synced}`)).toEqual([
    '0 true',
    '0 false',
    '1 false',
    '0 true',
  ]);
  expect(client.streams.map(({ request }) => request.cursor)).toEqual(['', 'a', 'b']);
});

test('also moves on during the initial state, and waits longer before each new start', async () => {
  const { client } = consume({ initial: true });
  const streams: number[] = [];
  for (let i = 0; i < 13; i++) {
    await client.send({ cursor: '', synced: false, unreachableGroups: 1 });
    await client.advance(1_000);
    streams.push(client.streams.length);
  }
  expect(streams.join('')).toBe('1111222222223');
});

test.each([
  ['keeps up', 0, 0, false, '++++++'],
  ['has paused', 5_000, 0, false, '-----+'],
  ['has paused while the stream was lost', 5_000, 0, true, '------'],
  ['is slow', 0, 200, false, '+++--+'],
])('judges whether buffered batches are synced for a consumer that %s', async (_, pauseMs, workMs, isLost, flags) => {
  const client = new ScriptedClient();
  const feed = client.watch({});
  await Promise.all([feed.next(), client.send()]);
  for (const key of 'abcdef') await client.send({ changes: [change('put', key)], cursor: key });
  if (isLost) await client.fail('UNAVAILABLE');
  await client.advance(pauseMs);
  let seen = '';
  for (const key of 'abcdef') {
    const [{ value }] = await Promise.all([feed.next(), client.advance(key === 'f' ? 100 : workMs)]);
    expect(value!.cursor).toBe(key);
    seen += value!.synced ? '+' : '-';
  }
  expect([seen, client.clock.pending]).toEqual([flags, 0]);
});

test('ends when only another cluster has responded for 15 seconds without a break', async () => {
  const { client, ended } = consume();
  const mismatch = new NoriError('CLUSTER_MISMATCH', 'another cluster');
  const failFor = async (seconds: number, state: NoriError | undefined): Promise<unknown> => {
    client.mismatch = state;
    for (let i = 0; i < seconds; i++) await client.fail('CLUSTER_MISMATCH').then(() => client.advance(1_000));
    return Promise.race([ended, 'running']);
  };
  await client.send();
  expect(await failFor(14, mismatch)).toBe('running');
  expect(await failFor(20, undefined)).toBe('running');
  expect(await failFor(14, mismatch)).toBe('running');
  await client.send();
  expect(await failFor(14, mismatch)).toBe('running');
  expect(await failFor(3, mismatch)).toBe(mismatch);
  expect(client.clock.pending).toBe(0);
});

test('only the first batch has a deadline', async () => {
  const { client, batches, ended } = consume();
  await client.fail('UNAVAILABLE');
  await client.advance(10_000);
  expect(await ended).toMatchObject({ code: 'DEADLINE_EXCEEDED' });
  expect([batches.length, client.clock.pending]).toEqual([0, 0]);

  const started = consume();
  await started.client.send();
  await started.client.advance(100_000);
  await started.client.send({ cursor: 'later' });
  expect(started.batches.at(-1)!.cursor).toBe('later');
});

test('asks for a refused token once more, and then fails', async () => {
  const { client, batches, ended } = consume();
  await client.send();
  await client.fail('UNAUTHENTICATED');
  await client.send({ cursor: 'd' });
  await client.fail('UNAUTHENTICATED');
  await client.fail('UNAUTHENTICATED');
  expect(await ended).toMatchObject({ code: 'UNAUTHENTICATED' });
  expect(batches.map(({ cursor }) => cursor)).toEqual(['c', 'd']);
});

test.each(['COMPACTED', 'abort', 'return', 'close'] as const)('%s ends a pending read and frees all', async (how) => {
  const aborter = new AbortController();
  const { client, feed, ended } = consume({ signal: aborter.signal });
  await client.send();
  if (how === 'abort') aborter.abort();
  else if (how === 'return') await feed.return();
  else if (how === 'close') client.scope.close();
  else await client.fail(how);
  const codes = { COMPACTED: 'COMPACTED', abort: 'CANCELLED', return: undefined, close: undefined };
  expect(((await ended) as { code: string } | undefined)?.code).toBe(codes[how]);
  expect(await feed.next()).toEqual({ done: true, value: undefined });
  expect([client.streams.every(({ isClosed }) => isClosed), client.clock.pending]).toEqual([true, 0]);
});

test.each<[object, RegExp]>([
  [{ keys: [] }, /keys or prefixes is empty/],
  [{ key: '' }, /key is empty/],
  [{ keys: 'a' }, /keys must be an array/],
  [{ prefixes: new Array(1025).fill('a') }, /limit is 1024/],
  [{ key: 'a', cursor: '' }, /cursor is empty/],
  [{ key: 'a', initial: 'false' }, /initial must be/],
  [{ key: 'a', progressIntervalMs: 199 }, /progressIntervalMs is 199/],
])('rejects invalid options at once: %#', (options, message) => {
  expect(() => new ScriptedClient().watch(options)).toThrow(message);
});

describe('a stream whose first response is slow', () => {
  const response = (cursor: string): Uint8Array => encodeWatchResponse({ ...INTERRUPTED, synced: true, cursor });
  const hedged = async () => {
    const watch = consume();
    await watch.client.advance(4_000);
    const open = (): number[] => watch.client.streams.flatMap(({ isClosed }, index) => (isClosed ? [] : [index]));
    expect(open()).toEqual([0, 1]);
    return { ...watch, open, streams: watch.client.streams };
  };

  test.each([[0], [1], [0, 1], [1, 0]])('races another, and only one delivers (%#)', async (...order) => {
    const { client, streams, batches, open } = await hedged();
    for (const index of order) streams[index]!.push(response(`from ${index}`));
    await client.send({ cursor: 'next' });
    expect(open()).toEqual([order[0]]);
    expect(batches.map(({ cursor }) => cursor)).toEqual([`from ${order[0]}`, 'next']);
  });

  test('ends the backoff after the other has failed', async () => {
    const { client, streams, batches } = await hedged();
    await client.fail('RESOURCE_EXHAUSTED');
    streams[0]!.push(response('a'));
    await client.advance();
    expect(batches).toMatchObject([{ cursor: 'a' }]);
  });

  test('leaves the other alone if it is lost', async () => {
    const { client, streams, open } = await hedged();
    streams[0]!.push(new NoriError('UNAVAILABLE', 'lost'));
    await client.advance();
    expect(open()).toEqual([1]);
  });

  test.each(['COMPACTED', 'DEADLINE_EXCEEDED'])('is closed with the others by %s', async (code) => {
    const { client, streams, ended, open } = await hedged();
    if (code === 'COMPACTED') streams[0]!.push(new NoriError(code, 'too old'));
    await client.advance(6_000);
    expect(await ended).toMatchObject({ code });
    expect([open(), client.clock.pending]).toEqual([[], 0]);
  });
});
