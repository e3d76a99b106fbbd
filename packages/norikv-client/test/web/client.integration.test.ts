// The web client against a fake cluster with injected faults, in faked time.
import { type ContextManager, context, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { NoriError } from '../../src/common/errors.js';
import { NoriClient, type NoriClientOptions } from '../../src/web.js';
import { FakeWeb, noResponse, refusal, silence, type WebRequest } from '../support/fake-web.js';
import { settled, timed } from './timed.js';

const [A, B] = ['http://a.example', 'https://b.example/kv'];

const start = async (on?: FakeWeb['on'], options: Partial<NoriClientOptions> = {}) => {
  const web = new FakeWeb();
  web.on = on;
  return { web, db: await NoriClient.connect({ endpoints: A, fetch: web.fetch, ...options }) };
};

const failure = async (promise: Promise<unknown>): Promise<NoriError> =>
  promise.then(
    () => expect.unreachable('should have failed'),
    (error) => error,
  );

/** Like `failure`, but advances the faked timers. */
const failureInTime = (promise: Promise<unknown>): Promise<NoriError> => failure(settled(promise));

const writes = ({ requests }: FakeWeb): WebRequest[] => requests.filter(({ identity }) => identity !== undefined);

/** Injects a fault into the first matching request. */
const once = (matches: (request: WebRequest) => boolean, then: NonNullable<FakeWeb['on']>): FakeWeb['on'] => {
  let isDone = false;
  return (request, serve) => {
    if (isDone || !matches(request)) return undefined;
    isDone = true;
    return then(request, serve);
  };
};
const isWrite = ({ identity }: WebRequest): boolean => identity !== undefined;

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

test('puts, gets and deletes values', async () => {
  const { db } = await start();
  const { version } = await db.put('a', 'one');
  expect(await db.get('a')).toEqual({ value: new TextEncoder().encode('one'), version });
  expect((await db.get('a'))!.value.buffer.byteLength).toBe(3);
  await db.put('j', '{"n":1}');
  expect([await db.getString('a'), await db.getJson('j'), await db.getString('b')]).toEqual([
    'one',
    { n: 1 },
    undefined,
  ]);
  expect(await failure(db.put('a', 'two', { ifAbsent: true }))).toMatchObject({
    name: 'NoriError',
    code: 'ALREADY_EXISTS',
    details: { current: version },
  });
  expect(await db.delete('a')).toMatchObject({ deleted: true });
  expect(await db.delete('a')).toMatchObject({ deleted: false });
  expect(await db.get('a')).toBeUndefined();
});

test('scans many pages and reads many keys in order, in few requests', async () => {
  const { web, db } = await start(undefined, { timeoutMs: 100_000 });
  const keys = Array.from({ length: 1100 }, (_, i) => `key ${10_000 + i}`);
  await Promise.all(keys.map((key) => db.put(key, key)));
  // The writes share one probe.
  expect(web.methods.filter((method) => method === 'Get')).toHaveLength(1);
  const found: string[] = [];
  for await (const { key, value } of db.scan({ prefix: 'key ' })) {
    expect(value).toEqual(key);
    found.push(new TextDecoder().decode(key));
  }
  expect(found).toEqual(keys);
  const values = await db.getMany(['no such key', ...keys], { snapshot: false });
  expect(values.map((each) => each && new TextDecoder().decode(each.value))).toEqual([undefined, ...keys]);
  expect(web.methods.filter((method) => method === 'Batch')).toHaveLength(10);
});

test('rejects invalid arguments by name without sending a request', async () => {
  const { web, db } = await start();
  for (const [promise, message] of [
    [db.get(''), /key is empty/],
    [db.put('a', 5 as never), /value must be a string or a Uint8Array, not number; use String/],
    [db.put('a', new ArrayBuffer(1) as never), /wrap it in new Uint8Array/],
    [db.put('a', 'b', { ttlMs: 0 }), /ttlMs is 0/],
    [db.get('a', { timeoutMs: -1 }), /timeoutMs is -1/],
    [db.get('a', { signal: {} as never }), /signal must be/],
    [db.getMany('a' as never), /array of keys/],
    [db.getMany([], { maxStaleness: 1 } as never), /maxStalenessMs/],
    [db.put('a', 'b', { ifabsent: true } as never), /Did you mean ifAbsent/],
    [db.put('a', 'b', {}, { ttlMs: 1 } as never), /too many arguments/],
    [db.delete('a', { version: {} } as never), /ifVersion/],
    [db.update('a', () => '', { ifAbsent: true } as never), /no option "ifAbsent"/],
    [NoriClient.connect({ endpoints: A, clusterId: 'abc' }), /32 hex digits/],
    [NoriClient.connect({ endpoints: A, clusterID: 'abc' } as never), /Did you mean clusterId/],
    [NoriClient.connect({ endpoints: A, pendingBytesMax: 0 }), /pendingBytesMax is 0/],
  ] as const) {
    expect(await failure(promise)).toMatchObject({ code: 'INVALID_ARGUMENT', message: expect.stringMatching(message) });
  }
  expect(() => db.scan({ limit: -1 })).toThrow(/limit is -1/);
  expect(() => db.scan({ start: 'a' } as never)).toThrow(/gte/);
  expect(web.requests).toEqual([]);
});

test('every request of an operation names the span that was active at its call', async () => {
  const { web, db } = await start();
  await db.get('a');
  // Like a browser's context manager, this one keeps the span only until the first `await`.
  let active = ROOT_CONTEXT;
  context.setGlobalContextManager({ active: () => active, disable: () => {} } as unknown as ContextManager);
  onTestFinished(() => context.disable());
  const span = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), traceFlags: 1 };
  active = trace.setSpanContext(ROOT_CONTEXT, span);
  const [scan, ...others] = [db.scan(), db.update('a', () => '1'), db.getMany(['b']), db.delete('c')] as const;
  active = ROOT_CONTEXT;
  await Promise.all([scan.next(), ...others]);
  const traceparent = `00-${span.traceId}-${span.spanId}-01`;
  expect(web.requests.map(({ headers }) => headers.traceparent)).toEqual([
    undefined,
    ...new Array(5).fill(traceparent),
  ]);
});

