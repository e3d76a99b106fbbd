// The conformance suite tries every call in every SDK. These are the ways in which JavaScript passes on a context.
import { AsyncResource } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { KEEP } from '../../src/index.js';
import { KeyvNori } from '../../src/keyv.js';
import { connect, startNode } from '../support/harness.js';

const REFUSAL = { code: 'INVALID_ARGUMENT', message: expect.stringMatching(/Use tx.*db\.outside/) };

const start = async () => {
  const node = await startNode();
  return { node, db: await connect(node) };
};

test('a call is refused after an await, in a timer and in a thenable, and sends nothing', async () => {
  const { node, db } = await start();
  for (const work of [
    () => nextTurn().then(() => db.getJson('a')),
    () => new Promise((resolve) => setTimeout(() => resolve(db.putJson('a', 1)))),
    // biome-ignore lint/suspicious/noThenProperty: like a query builder
    () => ({ then: (resolve) => resolve(db.updateJson('a', () => 1)) }),
    () => db.liveMap(),
    () => db.watchCluster(),
  ]) {
    await expect(db.transact(work)).rejects.toMatchObject(REFUSAL);
  }
  expect(node.rows).toEqual([]);
});

test('other clients, other callers, a cache and work that outlives the function are not refused', async () => {
  const { node, db } = await start();
  const other = await connect(node);
  const asOtherCaller = AsyncResource.bind((call) => call());
  const ended = Promise.withResolvers<void>();
  const { later } = await db.transact(async () => {
    await other.put('other', '');
    await asOtherCaller(() => db.put('caller', ''));
    await new KeyvNori(db).set('cached', '');
    return { later: ended.promise.then(() => db.put('later', '')) };
  });
  // Another function is running when that work continues.
  await db.transact(() => {
    ended.resolve();
    return later;
  });
  expect(await db.count()).toBe(4);
});

test("a function stays guarded inside another client's function", async () => {
  const { node, db } = await start();
  const other = await connect(node);
  await expect(db.transact(() => other.transact(() => db.get('a')))).rejects.toMatchObject(REFUSAL);
  await expect(db.transact(() => other.outside(() => db.get('a')))).rejects.toMatchObject(REFUSAL);
});

test('a scan that is already open continues inside a function', async () => {
  const { db } = await start();
  await db.put('a', '');
  const scan = db.scan({ as: 'text' });
  expect(await db.transact(() => Array.fromAsync(scan))).toMatchObject([{ key: 'a' }]);
});

test('without an asynchronous context, a call before the first await is refused, and no other', async () => {
  const node = await startNode();
  const builtins = vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined);
  onTestFinished(() => builtins.mockRestore());
  const db = await connect(node);
  builtins.mockRestore();
  await expect(db.transact(() => db.get('a'))).rejects.toMatchObject(REFUSAL);
  const running = db.update('a', () => db.outside(() => db.get('b')).then(() => KEEP));
  await Promise.all([running, db.put('c', '')]);
});
