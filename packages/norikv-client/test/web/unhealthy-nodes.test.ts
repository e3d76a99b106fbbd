// The web client beside nodes that are frozen, slow, isolated or down, in faked time.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PROTOCOL_REVISION } from 'norikv-protocol';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { NoriClient, type NoriClientOptions } from '../../src/web.js';
import { CLUSTER_ID, FakeWeb, noResponse, refusal, silence, type WebRequest } from '../support/fake-web.js';
import { timed } from './timed.js';

const [A, B, C] = ['https://a.example', 'https://b.example', 'https://c.example'];

let web: FakeWeb;

/** Returns a client that has been using A. */
const start = async (options: Partial<NoriClientOptions> = {}) => {
  const db = await NoriClient.connect({ endpoints: [A, B, C], clusterId: CLUSTER_ID, fetch: web.fetch, ...options });
  await db.put('warm', '');
  web.requests.length = 0;
  return db;
};

const writes = (): WebRequest[] => web.requests.filter(({ identity }) => identity !== undefined);
const writtenTo = (): string[] => writes().map(({ url }) => url);
const freeze = (url: string) => (request: WebRequest) => (request.url === url ? silence(request) : undefined);
const after = (ms: number, respond: () => Response): Promise<Response> =>
  new Promise((resolve) => setTimeout(resolve, ms)).then(respond);

