// What `scan`, `count` and `getMany` send, and how they react to a lost snapshot, in virtual time. The conformance
// suite checks their results on real nodes.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Consistency, decodeTxnRequest, type TxnFields } from 'norikv-protocol';
import { describe, expect, test, vi } from 'vitest';
import { BaseClient } from '../../src/common/base-client.js';
import { unpooledRows } from '../../src/common/rows.js';
import type { ScanRange } from '../../src/common/scan-pages.js';
import { Transactions } from '../../src/common/transactions.js';
import { NoriError, type NoriErrorCode } from '../../src/index.js';
import { ScriptedClient, utf8, VERSION } from '../support/scripted-client.js';

const view = utf8('view');
const found = { value: utf8('1'), version: VERSION, expiresAtMs: 0 };
const covered = { start: utf8('a'), end: utf8('z') };
const error = (code: NoriErrorCode) => new NoriError(code, `scripted ${code}`);
const manyKeys = Array.from({ length: 1001 }, (_, at) => `k${at}`);

type PageRequest = ScanRange & { token: Uint8Array; limit: number; timeoutMs: number | undefined };

/** Every key has the value 1, and every range has the pages `abc` and `def`. */
const pageOf = ({ token, openSnapshot, countOnly }: PageRequest) => ({
  entries: countOnly ? [] : [...(token.length > 0 ? 'def' : 'abc')].map((key) => ({ ...found, key: utf8(key) })),
  count: countOnly ? 3 : 0,
  nextToken: utf8(token.length > 0 ? '' : 'next'),
  covered,
  ...(openSnapshot && { view }),
});
const served = ({ reads, openView, getMany }: TxnFields) => ({
  ok: true,
  reads: reads.map(() => found),
  writes: [],
  view: openView || getMany === 'keep' ? view : undefined,
});

const start = () => {
  const runtime = new ScriptedClient();
  const txn = vi.fn(async (fields: TxnFields, _timeoutMs: number): Promise<object> => served(fields));
  const page = vi.fn(async (request: PageRequest): Promise<object> => pageOf(request));
  const get = vi.fn(async (_key: unknown, _options: { consistency?: string }) => found);
  const db: BaseClient = Reflect.construct(BaseClient, [
    {
      scope: runtime.scope,
      rows: unpooledRows,
      traceparent: () => '',
      checkRoom: () => {},
      transactions: new Transactions(
        (_key, request, _isWrite, { timeoutMs }) => txn(decodeTxnRequest(request), timeoutMs),
        unpooledRows,
        runtime.scope,
      ),
      get,
      updateHost: () => ({ get, put: async () => found }),
      scanSource: (range, timeoutMs) => ({
        page: (token, limit) => page({ ...range, token, limit, timeoutMs }),
        stop: () => {},
        stopWith: () => () => {},
      }),
    },
  ]);
  const txns = () => txn.mock.calls.map(([fields]) => fields);
  const pages = () => page.mock.calls.map(([request]) => request);
  const closes = () => txns().filter(({ closeView }) => closeView).length;
  /** Fails the next requests in a snapshot with these codes. */
  const lose = (...codes: NoriErrorCode[]) => {
    const unlessLost = <Result>(inView: unknown, result: Result) =>
      inView && codes.length > 0 ? Promise.reject(error(codes.shift()!)) : Promise.resolve(result);
    page.mockImplementation((request) => unlessLost(request.view, pageOf(request)));
    txn.mockImplementation((fields) => unlessLost(fields.view && fields.reads.length, served(fields)));
  };
  return { db, runtime, txn, page, get, txns, pages, closes, lose };
};

const keysOf = async (scan: AsyncIterable<{ key: Uint8Array }>, into: string[] = []) => {
  for await (const { key } of scan) into.push(new TextDecoder().decode(key));
  return into.join('');
};

