// The rows of an atomic batch, and the key of its error. The conformance suite checks its results on real nodes.
import { OPERATION_KIND } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { errorDetail } from './support/fake-node.js';
import { connect, failure, startNode } from './support/harness.js';

const { put, delete: remove } = OPERATION_KIND;
const expiresAtMs = Date.UTC(2090, 0, 1);

test('a batch with any keys and expiries is one group of rows, and a single put is one row', async () => {
  const node = await startNode();
  const db = await connect(node);
  const results = await db.batch([
    { type: 'put', key: '{a}', value: '1', keepTtl: true },
    { type: 'put', key: '{b}', value: '2', expiresAtMs },
    { type: 'delete', key: '{c}' },
  ]);
  await db.put('{a}', '3', { keepTtl: true });
  await db.put('{b}', '4', { expiresAtMs });
  const version = expect.any(Object);
  expect(results).toEqual([{ version }, { version }, { version, deleted: false }]);
  expect(node.rows).toMatchObject([
    { kind: put, sequence: 1, atomicCount: 3, keepTtl: true },
    { kind: put, sequence: 1, ttlMs: 0, expiresAtMs },
    { kind: remove, sequence: 1 },
    { kind: put, sequence: 2, atomicCount: 0, keepTtl: true },
    { kind: put, sequence: 3, ttlMs: 0, expiresAtMs },
  ]);
});

test.each([
  [0, 'a'],
  [2, 'c'],
  [3, undefined],
  [undefined, undefined],
])('with the write index %s, the error of a batch or transaction has the key %s', async (writeIndex, key) => {
  const message = 'The key exists (write 1)';
  const db = await connect(await startNode({ onRow: () => errorDetail('ALREADY_EXISTS', { message, writeIndex }) }));
  const writes = [...'abc'].map((each) => ({ type: 'delete', key: each }) as const);
  for (const call of [() => db.batch(writes), () => db.txn({ writes })]) {
    const { details } = await failure(call());
    expect(details.key).toBe(key);
    expect(Object.keys(details)).toEqual(['attempts']);
  }
});