beforeEach(() => {
  web = new FakeWeb();
  vi.useFakeTimers();
  vi.spyOn(Math, 'random').mockReturnValue(0);
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** Operations with different signals share no request. */
const singly = () => ({ signal: new AbortController().signal });

describe('a frozen node', () => {
  test('is left after one unanswered health check, and gets no more requests', async () => {
    const db = await start();
    web.on = freeze(A);
    expect(await timed(Promise.all([db.put('a', '1'), db.put('b', '2')]))).toMatchObject({ code: 'OK', ms: 600 });
    expect(web.methods.filter((method) => method === 'Check')).toHaveLength(1);
    expect(writes().map(({ url, identity }) => [url, identity!.sequence, identity!.ageMs])).toEqual([
      [A, 2n, 0n],
      [A, 3n, 0n],
      [B, 2n, 600n],
      [B, 3n, 600n],
    ]);
    web.requests.length = 0;
    web.on = (request) => (request.url === B ? refusal('UNAVAILABLE') : freeze(A)(request));
    await db.get('a');
    await vi.advanceTimersByTimeAsync(60_000);
    expect([web.urls, web.running, vi.getTimerCount()]).toEqual([[B, C], 0, 0]);
  });

  test('does not keep the retries from a pool of six connections', async () => {
    let free = 6;
    const waiting = new Set<() => void>();
    const pooled = async (url: string, init: RequestInit) => {
      while (free === 0) await new Promise<void>((resolve) => waiting.add(resolve));
      init.signal!.throwIfAborted();
      free--;
      return web.fetch(url, init).finally(() => {
        free++;
        for (const wake of waiting) wake();
        waiting.clear();
      });
    };
    const db = await start({ fetch: pooled });
    web.on = freeze(A);
    const all = Promise.all(Array.from({ length: 200 }, (_, i) => db.put(`key ${i}`, '', singly())));
    expect(await timed(all)).toMatchObject({ code: 'OK', ms: 600 });
  });

  test('is left within a short deadline, and by callers that cancel first', async () => {
    const [db, cancelling] = [await start(), await start()];
    web.on = freeze(A);
    expect(await timed(db.get('a', { timeoutMs: 150 }))).toMatchObject({ code: 'OK' });
    const aborter = new AbortController();
    setTimeout(() => aborter.abort(), 300);
    expect(await timed(cancelling.get('a', { signal: aborter.signal }))).toMatchObject({ code: 'CANCELLED' });
    expect(await timed(cancelling.get('a'))).toMatchObject({ code: 'OK', ms: 0 });
  });

  test('is left in the middle of a response', async () => {
    const db = await start();
    const init = { headers: { 'content-type': 'application/proto' } };
    web.on = (request) =>
      request.url === A && request.method === 'Get' ? new Response(new ReadableStream(), init) : freeze(A)(request);
    expect(await timed(db.get('a'))).toMatchObject({ code: 'OK', ms: 600 });
  });

  test('is left in a background tab, whose timers fire once a second', async () => {
    const db = await start();
    const { setTimeout: schedule } = globalThis;
    const throttled = (callback: () => void, ms: number) => schedule(callback, Math.max(ms, 1_000));
    vi.spyOn(globalThis, 'setTimeout').mockImplementation(throttled as typeof setTimeout);
    web.on = freeze(A);
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OK', ms: 3_000 });
  });

  test('makes a write ambiguous, whatever the other nodes respond', async () => {
    const db = await start();
    web.on = (request) => freeze(A)(request) ?? refusal('QUORUM_UNAVAILABLE');
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  });
});

describe('slowness', () => {
  test('of one node moves an operation after 2 s', async () => {
    const db = await start();
    web.on = (request) => (request.method === 'Check' ? undefined : freeze(A)(request));
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OK', ms: 2_000 });
  });

  test.each([[[A, B, C]], [[A]]])(
    'of all of %j causes few retries, and the late response counts',
    async (endpoints) => {
      const db = await start({ endpoints });
      web.on = ({ identity }, serve) => identity && after(9_000, serve);
      expect(await timed(db.put('a', '1', { ifAbsent: true }))).toMatchObject({ code: 'OK', ms: 9_000 });
      expect(writes().length).toBeLessThanOrEqual(3);
      expect(await timed(db.put('a', '2', { ifAbsent: true }))).toMatchObject({ code: 'ALREADY_EXISTS', ms: 9_000 });
    },
  );

  test.each([
    [10_000, 5_000],
    [60_000, 12_000],
  ])('of a transaction that may be queued, with a timeout of %d ms, moves it after %d ms', async (timeoutMs, ms) => {
    const db = await start();
    web.on = (request) => (request.method === 'Txn' ? (freeze(A)(request) ?? refusal('PERMISSION_DENIED')) : undefined);
    const outcome = await timed(db.transact((tx) => tx.get('a'), { timeoutMs }));
    expect(outcome).toMatchObject({ code: 'PERMISSION_DENIED', ms });
  });

  test('of an upload or a download causes no retry', async () => {
    const db = await start();
    web.on = ({ identity }, serve) => identity && after(8_000, serve);
    expect(await timed(db.put('a', new Uint8Array(1 << 20)))).toMatchObject({ code: 'OK', ms: 8_000 });
    web.on = async (_, serve) => {
      const whole = serve();
      const chunks = [...new Uint8Array(await whole.arrayBuffer())];
      const pull = async (stream: ReadableStreamDefaultController<Uint8Array>) => {
        await new Promise((resolve) => setTimeout(resolve, 500));
        if (chunks.length === 0) stream.close();
        else stream.enqueue(new Uint8Array(chunks.splice(0, 1)));
      };
      return new Response(new ReadableStream({ pull }), whole);
    };
    expect(await timed(db.get('warm'))).toMatchObject({ code: 'OK', ms: 4_500 });
    expect(new Set(web.urls)).toEqual(new Set([A]));
  });

  test('of the link causes no health checks once it is known', async () => {
    web.on = (_, serve) => after(500, serve);
    const db = await NoriClient.connect({ endpoints: [A, B], clusterId: CLUSTER_ID, fetch: web.fetch });
    await timed(db.get('a'));
    web.requests.length = 0;
    await timed(db.get('a'));
    expect(web.methods).toEqual(['Get']);
  });

  test('of the client itself causes no retry', async () => {
    const db = await start();
    web.on = (_, serve) => after(610, serve);
    const written = db.put('a', '1');
    await vi.advanceTimersByTimeAsync(500);
    // The timers fire in their order, but three seconds late.
    const now = performance.now.bind(performance);
    vi.spyOn(performance, 'now').mockImplementation(() => now() + 3_000);
    expect(await timed(written)).toMatchObject({ code: 'OK' });
    expect(new Set(web.urls)).toEqual(new Set([A]));
  });
});

describe('QUORUM_UNAVAILABLE', () => {
  test('of an isolated node fails no call', async () => {
    const db = await start();
    web.on = ({ url }) => (url === A ? refusal('QUORUM_UNAVAILABLE') : undefined);
    await db.put('a', '1');
    await db.put('a', '2');
    expect(writtenTo()).toEqual([A, B, B]);
  });

  test('fails a call when the other nodes report it too or are down, and not the calls after recovery', async () => {
    const db = await start();
    web.on = ({ url }) => (url === C ? noResponse() : refusal('QUORUM_UNAVAILABLE'));
    const message = expect.stringMatching(/a\.example, https:..b\.example: scripted \w+; No response.*c\.example/);
    expect(await timed(db.put('a', '1'))).toEqual({ code: 'QUORUM_UNAVAILABLE', message, ms: 0 });
    web.on = undefined;
    await db.put('a', '1');
  });

  const notServing = () => new Response(new Uint8Array([8, 2]), { headers: { 'content-type': 'application/proto' } });

  test.each([[[A, B, C]], [[A]]])('is reported without delay if none of %j is ready', async (endpoints) => {
    const db = await start({ endpoints });
    // A node without a leader holds a request for 4 s.
    web.on = ({ method }) => (method === 'Check' ? notServing() : after(4_100, () => refusal('QUORUM_UNAVAILABLE')));
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'QUORUM_UNAVAILABLE', ms: 4_100 });
    expect(writtenTo()).toEqual([A]);
  });

  test('is not reported if the cluster recovers just after a node that was cut off has refused', async () => {
    const db = await start();
    const readyMs = Date.now() + 4_800;
    const headers = { 'content-type': 'application/proto', 'norikv-quorum': 'lost' };
    web.on = ({ method }) => {
      if (Date.now() >= readyMs) return undefined;
      if (method === 'Check') return new Response(new Uint8Array([8, 1]), { headers });
      return after(4_100, () => refusal('QUORUM_UNAVAILABLE'));
    };
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OK' });
  });

  test.each([
    ['all', -1],
    ['all but the second', 1],
  ])('fails no call if %s of the pooled connections to a balancer lead to an isolated node', async (_, healthy) => {
    // A request takes the first idle connection. New connections reach a healthy node.
    const refusedMs = Date.now() + 4_000;
    const pool: { isBusy: boolean; isIsolated: boolean }[] = [];
    const pooled = async (url: string, init: RequestInit) => {
      const connection =
        pool.find(({ isBusy }) => !isBusy) ?? pool[pool.push({ isBusy: true, isIsolated: false }) - 1]!;
      const { isIsolated } = Object.assign(connection, { isBusy: true });
      try {
        // The client does not read this response to its end, which closes the connection.
        if (url.endsWith('WatchCluster')) pool.splice(pool.indexOf(connection), 1);
        else if (isIsolated && url.endsWith('Check')) return notServing();
        else if (isIsolated) return await after(refusedMs - Date.now(), () => refusal('QUORUM_UNAVAILABLE'));
        return await web.fetch(url, init);
      } finally {
        setTimeout(() => (connection.isBusy = false));
      }
    };
    const db = await start({ endpoints: [A], fetch: pooled });
    // Frees the first connections, so that the pool has no more than the client closes at once.
    await vi.advanceTimersByTimeAsync(10);
    await timed(Promise.all(Array.from({ length: 8 }, () => db.get('a'))));
    await vi.advanceTimersByTimeAsync(10);
    for (const [at, connection] of pool.entries()) connection.isIsolated = at !== healthy;
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OK' });
  });

  test.each([2_600, Number.POSITIVE_INFINITY])('a slow node is left if another is ready after %d ms', async (ms) => {
    const db = await start();
    const readyMs = Date.now() + ms;
    web.on = (request) => {
      if (request.method !== 'Check') return freeze(A)(request);
      return Date.now() < readyMs ? notServing() : undefined;
    };
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OK', ms: ms === 2_600 ? 2_750 : 5_000 });
  });

  test('is requested from a node that is not ready if the others are silent, also on a slow link', async () => {
    web.on = (_, serve) => after(400, serve);
    const db = await NoriClient.connect({ endpoints: [A, B], clusterId: CLUSTER_ID, fetch: web.fetch });
    await timed(db.get('a'));
    await vi.runAllTimersAsync();
    web.requests.length = 0;
    web.on = (request) =>
      freeze(A)(request) ?? (request.method === 'Check' ? notServing() : refusal('QUORUM_UNAVAILABLE'));
    const read = db.get('a');
    await vi.advanceTimersByTimeAsync(2_100);
    expect(web.requests.filter(({ method }) => method === 'Get').map(({ url }) => url)).toEqual([A, B]);
    expect(await timed(read)).toMatchObject({ code: 'QUORUM_UNAVAILABLE' });
  });

  test('is not final while another node may recover', async () => {
    const db = await start({ endpoints: [A, B] });
    web.on = ({ url }) => refusal(url === A ? 'QUORUM_UNAVAILABLE' : 'UNAVAILABLE');
    setTimeout(() => (web.on = undefined), 3_000);
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OK' });
  });
});