describe('the cache option', () => {
  const cacheOption = async () => {
    const fetch = vi.fn(new FakeWeb().fetch);
    await (await start(undefined, { fetch })).db.get('a');
    return (fetch.mock.calls[0]![1] as { cache?: string }).cache;
  };

  test('is no-store, except in a page and in a runtime that rejects it', async () => {
    expect(await cacheOption()).toBe('no-store');
    vi.stubGlobal('location', { href: 'https://app.example/' });
    expect(await cacheOption()).toBeUndefined();
    vi.unstubAllGlobals();
    vi.stubGlobal(
      'Request',
      class {
        constructor() {
          throw new Error('The cache field is not implemented');
        }
      },
    );
    expect(await cacheOption()).toBeUndefined();
  });

  test('may make Next.js throw during a build, and that error reaches the caller unchanged', async () => {
    const dynamic = Object.assign(new Error('Dynamic server usage'), { digest: 'DYNAMIC_SERVER_USAGE' });
    const { db } = await start(() => Promise.reject(dynamic), { endpoints: [A, B] });
    await expect(db.get('a')).rejects.toBe(dynamic);
    await expect(db.put('a', '1')).rejects.toBe(dynamic);
  });
});

describe('endpoints', () => {
  test('are URLs or host:port, and also paths in a page', async () => {
    const asked = async (endpoints: NoriClientOptions['endpoints']) => {
      const { web, db } = await start(noResponse, { endpoints });
      await failureInTime(db.get('a'));
      return [...new Set(web.urls)].sort();
    };
    expect(await asked(['db1', 'HTTP://a:1/, https://b/kv/', new URL('http://c')])).toEqual([
      'http://a:1',
      'http://c',
      'http://db1:7447',
      'https://b/kv',
    ]);
    await expect(asked('/kv')).rejects.toThrow(/"\/kv" is not the URL/);
    vi.stubGlobal('location', { href: 'https://app.example/page?x' });
    expect(await asked('/kv')).toEqual(['https://app.example/kv']);
  });

  test.each(['redis://a', 'http//a', 'http://me:secret@a', 'http://a/?b', 'http://', [], undefined])(
    '%s is rejected',
    async (endpoints) => {
      await expect(NoriClient.connect({ endpoints: endpoints as never })).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(/^endpoints/),
      });
    },
  );

  test('fail over immediately and stay with the working one', async () => {
    vi.spyOn(Math, 'random').mockReturnValue(0);
    const { web, db } = await start(({ url }) => (url === A ? noResponse() : undefined), { endpoints: [A, B] });
    await db.put('a', 'one');
    expect(await db.getString('a')).toBe('one');
    expect(web.urls.filter((url) => url === A)).toHaveLength(1);
    expect(web.urls.slice(-2)).toEqual([B, B]);
  });
});