describe('the consistency level', () => {
  test.each([undefined, 'linearizable', 'lease'] as const)('%s is in every request of a call', async (consistency) => {
    const { db, get, txns, pages } = start();
    const options = { consistency };
    await db.txn({ reads: ['a'] }, options);
    await db.getMany(['a', 'b'], options);
    await db.snapshot(options);
    await db.transact(
      async (tx) => tx.putJson('n', [await tx.getJson('a'), await tx.getJson('b'), await tx.count()]),
      options,
    );
    await db.update('a', () => '', options);
    expect(txns().map((sent) => sent.consistency)).toEqual(
      new Array(6).fill(consistency === 'lease' ? 'lease' : undefined),
    );
    await db.count(options);
    expect(pages().map((sent) => sent.consistency)).toEqual(
      new Array(4).fill(Consistency[consistency === 'lease' ? 'LEASE' : 'LINEARIZABLE']),
    );
    expect(get.mock.calls).toMatchObject([[utf8('a'), options]]);
  });

  test('cannot be stale in a transaction, an update or a snapshot', async () => {
    const { db, get, txns, pages } = start();
    const stale = { consistency: 'stale' } as never;
    for (const call of [
      () => db.txn({ reads: ['a'] }, stale),
      () => db.transact(() => {}, stale),
      () => db.update('a', () => '', stale),
      () => db.snapshot(stale),
      () => db.count({ consistency: 'stale', snapshot: true }),
      () => db.getMany(['a', 'b'], { consistency: 'stale', snapshot: true }),
      () => db.getMany(['a', 'b'], { maxStalenessMs: 1 }),
    ])
      await expect(call()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect([txns(), pages(), get.mock.calls]).toEqual([[], [], []]);
  });
});

describe('a scan', () => {
  test('opens its snapshot with the first page, and closes it with the last', async () => {
    const { db, txns, pages } = start();
    expect(await keysOf(db.scan({ prefix: 'p' }))).toBe('abcdef');
    expect(pages()).toMatchObject([{ openSnapshot: true, limitIsTotal: false }, { view }]);
    expect(txns()).toMatchObject([{ closeView: true, view }]);
  });

  test('takes one request if its limit fits in a page', async () => {
    const { db, page, txns, pages } = start();
    page.mockImplementation(async (request) => ({ ...pageOf(request), view: undefined }));
    expect(await keysOf(db.scan({ limit: 3 }))).toBe('abc');
    expect([pages(), txns()]).toMatchObject([[{ openSnapshot: true, limitIsTotal: true }], []]);
    await expect(keysOf(db.scan({ limit: 1001 }))).rejects.toMatchObject({ code: 'INTERNAL' });
    expect(pages()[1]).toMatchObject({ limitIsTotal: false });
  });

  test('reads current data if it is stale, has opted out, or serves page', async () => {
    const { db, txns, pages } = start();
    await keysOf(db.scan({ snapshot: false }));
    await db.count({ consistency: 'stale' });
    await db.page();
    expect([pages().filter((sent) => sent.openSnapshot || sent.view), txns()]).toEqual([[], []]);
    await db.page({ snapshot: true });
    expect(pages().at(-1)).toMatchObject({ view });
  });

  test.each(['COMPACTED', 'UNAVAILABLE', 'DEADLINE_EXCEEDED'] as const)('has its last key after %s', async (code) => {
    const { db, pages, closes, lose } = start();
    lose(code);
    const keys: string[] = [];
    await expect(keysOf(db.scan(), keys)).rejects.toMatchObject({
      code,
      message: expect.stringMatching(/after details.lastKey.*snapshot: false.*scripted/),
      details: { lastKey: utf8('c') },
    });
    expect([keys.join(''), pages().map(({ timeoutMs }) => timeoutMs), closes()]).toEqual(['abc', [10_000, 10_000], 1]);
  });

  test('starts again if it has delivered nothing', async () => {
    const { db, page, lose } = start();
    lose('COMPACTED');
    page.mockRejectedValueOnce(error('COMPACTED'));
    page.mockImplementationOnce(async (request) => ({ ...pageOf(request), entries: [] }));
    expect(await keysOf(db.scan())).toBe('abcdef');
  });

  test('closes its snapshot after a break and an abort', async () => {
    const { db, page, closes } = start();
    page.mockImplementation((request) => (request.view ? new Promise(() => {}) : Promise.resolve(pageOf(request))));
    for await (const _ of db.scan()) break;
    expect(closes()).toBe(1);
    const controller = new AbortController();
    const scan = db.scan({ signal: controller.signal });
    await scan.next();
    controller.abort();
    expect(closes()).toBe(2);
    await expect(scan.next()).rejects.toMatchObject({ code: 'CANCELLED' });
    expect(closes()).toBe(2);
  });

  test('renews its snapshot for a stalled consumer, and closes it once the iterator is garbage', async () => {
    const { db, runtime, page, txns, closes } = start();
    page.mockImplementation(async (request) => ({ ...pageOf(request), nextToken: utf8('next') }));
    const held = [db.scan()];
    await held[0]!.next();
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc');
    collect();
    await runtime.advance(3_600_000);
    expect([txns().length, closes()]).toEqual([240, 0]);
    held.pop();
    await vi.waitFor(() => {
      collect();
      expect(closes()).toBe(1);
    });
    await runtime.advance(3_600_000);
    expect(txns()).toHaveLength(241);
  });

  test('renews its snapshot early while it is being consumed', async () => {
    const { db, runtime, page, txns } = start();
    page.mockImplementation(async (request) => ({ ...pageOf(request), nextToken: utf8('next') }));
    const scan = db.scan();
    await scan.next();
    await scan.next();
    await runtime.advance(1000);
    expect(txns()).toMatchObject([{ view, reads: [] }]);
    await scan.return();
  });

  test.each([true, false])('repeats a prefetch whose time the consumer has used (snapshot: %s)', async (snapshot) => {
    const { db, runtime, page, pages } = start();
    page.mockImplementationOnce(async (request) => pageOf(request));
    page.mockRejectedValueOnce(error('DEADLINE_EXCEEDED'));
    const scan = db.scan({ snapshot });
    await scan.next();
    runtime.pausedMs += 60_000;
    expect(await keysOf(scan)).toBe('bcdef');
    expect(pages().map((sent) => sent.view)).toEqual(snapshot ? [undefined, view, view] : new Array(3).fill(undefined));
  });

  test('lets timers run if its consumer blocks, and only then', async () => {
    const { db, runtime, page } = start();
    const entries = Array.from({ length: 100 }, () => ({ ...found, key: utf8('k') }));
    page.mockImplementation(async (request) => ({ ...pageOf(request), entries }));
    const takenBeforeTimers = async (blockMs: number) => {
      let taken = 0;
      const consume = async () => {
        for await (const _ of db.scan()) {
          taken++;
          runtime.pausedMs += blockMs;
        }
      };
      const consumed = consume();
      await new Promise(setImmediate);
      const early = taken;
      await runtime.advance(1000);
      await consumed;
      expect(taken).toBe(200);
      return early;
    };
    expect(await takenBeforeTimers(0)).toBe(200);
    expect(await takenBeforeTimers(12)).toBeLessThan(15);
  });
});

describe('a count', () => {
  test('starts again from zero, and gives a silent node a quarter of its timeout at first', async () => {
    const { db, pages, closes, lose } = start();
    lose('COMPACTED', 'UNAVAILABLE');
    expect(await db.count()).toBe(6);
    expect(pages().map(({ timeoutMs }) => timeoutMs)).toEqual([10_000, 2_500, 10_000, 2_500, 10_000, 10_000]);
    expect(closes()).toBe(3);
  });

  test('fails after a whole timeout, or if every snapshot is lost', async () => {
    const { db, lose } = start();
    for (const codes of [new Array(2).fill('UNAVAILABLE'), new Array(9).fill('COMPACTED')]) {
      lose(...codes);
      await expect(db.count()).rejects.toMatchObject({
        code: codes[0],
        message: expect.stringContaining('snapshot: false'),
      });
    }
  });
});

describe('a page', () => {
  test('repeats its cursor and limit for each response, and takes its cursors and order from the last', async () => {
    const { db, page, pages } = start();
    const cursors = [
      { cursor: 'early', previous: 'early' },
      { cursor: 'later', backward: true },
    ];
    page.mockImplementation(async (request) => ({ ...pageOf(request), ...cursors.shift() }));
    const { entries, ...rest } = await db.page({ cursor: 'saved', limit: 6, as: 'text' });
    expect([entries.map(({ key }) => key).join(''), rest]).toEqual(['fedcba', { cursor: 'later' }]);
    expect(pages()).toMatchObject(new Array(2).fill({ cursor: utf8('saved'), limit: 6 }));
  });

  test('takes a cursor that is missing from a query string, but not another type or an oversized one', async () => {
    const { db, pages } = start();
    for (const cursor of [0, {}, ['saved'], 'x'.repeat(4097)])
      await expect(db.page({ cursor } as never)).rejects.toThrow(/The cursor is not/);
    expect(pages()).toEqual([]);
    for (const cursor of [undefined, null, '']) await db.page({ cursor });
    expect(pages()).toMatchObject(new Array(6).fill({ cursor: utf8(''), limit: 100 }));
  });
});

describe('getMany', () => {
  test('is one transaction, or separate gets if it is stale or has opted out', async () => {
    const { db, get, txns } = start();
    const entry = { value: 1, version: VERSION };
    expect(await db.getMany(['a', 'b', 'a'], { as: 'json' })).toEqual([entry, entry, entry]);
    await db.getMany(['a', 'b'], { snapshot: false });
    await db.getMany(['a', 'b'], { consistency: 'stale' });
    expect(txns()).toMatchObject([{ reads: [...'aba'].map(utf8), getMany: 'last' }]);
    expect(get).toHaveBeenCalledTimes(4);
  });

  test('asks for no more keys than the last response has held, in the snapshot that the node has opened', async () => {
    const { db, txn, txns } = start();
    txn.mockImplementation(async (fields) => ({
      ...served(fields),
      reads: fields.reads.slice(0, 2).map(() => found),
      view,
    }));
    expect(await db.getMany([...'abcde'])).toHaveLength(5);
    expect(txns().map((sent) => [sent.reads, sent.getMany, sent.view])).toEqual([
      [[...'abcde'].map(utf8), 'last', undefined],
      [[...'cd'].map(utf8), 'keep', view],
      [[utf8('e')], 'last', view],
    ]);
  });

  test.each([0, 3])('fails if a response has %i results for two keys', async (count) => {
    const { db, txn } = start();
    txn.mockImplementation(async (fields) => ({ ...served(fields), reads: new Array(count).fill(found) }));
    await expect(db.getMany(['a', 'b'])).rejects.toMatchObject({ code: 'INTERNAL' });
  });

  test('of over 1,000 keys closes a lost snapshot, and starts again within its deadline', async () => {
    const { db, runtime, txn, closes, lose } = start();
    lose('COMPACTED', 'UNAVAILABLE');
    expect(await db.getMany(manyKeys)).toHaveLength(1001);
    const timeouts = txn.mock.calls.flatMap(([{ reads }, timeoutMs]) => (reads.length === 1 ? [timeoutMs] : []));
    expect([timeouts, closes()]).toEqual([[2_500, 2_500, 10_000], 2]);
    txn.mockImplementation(async (fields) => {
      if (fields.reads.length !== 1) return served(fields);
      runtime.pausedMs += 6_000;
      throw error('COMPACTED');
    });
    await expect(db.getMany(manyKeys)).rejects.toMatchObject({ code: 'COMPACTED' });
    expect(closes()).toBe(4);
  });
});
