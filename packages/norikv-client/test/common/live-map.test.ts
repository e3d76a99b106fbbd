import type { WatchBatchFields, WatchChangeFields } from 'norikv-protocol';
import { describe, expect, test, vi } from 'vitest';
import { type LiveMapOptions, WatchedMap } from '../../src/common/live-map.js';
import type { GetResult } from '../../src/index.js';
import { change, deferred, ScriptedClient, utf8, VERSION } from '../support/scripted-client.js';

const open = async (
  changes: WatchChangeFields[],
  options: LiveMapOptions = {},
  client = new ScriptedClient(),
  hasEvents = true,
) => {
  /** The keys at each call of `onChange`. */
  const seen: string[] = [];
  const onChange = (): unknown => seen.push(`${[...map.keys()]}${map.stale ? ' stale' : ''}`);
  const opening = WatchedMap.open(client, { onChange, ...options });
  if (!hasEvents) await client.fail('UNIMPLEMENTED');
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
  expect([map.stale, map.size, seen.length, client.clock.pending]).toEqual([true, 2, 3, 0]);
});

test('a permanent error leaves it stale, and is reported', async () => {
  const onError = vi.fn();
  const { client, map, seen } = await open([change('put', 'a')], { onError });
  await client.fail('PERMISSION_DENIED');
  expect(map.error).toMatchObject({ code: 'PERMISSION_DENIED' });
  expect(onError.mock.calls).toEqual([[map.error]]);
  expect([seen, client.clock.pending]).toEqual([['a stale'], 0]);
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
  expect([seen, client.get.mock.calls]).toEqual([['b'], []]);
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

describe('without expiry events', () => {
  /** Opens a map whose key `a` is due in 10 ms. */
  const openExpiring = () => {
    const client = new ScriptedClient();
    return open([change('put', 'a', client.clock.now() + 10)], {}, client, false);
  };

  /** Lets time pass while an older node keeps the map's stream synced. */
  const idle = async (client: ScriptedClient, ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 100)
      await client.advance(100).then(() => client.send({ expiries: false }));
  };

  test('keeps a key that changed while its expiry was being confirmed', async () => {
    const { client, map } = await openExpiring();
    const get = deferred<GetResult | undefined>();
    client.get.mockReturnValue(get.promise);
    await client.advance(10);
    expect(client.get).toHaveBeenCalledTimes(1);
    await client.send({ changes: [change('put', 'a')] });
    get.resolve(undefined);
    await idle(client, 100);
    expect(map.has('a')).toBe(true);
  });

  test('catches up before it drops an absent key, so a transaction appears whole', async () => {
    const { client, seen } = await openExpiring();
    client.get.mockResolvedValue(undefined);
    await client.advance(800);
    expect(client.streams.map(({ request }) => request.cursor)).toEqual(['', '', 'c']);
    await client.send({ synced: false });
    await client.send({ changes: [change('delete', 'a'), change('put', 'b')] });
    expect(seen).toEqual(['b']);
  });

  test.each(['slow', 'failing'])('is stale while the gets are %s', async (how) => {
    const { client, seen } = await openExpiring();
    const get = deferred<undefined>();
    client.get.mockImplementation(() => (how === 'slow' ? get.promise : Promise.reject(new Error('no quorum'))));
    await idle(client, 1_100);
    expect(seen).toEqual(['a stale']);
    client.get.mockResolvedValue(undefined);
    get.resolve(undefined);
    await idle(client, 1_100);
    expect(seen).toEqual(['a stale', '']);
  });

  test('reloads with events once the cluster has them, and falls back if it loses them', async () => {
    const { client, map, seen } = await open([change('put', 'a')], {}, undefined, false);
    await idle(client, 19_900);
    expect(client.streams.filter(({ request }) => request.expiries)).toHaveLength(2);
    await client.advance(100);
    await client.send();
    expect(client.streams.at(-1)!.request).toMatchObject({ initial: true, expiries: true, cursor: '' });
    await client.send({ changes: [change('put', 'b', 1), change('put', 'c')], reset: true });
    await client.send({ changes: [change('expire', 'b', 1)] });
    await client.fail('UNIMPLEMENTED');
    await client.send({ changes: [change('put', 'd')], reset: true });
    expect([seen, client.get.mock.calls]).toEqual([['a stale', 'b,c', 'c', 'c stale', 'd'], []]);
    map.close();
    await client.advance();
    expect([client.streams.every(({ isClosed }) => isClosed), client.clock.pending]).toEqual([true, 0]);
  });

  test.each([
    ['right', 0, 100],
    ['an hour ahead', 3_600_000, 1_100],
    ['an hour behind', -3_600_000, 5_000],
  ])('drops keys when they have expired, with a clock that is %s', async (_, skewMs, delayMs) => {
    const client = new ScriptedClient();
    const startMs = client.clock.now();
    client.clock.jumpWallTime(skewMs);
    const expiries = new Map(Array.from({ length: 200 }, (_, i) => [`k${i}`, startMs + 8_000]));
    expiries.set('far', startMs + 2 ** 40);
    let [inFlight, inFlightMax] = [0, 0];
    client.get.mockImplementation(async (key) => {
      inFlightMax = Math.max(inFlightMax, ++inFlight);
      await undefined;
      inFlight--;
      const expiresAtMs = expiries.get(key as string)!;
      return expiresAtMs > client.clock.now() - skewMs ? { value: utf8(''), version: VERSION, expiresAtMs } : undefined;
    });
    const puts = [...expiries].map(([key, atMs]) => change('put', key, atMs));
    const { map, seen } = await open(puts, {}, client, false);
    await idle(client, 7_900);
    expect(map.size).toBe(expiries.size);
    expect(client.get.mock.calls.length).toBeLessThan(400);
    await idle(client, 100 + delayMs);
    expect([...map.keys()]).toEqual(['far']);
    expect(seen.at(-1)).toMatch(/^far/);
    expect(inFlightMax).toBe(16);
  });
});