describe('a write', () => {
  test('whose response is lost is retried with the same idempotency key and applied once', async () => {
    const lost = once(isWrite, (_, serve) => {
      serve();
      return noResponse();
    });
    const { web, db } = await start(lost);
    await settled(db.put('a', 'one', { ifAbsent: true }));
    await db.put('b', 'two');
    const sent = writes(web).map(({ identity }) => identity!);
    expect(sent.map(({ sequence, floor }) => [sequence, floor])).toEqual([
      [1n, 1n],
      [1n, 1n],
      [2n, 2n],
    ]);
    expect(sent.map(({ ageMs }) => ageMs > 0n)).toEqual([false, true, false]);
    expect(new Set(sent.map(({ clientId }) => Buffer.from(clientId).toString('hex'))).size).toBe(1);
    expect(sent[0]!.clientId).toHaveLength(16);
  });

  test.each([
    ['COMMIT_TIMEOUT', 'OUTCOME_UNKNOWN'],
    ['UNAVAILABLE', 'UNAVAILABLE'],
    ['NOT_LEADER', 'NOT_LEADER'],
  ] as const)('that always gets %s ends with %s', async (code, expected) => {
    const { web, db } = await start((request) => (isWrite(request) ? refusal(code) : undefined));
    const error = await failureInTime(db.put('a', 'one'));
    expect(error.code).toBe(expected);
    expect(error.details.attempts).toHaveLength(writes(web).length);
    expect(writes(web).length).toBeGreaterThan(1);
  });

  test('without a response fails with OUTCOME_UNKNOWN at its deadline', async () => {
    const { db } = await start((request) => (isWrite(request) ? silence(request) : undefined));
    const { code, ms } = await timed(db.put('a', 'one'));
    expect([code, ms >= 10_000, ms <= 10_200]).toEqual(['OUTCOME_UNKNOWN', true, true]);
  });

  test('is retried after RESOURCE_EXHAUSTED only if the node gives a delay', async () => {
    const full = once(isWrite, () => refusal('RESOURCE_EXHAUSTED', undefined, 20));
    await settled((await start(full)).db.put('a', 'one'));
    const { db } = await start((request) => (isWrite(request) ? refusal('RESOURCE_EXHAUSTED') : undefined));
    expect(await failure(db.put('a', 'one'))).toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  });
});

describe('a request blocked by the browser', () => {
  test('fails within three seconds, before any write is sent, and names the likely cause', async () => {
    vi.stubGlobal('location', { href: 'https://app.example/' });
    const { web, db } = await start(noResponse, { endpoints: 'http://127.0.0.1:7447' });
    const error = await timed(db.put('a', 'one'));
    expect(error.code).toBe('UNAVAILABLE');
    expect(error.ms).toBeLessThanOrEqual(3_000);
    expect(error.message).toMatch(/Failed to fetch.*--allowed-origins https:\/\/app\.example/);
    expect(writes(web)).toEqual([]);
  });

  test('names mixed content as the cause only where it applies', async () => {
    vi.stubGlobal('location', { href: 'https://app.example/' });
    const { db } = await start(noResponse);
    expect((await failureInTime(db.get('a'))).message).toMatch(/TLS proxy/);
    const own = await start(noResponse, { endpoints: '/kv' });
    expect((await failureInTime(own.db.get('a'))).message).not.toMatch(/allowed-origins|TLS/);
    vi.unstubAllGlobals();
    expect((await failureInTime(db.get('a'))).message).not.toMatch(/allowed-origins|TLS/);
  });
});

describe('proxies', () => {
  test('that cannot reach a node are retried', async () => {
    const badGateway = vi.fn(() => new Response('<html>', { status: 502 }));
    const { web, db } = await start(once(isWrite, badGateway));
    await settled(db.put('a', 'one'));
    expect(badGateway).toHaveBeenCalledOnce();
    expect(writes(web).map(({ identity }) => identity!.sequence)).toEqual([1n, 1n]);
    expect(await db.getString('a')).toBe('one');
  });

  test.each([500, 200])(
    'that replace the response to a write with HTTP %i leave its outcome unknown',
    async (status) => {
      const { db } = await start(
        once(isWrite, (_, serve) => {
          serve();
          return new Response('socket hang up', { status });
        }),
      );
      expect(await failure(db.put('a', 'one'))).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
      expect(await db.getString('a')).toBe('one');
    },
  );

  test('that reject a request are quoted without a retry', async () => {
    const { web, db } = await start(() => new Response('Who are you?', { status: 401 }));
    expect(await failure(db.put('a', 'one'))).toMatchObject({
      code: 'UNAVAILABLE',
      message: 'http://a.example responded with HTTP 401: Who are you?',
    });
    expect(web.methods).toEqual(['Get']);
  });

  test('and unrelated servers are distinguished from nodes', async () => {
    const page = { headers: { 'content-type': 'text/html' } };
    const { db } = await start(() => new Response('<html>', page));
    expect((await failure(db.get('a'))).message).toBe(
      "http://a.example responded with HTTP 200. This is not a node's client port (7447 by default)",
    );
  });
});

