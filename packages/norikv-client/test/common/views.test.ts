// What snapshots and `transact` send, and when, in virtual time. sdk-views.e2e.test.ts of the server uses real nodes.

import { inspect } from 'node:util';
import { decodeTxnRequest, type TxnFields } from 'norikv-protocol';
import { describe, expect, test, vi } from 'vitest';
import { BaseClient } from '../../src/common/base-client.js';
import { unpooledRows } from '../../src/common/rows.js';
import { Transactions } from '../../src/common/transactions.js';
import { NoriError, type Transaction } from '../../src/index.js';
import { deferred, ScriptedClient, utf8, VERSION } from '../support/scripted-client.js';

const view = utf8('view');
const covered = { start: utf8('a'), end: utf8('b') };
const found = { value: utf8('1'), version: VERSION, expiresAtMs: 0 };
const served = ({ reads, openView }: TxnFields) => ({
  ok: true,
  reads: reads.map(() => found),
  writes: [],
  view: openView && view,
});
const never = () => new Promise(() => {});

/** Every key has the value 1, and every range has two pages of three keys. */
const start = () => {
  const runtime = new ScriptedClient();
  const txn = vi.fn(async (fields: TxnFields, _key: Uint8Array): Promise<object> => served(fields));
  const page = vi.fn(async (token: Uint8Array) => ({
    entries: [...'abc'].map((key) => ({ ...found, key: utf8(key) })),
    count: 3,
    nextToken: utf8(token.length > 0 ? '' : 'next'),
    covered,
    view,
  }));
  const db: BaseClient = Reflect.construct(BaseClient, [
    {
      scope: runtime.scope,
      rows: unpooledRows,
      traceparent: () => '',
      transactions: new Transactions(
        (key: Uint8Array, request: Uint8Array) => txn(decodeTxnRequest(request), key),
        unpooledRows,
        runtime.scope,
      ),
      get: async () => found,
      scanSource: () => ({ page, stop: () => {} }),
    },
  ]);
  const sent = () => txn.mock.calls.map(([fields]) => fields);
  const settled = async (call: Promise<unknown>, ms = 1) => {
    const outcome = call.catch((error) => error);
    await runtime.advance();
    await runtime.advance(ms);
    return outcome;
  };
  const commits = () => sent().filter(({ writes }) => writes.length > 0);
  const closes = () => sent().filter(({ closeView }) => closeView).length;
  return { db, runtime, txn, page, sent, settled, commits, closes };
};

