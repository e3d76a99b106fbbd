import { OPERATION_KIND } from 'norikv-protocol';
import { expect, test } from 'vitest';
import type { GetResult } from '../../src/index.js';
import { errorDetail } from '../support/fake-node.js';
import { connect, failure, startNode, text } from '../support/harness.js';

const increment = (entry: GetResult | undefined): string => String(Number(text(entry?.value) ?? 0) + 1);
const never = (): Promise<string> => new Promise(() => {});

const start = async () => {
  const node = await startNode();
  return { node, db: await connect(node), puts: () => node.rows.filter(({ kind }) => kind === OPERATION_KIND.put) };
};

test('a key that is deleted during the function is read again as absent', async () => {
  const { db, puts } = await start();
  await db.put('n', '7');
  const deleting = async (entry: GetResult | undefined) => {
    await db.outside(() => db.delete('n'));
    return increment(entry);
  };
  expect(text((await db.update('n', deleting, { ttlMs: 5000 })).value)).toBe('1');
  expect(puts().at(-1)).toMatchObject({ ifAbsent: true, ttlMs: 5000 });
});

test('a function that throws or returns no value writes nothing', async () => {
  const { db, puts } = await start();
  // The function's own conflict must not start another round.
  const thrown = Object.assign(new Error('mine'), { code: 'VERSION_MISMATCH' });
  expect(await failure(db.update('k', () => Promise.reject(thrown)))).toBe(thrown);
  const invalid = [
    ...[undefined, null, 1].map((result) => db.update('k', () => result as never)),
    ...[undefined, Number.NaN, { roles: new Set() }].map((result) => db.updateJson('k', () => result)),
    db.update('k', 'value' as never),
    db.update('k', never, { ttlMs: 0 }),
  ];
  for (const error of await Promise.all(invalid.map(failure))) expect(error.code).toBe('INVALID_ARGUMENT');
  expect(puts()).toEqual([]);
});

test('a JSON write stores any value, whatever the key holds', async () => {
  const { db } = await start();
  await db.putJson('flag', { percent: 10 });
  const audit = { by: 'job', ...(await db.get('flag', { as: 'json' })) };
  await db.putJson('audit', audit);
  await db.updateJson('flag', () => false, { ttlMs: null });
  expect([await db.getJson('flag'), await db.getJson('audit')]).toEqual([false, audit]);
});

test('an unknown outcome is not repeated', async () => {
  const { node, db, puts } = await start();
  node.onRow = ({ kind }) => (kind === OPERATION_KIND.put ? errorDetail('OUTCOME_UNKNOWN') : undefined);
  expect((await failure(db.update('k', increment))).code).toBe('OUTCOME_UNKNOWN');
  expect(puts()).toHaveLength(1);
});

test('the deadline and the signal also end a function that does not return', async () => {
  const { node, db, puts } = await start();
  expect((await failure(db.update('k', never, { signal: AbortSignal.abort() }))).code).toBe('CANCELLED');
  expect(node.rows).toEqual([]);
  expect((await failure(db.update('k', never, { timeoutMs: 50 }))).code).toBe('DEADLINE_EXCEEDED');
  const controller = new AbortController();
  const aborting = () => {
    setImmediate(() => controller.abort());
    return never();
  };
  expect((await failure(db.update('k', aborting, { signal: controller.signal }))).code).toBe('CANCELLED');
  expect(puts()).toEqual([]);
});