describe('with all nodes down', () => {
  test('only a write that may have been sent is ambiguous, and the error names every node', async () => {
    const db = await start();
    web.on = noResponse;
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    const { code, message, ms } = await timed(db.put('a', '1'));
    expect([code, ms > 9_000, writtenTo()]).toEqual(['UNAVAILABLE', true, [A]]);
    for (const url of [A, B, C]) expect(message).toContain(`No response from ${url}`);
  });

  test('a refused connection on Node.js shows that a write was not sent', async () => {
    // `fetch` needs real timers. The clocks stand still, so the client finds nothing overdue.
    vi.useRealTimers().useFakeTimers({ toFake: ['Date', 'performance'] });
    const headers = {
      'content-type': 'application/proto',
      'norikv-cluster-id': CLUSTER_ID,
      'norikv-revision': PROTOCOL_REVISION,
      connection: 'close',
    };
    const server = createServer((_, response) => response.writeHead(200, headers).end()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const db = await NoriClient.connect({ endpoints: `127.0.0.1:${(server.address() as AddressInfo).port}` });
    await db.get('a').finally(() => once(server.close(), 'close'));
    const aborter = new AbortController();
    const failing = db.put('a', '1', { signal: aborter.signal }).catch((error: unknown) => error);
    const { fetch } = globalThis;
    // The second request is the probe of the retry.
    vi.spyOn(globalThis, 'fetch').mockImplementation((url, init) => {
      if (String(url).endsWith('Get')) aborter.abort();
      return fetch(url, init);
    });
    expect(await failing).toMatchObject({ code: 'CANCELLED', details: { attempts: [{ code: 'UNAVAILABLE' }] } });
  });
});

describe('the queue', () => {
  test('refuses operations and bytes beyond its limits, and has room again when calls end', async () => {
    const db = await start({ pendingOperationsMax: 2, pendingBytesMax: 100 });
    const full = { code: 'RESOURCE_EXHAUSTED', ms: 0 };
    expect(await timed(db.getMany(['a', 'b', 'c']))).toMatchObject({
      ...full,
      message: expect.stringMatching(/^3 keys/),
    });
    expect(web.requests).toEqual([]);
    web.on = silence;
    const first = db.put('a', 'x'.repeat(60));
    expect(await timed(db.put('b', 'x'.repeat(60)))).toMatchObject(full);
    const second = db.get('b');
    expect(await timed(db.get('c'))).toMatchObject(full);
    await timed(Promise.allSettled([first, second]));
    web.on = undefined;
    await Promise.all([db.put('a', 'x'.repeat(60)), db.get('b')]);
  });

  test('starts no request for a call whose deadline passed while it waited', async () => {
    const db = await NoriClient.connect({ endpoints: A, timeoutMs: 50, fetch: web.fetch });
    web.on = silence;
    const all = Promise.allSettled(Array.from({ length: 500 }, () => db.put('a', '1', singly())));
    await vi.advanceTimersByTimeAsync(50);
    await all;
    expect(web.requests.length).toBeLessThan(100);
  });

  test('withdraws a write that is cancelled, times out or meets close while it waits', async () => {
    const db = await start({ endpoints: A });
    web.on = silence;
    const aborter = new AbortController();
    const all = Promise.allSettled([
      Promise.all(Array.from({ length: 64 }, () => db.get('a', singly()))),
      db.put('a', '1', { signal: aborter.signal }),
      db.put('a', '1', { timeoutMs: 50 }),
      db.put('a', '1'),
    ]);
    await vi.advanceTimersByTimeAsync(100);
    aborter.abort();
    await db.close();
    await vi.advanceTimersByTimeAsync(0);
    const codes = ['CLIENT_CLOSED', 'CANCELLED', 'DEADLINE_EXCEEDED', 'CLIENT_CLOSED'];
    expect(await all).toMatchObject(codes.map((code) => ({ reason: { code } })));
    expect([writes(), vi.getTimerCount()]).toEqual([[], 0]);
  });
});

describe('an overloaded node', () => {
  test('gets the retries of a call at growing intervals (rule 24)', async () => {
    const db = await start();
    web.on = () => (writes().length <= 4 ? refusal('RESOURCE_EXHAUSTED', undefined, 500) : undefined);
    expect(await timed(db.put('k', ''))).toMatchObject({ code: 'OK', ms: 500 + 1_000 + 2_000 + 2_000 });
    expect(new Set(writtenTo())).toEqual(new Set([A]));
  });

  test('gets only as many copies as the budget allows, which successes refill (rule 24)', async () => {
    const db = await start();
    const copiesOf = async (count: number) => {
      web.requests.length = 0;
      web.on = (request) => (request.method === 'Put' ? silence(request) : undefined);
      await timed(Promise.allSettled(Array.from({ length: count }, () => db.put('k', '', singly()))));
      return writes().length - count;
    };
    expect([await copiesOf(64), await copiesOf(2)]).toEqual([128, 0]);
    for (let i = 0; i < 11; i++) await db.get('k');
    expect(await copiesOf(2)).toBe(1);
  });
});