describe('transact', () => {
  test('commits whatever the function returns, also an error', async () => {
    const { db, commits } = start();
    const error = new RangeError('wrong password');
    const login = (tx) => {
      tx.increment('failures');
      return error;
    };
    expect(await db.transact(login)).toBe(error);
    expect(commits()).toHaveLength(1);
  });

  test('gets of one tick share the request that opens the view, and are not repeated', async () => {
    const { db, sent } = start();
    await db.transact(async (tx) => {
      const [, first] = await Promise.all([tx.getJson('a'), tx.get('b'), tx.getMany(['a', 'c']), tx.count()]);
      first!.value.fill(0);
      Object.assign(first!.version!, { index: 9 });
      expect(await tx.getString('b')).toBe('1');
      const buffer = utf8('d');
      tx.put(buffer, buffer);
      buffer.fill(0);
      (await tx.get('d'))!.value.fill(0);
    });
    const keys = [...'abc'].map(utf8);
    expect(sent()).toMatchObject([
      { openView: 'transaction', reads: keys },
      {
        view,
        checks: keys.map((key) => ({ key, version: VERSION })),
        unchanged: [covered, covered],
        writes: [{ key: utf8('d'), value: utf8('d') }],
      },
    ]);
  });

  test('concurrent scans and gets open one view, and without writes there is no commit', async () => {
    const { db, sent, txn } = start();
    await db.transact((tx) => Promise.all([tx.count({ prefix: 'p' }), tx.get('a'), tx.count()]));
    expect(sent()).toMatchObject([{ openView: 'transaction', scanPrefix: utf8('p') }, { view }]);
    expect(txn.mock.calls.map(([, key]) => [...key])).toEqual([[112], [97]]);
  });

  test('an opening counts the runs, and names the latest conflict for 2 s', async () => {
    const { db, runtime, txn, page, sent, settled } = start();
    const work = async (tx: Transaction) => tx.put('c', `${await tx.getString('a')}${await tx.count({ prefix: 'p' })}`);
    const hints = () => sent().flatMap(({ openView, run, contended }) => (openView ? [[run, contended?.[0]]] : []));
    page.mockRejectedValueOnce(new NoriError('CONFLICT', 'changed'));
    const rejections = [{ ok: false, reason: 'check', index: 0 }];
    txn.mockImplementation(async (fields) => (fields.writes.length > 0 && rejections.pop()) || served(fields));
    await settled(db.transact(work));
    await settled(db.transact(work), 2_000);
    await settled(db.transact(work));
    await runtime.advance();
    const [a, p] = utf8('ap');
    expect(hints()).toEqual([
      [1, undefined],
      [2, p],
      [3, a],
      [1, a],
      [1, undefined],
    ]);
    const written = sent().flatMap(({ openView, hasWritten }) => (openView ? [hasWritten === true] : []));
    expect(written).toEqual([false, false, true, false, false]);
  });

  test('a range of one key opens the view with a get, which needs only one leader', async () => {
    const { db, sent } = start();
    await db.transact((tx) => tx.get('a', { withExpiry: true }));
    expect(sent()).toMatchObject([{ openView: 'transaction', reads: [utf8('a')] }]);
  });

  test('a scan that is left early depends only on its first page, and ends with the function', async () => {
    const { db, commits } = start();
    const { scan, tx } = await db.transact(async (tx) => {
      const scan = tx.scan();
      tx.delete((await scan.next()).value!.key);
      return { scan, tx };
    });
    expect(commits()).toMatchObject([{ unchanged: [covered] }]);
    for (const use of [() => scan.next(), () => tx.get('a'), () => tx.count(), async () => tx.put('a', '')]) {
      await expect(use()).rejects.toThrow(/after its transaction ended/);
    }
  });

  test('a conflict reruns even if it is wrapped or not awaited, but a thrown CONFLICT does not', async () => {
    const { db, txn, settled, commits } = start();
    const conflict = new NoriError('CONFLICT', 'changed');
    for (const read of [
      (tx: Transaction) => tx.get('a').catch(() => Promise.reject(new Error('wrapped'))),
      (tx: Transaction) => void tx.getJson('a').catch(() => {}),
    ]) {
      txn.mockClear().mockRejectedValueOnce(conflict);
      let runs = 0;
      const work = async (tx: Transaction) => {
        tx.putJson('b', ++runs);
        await read(tx);
      };
      expect(await settled(db.transact(work))).toBeUndefined();
      expect(commits()).toMatchObject([{ writes: [{ value: utf8('2') }] }]);
    }
    await expect(db.transact(() => Promise.reject(conflict))).rejects.toBe(conflict);
  });

  test('a failed check ends the call only if the gets were current', async () => {
    const { db, txn, settled, commits } = start();
    txn.mockImplementation(async (fields) => {
      if (fields.writes.length === 0) return served(fields);
      // At first both checks fail, and then only the function's own.
      const index = commits().length === 1 ? 0 : fields.checks.findIndex(({ kind }) => kind === 'absent');
      return { ok: false, reason: 'check', index };
    });
    const call = db.transact(async (tx) => {
      tx.check({ key: `item:${await tx.getString('next')}`, absent: true });
      tx.put('next', '2');
    });
    expect(await settled(call)).toMatchObject({ code: 'ALREADY_EXISTS', details: { key: 'item:1' } });
    expect(commits()).toHaveLength(2);
  });

  test('a function that outlasts its view learns of the limit, although its commit only reports a range', async () => {
    const { db, txn, settled } = start();
    const changed = { ok: false, reason: 'changed', index: 0 };
    txn.mockImplementation(async (fields) => (fields.writes.length > 0 ? changed : served(fields)));
    const work = vi.fn(never).mockImplementationOnce(async (tx) => tx.putJson('n', await tx.count({ prefix: 'p' })));
    expect(await settled(db.transact(work, { timeoutMs: 100 }), 100)).toMatchObject({
      code: 'DEADLINE_EXCEEDED',
      message: expect.stringMatching(/limit of 10 s/),
      details: { key: 'p' },
    });
  });

  test('a write that follows a read that was not awaited prevents the commit', async () => {
    const { db, settled, commits } = start();
    const call = db.transact((tx) => {
      tx.put('debit', '1');
      tx.get('credit')
        .then(() => tx.put('credit', '2'))
        .catch(() => {});
    });
    expect(await settled(call)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(commits()).toEqual([]);
  });

  test.each(['DEADLINE_EXCEEDED', 'CANCELLED', 'CLIENT_CLOSED'])(
    '%s permanently ends a stalled function',
    async (code) => {
      const { db, runtime, settled, sent } = start();
      const [controller, stall] = [new AbortController(), deferred<void>()];
      const work = (tx: Transaction) => {
        tx.put('a', '');
        return stall.promise;
      };
      const call = db.transact(work, { signal: controller.signal });
      if (code === 'CANCELLED') controller.abort();
      if (code === 'CLIENT_CLOSED') runtime.scope.close();
      expect(await settled(call, 10_000)).toMatchObject({ code });
      stall.resolve();
      await runtime.advance(1);
      expect(sent()).toEqual([]);
    },
  );

  test('the result of a commit outranks the deadline and a late use of tx', async () => {
    const { db, txn, runtime } = start();
    const [commit, handle] = [deferred<object>(), deferred<Transaction>()];
    txn.mockReturnValueOnce(commit.promise);
    const call = db.transact((tx) => {
      tx.put('a', '');
      handle.resolve(tx);
    });
    await runtime.advance();
    await runtime.advance(10_000);
    await expect((await handle.promise).get('a')).rejects.toThrow(/ended/);
    commit.resolve({ ok: true });
    expect(await call).toBeUndefined();
  });

  test('no commit is sent that the deadline would interrupt', async () => {
    const { db, txn, runtime, settled, commits } = start();
    const rejected = { ok: false, reason: 'check', index: 0 };
    txn.mockImplementation(async (fields) =>
      fields.openView ? served(fields) : new Promise((resolve) => runtime.clock.setTimer(400, () => resolve(rejected))),
    );
    const call = db.transact(async (tx) => tx.putJson('b', await tx.getJson('busy')), { timeoutMs: 1000 });
    expect(await settled(call, 2000)).toMatchObject({
      code: 'DEADLINE_EXCEEDED',
      details: { key: 'busy' },
    });
    expect(commits()).toHaveLength(2);
  });

  test('a read that the function starts and does not need fails nothing', async () => {
    const { db, settled, commits } = start();
    const starts = [
      (tx) => tx.getJson('a'),
      (tx) => tx.get('n'),
      (tx) => tx.get('a', { withExpiry: true }),
      (tx) => tx.page({ prefix: 'a', limit: 5 }),
      (tx) => tx.count({ prefix: 'a' }),
      (tx) => tx.scan({ prefix: 'a' }),
      (tx) => Array.fromAsync(tx.scan({ prefix: 'a' })),
      async (tx) => tx.get(`user:${await tx.getString('a')}`),
    ];
    for (const startRead of starts) {
      const work = (tx) => {
        tx.increment('n');
        startRead(tx);
      };
      expect(await settled(db.transact(work), 10)).toBeUndefined();
    }
    expect(commits()).toHaveLength(starts.length);
  });

  test('a write that follows such reads fails the run', async () => {
    const { db, settled, commits } = start();
    const copy = async (tx) => tx.putJson('c', await tx.getJson(`user:${await tx.getString('a')}`));
    const work = (tx) => {
      tx.delete('b');
      copy(tx).catch(() => {});
    };
    expect(await settled(db.transact(work), 10)).toMatchObject({
      message: expect.stringContaining('tx was used after'),
    });
    expect(commits()).toEqual([]);
  });

  test('a result that stands for unfinished work commits nothing', async () => {
    const { db, runtime, settled, commits } = start();
    const later = () => new Promise((resolve) => runtime.clock.setTimer(5, resolve));
    function* credit(tx) {
      yield tx.put('credit', '');
    }
    async function* creditLater(tx) {
      yield* credit(tx);
    }
    for (const rest of [credit, creditLater, (tx) => [later().then(() => tx.put('credit', ''))]]) {
      const call = db.transact((tx) => {
        tx.put('debit', '');
        return rest(tx);
      });
      expect(await settled(call, 10)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    }
    expect(commits()).toEqual([]);
  });

  test.each([false, true])('a read that fails at the deadline reports its cause (caught: %s)', async (isCaught) => {
    const { db, page, runtime, settled } = start();
    const details = { attempts: [{ code: 'NOT_LEADER' }] };
    const error = new NoriError('DEADLINE_EXCEEDED', 'No leader was found', details);
    page.mockImplementation(() => new Promise((_, reject) => runtime.clock.setTimer(101, () => reject(error))));
    const call = db.transact((tx) => (isCaught ? tx.count().catch(never) : tx.count()), { timeoutMs: 100 });
    expect(await settled(call, 200)).toMatchObject({ message: expect.stringContaining('No leader'), details });
  });

  test('a read that is used without await commits nothing', async () => {
    const { db, commits } = start();
    for (const misuse of [
      (tx: Transaction) => ({ ...tx.getJson('a'), seen: true }),
      (tx: Transaction) => `${tx.getString('a')}`,
      (tx: Transaction) => (tx.count() as never) >= 100,
    ]) {
      await expect(db.transact((tx) => tx.putJson('a', misuse(tx)))).rejects.toThrow(/Add await/);
    }
    expect(commits()).toEqual([]);
  });

  test('any use of the result of an increment as a value commits nothing, even if the error is caught', async () => {
    const { db, commits } = start();
    for (const misuse of [
      (_, id) => `${id}`,
      (_, id) => id > 100,
      (_, id) => BigInt(id),
      (_, id) => id.toString(36),
      (_, { value }) => value,
      (_, id) => JSON.stringify([id]),
      (tx, id) => tx.putJson('a', { nested: [{ id }] }),
      (tx, id) => tx.put('a', id),
      (tx, id) => tx.increment('a', { by: id }),
    ]) {
      const work = async (tx) => (async () => misuse(tx, await tx.increment('n')))().catch(() => {});
      await expect(db.transact(work)).rejects.toThrow(/To number records/);
    }
    await expect(db.transact((tx) => structuredClone(tx.increment('n')))).rejects.toThrow(/could not be cloned/);
    expect(commits()).toEqual([]);
  });

  test('the result of an increment may be awaited, logged and returned, and is then undefined', async () => {
    const { db } = start();
    class Receipt {
      constructor(readonly id: unknown) {}
    }
    const cyclic = (id) => {
      const node = { id, self: {} };
      return Object.assign(node, { self: node });
    };
    for (const wrap of [
      (id) => id,
      (id) => Promise.all([id, 1]),
      (id) => ({ a: [{ id }], b: new Map([['id', id]]), c: new Receipt(id), d: utf8('bytes') }),
      cyclic,
    ]) {
      const work = async (tx) => wrap(await tx.increment('n'));
      expect(await db.transact(work)).toStrictEqual(await wrap(undefined));
    }
    let leaked: unknown;
    const work = (tx: Transaction) => {
      leaked = tx.increment('n');
      inspect(leaked);
      return leaked;
    };
    expect((await db.transact(work, { withVersions: true })).result).toBeUndefined();
    expect(JSON.stringify({ leaked })).toBe('{}');
  });

  test('a run may test the result of a touch', async () => {
    const { db, commits } = start();
    await db.transact(async (tx) => {
      if (!(await tx.touch('a', { ttlMs: 1000 }))) tx.put('a', 'fresh');
    });
    expect(commits()).toMatchObject([{ writes: [{ kind: 'touch' }] }]);
  });

  test('a bound or a condition is never dropped silently', async () => {
    const { db } = start();
    await db.transact((tx) => {
      tx.increment('n', { min: 0 });
      expect(() => tx.increment('n', { max: 0 })).toThrow(/Read first/);
      expect(() => tx.delete('n')).toThrow(/Read first/);
      expect(() => tx.put('a', '', { ifAbsent: true } as never)).toThrow(/ifAbsent/);
      expect(() => tx.check(undefined as never)).toThrow(/must be an object/);
    });
    await expect(db.transact(never, { retries: 1 } as never)).rejects.toThrow(/retries/);
  });
});

test('a bound must have the prefix, but may be unset or beyond the other one', async () => {
  const { db, page } = start();
  for (const range of [
    { prefix: 'a:', gte: '5' },
    { prefix: 'a:', lt: 'b' },
  ]) {
    await expect(db.count(range)).rejects.toThrow('lacks the prefix');
  }
  expect(page).not.toHaveBeenCalled();
  await db.count({ prefix: 'a', gte: undefined, lt: undefined });
  for (const range of [{ gt: undefined }, { gte: '' }, { lt: '' }, { gt: 'b', lte: 'a' }])
    expect(await db.count(range)).toBe(6);
  await db.count({ gt: 'a', lt: 'a' });
  await db.count({ prefix: 'a\u00e9', gt: '', lt: 'a\u00ea' });
  await db.count({ prefix: Uint8Array.of(1, 255), lt: Uint8Array.of(2) });
});

test('instanceof accepts the errors of another copy of the package, but a subclass only its own', async () => {
  vi.resetModules();
  const copy = await import('../../src/common/errors.js');
  class Special extends NoriError {}
  expect(copy.NoriError).not.toBe(NoriError);
  const errors = [
    new copy.NoriError('INTERNAL', ''),
    new Special('INTERNAL', ''),
    new Error(''),
    { code: '' },
    null,
    1,
  ];
  expect(errors.map((each) => each instanceof NoriError)).toEqual([true, true, false, false, false, false]);
  expect(errors.map((each) => each instanceof Special)).toEqual([false, true, false, false, false, false]);
});

describe('a snapshot', () => {
  test('refuses reads outside its prefix', async () => {
    const { db } = start();
    const snapshot = await db.snapshot({ prefix: 'a' });
    await Promise.all([snapshot.get('a'), snapshot.count({ prefix: 'ab' }), snapshot.count({ gt: 'a1', lt: 'a2' })]);
    for (const read of [snapshot.getMany(['a', 'b']), snapshot.count(), snapshot.count({ gte: 'a' }), snapshot.page()])
      await expect(read).rejects.toThrow("outside the snapshot's prefix");
    await expect(db.snapshot({ prefix: 7 } as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  });

  test('is closed if it arrives after an abort, and with its client', async () => {
    const { db, runtime, settled, closes } = start();
    const controller = new AbortController();
    const opening = db.snapshot({ signal: controller.signal });
    controller.abort();
    expect(await settled(opening)).toMatchObject({ code: 'CANCELLED' });
    expect(closes()).toBe(1);
    const snapshot = await db.snapshot();
    runtime.scope.close();
    expect(closes()).toBe(2);
    await expect(snapshot.get('a')).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  });

  test('is renewed for a slow consumer, but not when it is idle or abandoned', async () => {
    const { db, runtime, sent } = start();
    const renewalsIn = async (minutes: number) => {
      const before = sent().length;
      await runtime.advance(minutes * 60_000);
      return sent().length - before;
    };
    const snapshot = await db.snapshot();
    await snapshot.count();
    expect(await renewalsIn(5)).toBe(0);
    const scan = snapshot.scan();
    for (const [minutes, renewals] of [
      [20, 80],
      [20, 80],
      [25 * 60, 24 * 240],
    ]) {
      await scan.next();
      expect(await renewalsIn(minutes)).toBe(renewals);
    }
  });
});