describe('edge functions, where one client serves many requests,', () => {
  test('do not queue behind the calls of other requests', async () => {
    const { web, db } = await start(silence);
    const others = Promise.allSettled(Array.from({ length: 100 }, (_, i) => db.get('a', { timeoutMs: 5000 + i })));
    await vi.advanceTimersByTimeAsync(0);
    expect(web.running).toBe(64);
    web.on = undefined;
    expect(await db.get('a')).toBeUndefined();
    await db.close();
    await others;
  });

  test('may be stopped during a write without holding back the floor', async () => {
    const { web, db } = await start(once(isWrite, silence));
    void db.put('a', 'one');
    await vi.advanceTimersByTimeAsync(0);
    expect(writes(web)).toHaveLength(1);
    vi.clearAllTimers();
    vi.setSystemTime(Date.now() + 60_000);
    await db.put('b', 'two');
    expect(writes(web)[1]!.identity).toMatchObject({ sequence: 2n, floor: 2n });
  });
});

describe('fails immediately', () => {
  test('an aborted operation', async () => {
    const { db } = await start((request) =>
      request.method === 'Get' && !isWrite(request) ? silence(request) : undefined,
    );
    const aborter = new AbortController();
    const { signal } = aborter;
    const all = [db.get('a', { signal }), db.scan({ signal }).next(), db.getMany(['b', 'c'], { signal })].map(failure);
    aborter.abort('enough');
    for (const error of await Promise.all(all)) expect(error).toMatchObject({ code: 'CANCELLED', cause: 'enough' });
    expect(await failure(db.get('a', { signal }))).toMatchObject({ code: 'CANCELLED' });
  });

  test('the operations pending at close', async () => {
    const { web, db } = await start();
    await db.get('a');
    web.on = silence;
    const all = [db.get('a'), db.put('a', 'one')].map(failure);
    await vi.advanceTimersByTimeAsync(0);
    expect(writes(web)).toHaveLength(1);
    await db.close();
    expect((await Promise.all(all)).map(({ code }) => code)).toEqual(['CLIENT_CLOSED', 'OUTCOME_UNKNOWN']);
    expect(await failure(db.get('a'))).toMatchObject({ code: 'CLIENT_CLOSED' });
  });
});

describe('after a suspend that stopped timers and the monotonic clock', () => {
  const HOUR_MS = 3_600_000;
  const sleep = () => vi.setSystemTime(Date.now() + HOUR_MS);

  test('a response that arrived in the meantime is used', async () => {
    let wake = () => {};
    const { db } = await start(async (_, serve) => {
      await new Promise<void>((resolve) => (wake = resolve));
      return serve();
    });
    const found = db.get('a');
    await vi.advanceTimersByTimeAsync(10);
    sleep();
    await vi.advanceTimersByTimeAsync(1_000);
    wake();
    expect(await found).toBeUndefined();
  });

  test('an overdue operation fails within about a second', async () => {
    const { db } = await start(silence);
    const error = failure(db.get('a'));
    await vi.advanceTimersByTimeAsync(10);
    sleep();
    await vi.advanceTimersByTimeAsync(1_200);
    expect((await error).code).toBe('DEADLINE_EXCEEDED');
  });

  test('a retried write reports its true age', async () => {
    const lost = once(isWrite, () => {
      sleep();
      return noResponse();
    });
    const { web, db } = await start(lost, { timeoutMs: 2 * HOUR_MS });
    const written = db.put('a', 'one');
    await vi.advanceTimersByTimeAsync(5_000);
    await written;
    expect(writes(web)[1]!.identity!.ageMs).toBeGreaterThanOrEqual(BigInt(HOUR_MS));
  });
});
