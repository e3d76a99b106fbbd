// Keys-only scans, counts and prefix deletes. The scripted node ignores their request fields.
import { fromBinary } from '@bufbuild/protobuf';
import { OPERATION_KIND, ScanRequestSchema } from 'norikv-protocol';
import { expect, test } from 'vitest';
import type { NoriClientOptions, ScanKey } from '../src/index.js';
import { errorDetail, type FakeNode } from './support/fake-node.js';
import { connect, failure, startNode, text, until } from './support/harness.js';

const keyOf = (i: number): string => `k${String(i).padStart(4, '0')}`;

const filled = async (keys: number, options: Partial<NoriClientOptions> = {}) => {
  const node = await startNode();
  const writer = await connect(node);
  await Promise.all(Array.from({ length: keys }, (_, i) => writer.put(keyOf(i), 'value')));
  node.rows.length = 0;
  return { node, db: await connect(node, options) };
};

const scansOf = ({ rows }: FakeNode) =>
  rows.filter(({ kind }) => kind === OPERATION_KIND.scan).map(({ scan }) => fromBinary(ScanRequestSchema, scan));

test('a keys-only scan asks for large pages, and returns only keys', async () => {
  const { node, db } = await filled(2);
  const found: ScanKey[] = [];
  for await (const entry of db.scan({ keysOnly: true })) found.push(entry);
  expect(found).toStrictEqual([0, 1].map((i) => ({ key: new TextEncoder().encode(keyOf(i)) })));
  expect(scansOf(node)).toMatchObject([{ keysOnly: true, forDelete: false, limit: 10_000 }]);
  expect(() => db.scan({ keysOnly: 'yes' as never })).toThrow('keysOnly must be true or false');
});

test('concurrent calls of next get the entries in order, and none after return', async () => {
  const { db } = await filled(1100);
  const scan = db.scan();
  const calls: Promise<IteratorResult<ScanEntry, void>>[] = [];
  const take = async (): Promise<void> => {
    while (calls.length < 1050) await calls[calls.push(scan.next()) - 1];
  };
  await Promise.all([take(), take(), take()]);
  expect((await Promise.all(calls)).map(({ value }) => text(value?.key))).toEqual(calls.map((_, i) => keyOf(i)));
  expect(await Promise.all([scan.return(), scan.next()])).toMatchObject([{ done: true }, { done: true }]);
});

test('count adds up its pages, and can be cancelled', async () => {
  const { node, db } = await filled(1100);
  expect(await db.count({ prefix: 'k', consistency: 'stale' })).toBe(1100);
  expect(scansOf(node)[0]).toMatchObject({ countOnly: true, limit: 0, consistency: 3 });
  const aborted = new AbortController();
  const failed = failure(db.count({ signal: aborted.signal }));
  aborted.abort();
  expect((await failed).code).toBe('CANCELLED');
});

test('mistaken arguments send nothing', async () => {
  const { node, db } = await filled(1);
  const calls: [method: 'count' | 'deletePrefix', args: unknown[], message: string][] = [
    ['deletePrefix', [''], '{ all: true }'],
    ['deletePrefix', [new Uint8Array(0), { all: false }], '{ all: true }'],
    ['deletePrefix', ['', { all: 'false' }], 'all must be true or false'],
    ['deletePrefix', [undefined, { all: true }], 'not undefined'],
    ['deletePrefix', [null], 'not null'],
    ['deletePrefix', [{ prefix: 'k' }], 'not object'],
    ['deletePrefix', ['k', { dryRun: true }], 'no option "dryRun"'],
    ['deletePrefix', ['k'.repeat(1025)], 'the limit is 1024'],
    ['count', ['k'], "count({ prefix: 'user:' })"],
    ['count', [{ prefx: 'k' }], 'no option "prefx"'],
  ];
  for (const [method, args, message] of calls) {
    const error = await failure(Reflect.apply(db[method], db, args));
    expect([error.code, error.message]).toEqual(['INVALID_ARGUMENT', expect.stringContaining(message)]);
  }
  expect(node.rows).toEqual([]);
  expect(await db.deletePrefix('', { all: true })).toBe(1);
});

test('a stalled deletePrefix holds three batches and three pages, and an abort leaves nothing in flight', async () => {
  const { node, db } = await filled(3100);
  node.onRow = ({ key }) => (text(key) === keyOf(300) ? 'silence' : undefined);
  const aborted = new AbortController();
  const failed = failure(db.deletePrefix('k', { signal: aborted.signal }));
  await until(() => db.stats().succeeded === 3 + 1023);
  expect([db.stats().pending, node.rows.length]).toEqual([1, 3 + 1024]);
  expect(scansOf(node)).toMatchObject(new Array(3).fill({ keysOnly: true, forDelete: true, consistency: 2 }));
  aborted.abort();
  expect(await failed).toMatchObject({ code: 'CANCELLED', details: { deleted: 1023 } });
  expect(db.stats().pending).toBe(0);
});

test('a failed deletePrefix reports its count, and a second call deletes the rest within a small queue', async () => {
  const { node, db } = await filled(30, { pendingOperationsMax: 10 });
  node.onRow = ({ key }) => (text(key) === keyOf(6) ? errorDetail('RESOURCE_EXHAUSTED') : undefined);
  const error = await failure(db.deletePrefix('k'));
  expect(error).toMatchObject({ code: 'RESOURCE_EXHAUSTED', details: { deleted: 9 } });
  expect(error.message).toContain('after deleting 9 keys');
  node.onRow = undefined;
  expect(await db.deletePrefix('k')).toBe(21);
});

test('a delete with an unknown outcome decides the code', async () => {
  const { node, db } = await filled(4);
  const results = { [keyOf(0)]: errorDetail('RESOURCE_EXHAUSTED'), [keyOf(1)]: errorDetail('OUTCOME_UNKNOWN') };
  node.onRow = ({ key }) => results[text(key)!];
  const { code, message } = await failure(db.deletePrefix('k'));
  expect([code, message]).toEqual(['OUTCOME_UNKNOWN', expect.stringContaining('at least 2 keys')]);
});
