// Keys-only scans, counts and the steps of range deletes.
import { fromBinary } from '@bufbuild/protobuf';
import { decodeTxnRequest, OPERATION_KIND, ScanRequestSchema } from 'norikv-protocol';
import { expect, test } from 'vitest';
import type { ScanEntry, ScanKey } from '../src/index.js';
import { errorDetail, type FakeNode, type ReceivedRow } from './support/fake-node.js';
import { connect, failure, startNode, text, until } from './support/harness.js';

const keyOf = (i: number): string => `k${String(i).padStart(4, '0')}`;

const filled = async (keys: number) => {
  const node = await startNode();
  const writer = await connect(node);
  await Promise.all(Array.from({ length: keys }, (_, i) => writer.put(keyOf(i), 'value')));
  node.rows.length = 0;
  return { node, db: await connect(node) };
};

const scansOf = ({ rows }: FakeNode) =>
  rows.filter(({ kind }) => kind === OPERATION_KIND.scan).map(({ scan }) => fromBinary(ScanRequestSchema, scan));

/** A node whose range deletes have a step for each count. A step is the number of those before it. */
const deleting = async (...counts: number[]) => {
  const node = await startNode();
  node.onTxn = ({ deleteRange }) => {
    const at = deleteRange!.step?.[0] ?? 0;
    const nextStep = at + 1 < counts.length ? Uint8Array.of(at + 1) : undefined;
    return { ok: true, reads: [], writes: [], deleted: counts[at]!, nextStep };
  };
  return { node, db: await connect(node) };
};

const stepOf = ({ txn }: ReceivedRow): number => decodeTxnRequest(txn).deleteRange!.step?.[0] ?? 0;

test('a keys-only scan asks for large pages, and returns only keys', async () => {
  const { node, db } = await filled(2);
  const found: ScanKey[] = [];
  for await (const entry of db.scan({ keysOnly: true })) found.push(entry);
  expect(found).toStrictEqual([0, 1].map((i) => ({ key: new TextEncoder().encode(keyOf(i)) })));
  expect(scansOf(node)).toMatchObject([{ keysOnly: true, limit: 10_000 }]);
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
  const { node, db } = await deleting(0, 1);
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

test('each step of a range delete is a write with the range, and a retry keeps its sequence', async () => {
  const { node, db } = await deleting(0, 1000, 0, 7);
  node.onRow = () => (node.rows.length === 2 ? errorDetail('COMMIT_TIMEOUT') : undefined);
  expect(await db.deleteRange({ prefix: 'k', gt: 'k1', lte: 'k5' })).toBe(1007);
  expect(node.rows.map((row) => [stepOf(row), row.sequence])).toEqual([0, 1, 1, 2, 3].map((at) => [at, at + 1]));
  for (const { kind, txn } of node.rows) {
    const { prefix, start, startExclusive, end, endInclusive } = decodeTxnRequest(txn).deleteRange!;
    expect([kind, startExclusive, endInclusive]).toEqual([OPERATION_KIND.txn, true, true]);
    expect([prefix, start, end].map(text)).toEqual(['k', 'k1', 'k5']);
  }
});

test('an abort stops a stalled deletePrefix with its count, and leaves nothing in flight', async () => {
  const { node, db } = await deleting(0, 1000, 7);
  node.onRow = (row) => (stepOf(row) === 2 ? 'silence' : undefined);
  const aborted = new AbortController();
  const failed = failure(db.deletePrefix('k', { signal: aborted.signal }));
  await until(() => node.rows.length === 3);
  aborted.abort();
  expect(await failed).toMatchObject({ code: 'CANCELLED', details: { deleted: 1000 } });
  expect(db.stats().pending).toBe(0);
});

test.each([
  ['RESOURCE_EXHAUSTED', 'after deleting 9 keys'],
  ['OUTCOME_UNKNOWN', 'after deleting at least 9 keys'],
] as const)('a deletePrefix that fails with %s reports the count of its earlier steps', async (code, words) => {
  const { node, db } = await deleting(0, 4, 5, 21);
  node.onRow = (row) => (stepOf(row) === 3 ? errorDetail(code) : undefined);
  const error = await failure(db.deletePrefix('k'));
  expect(error).toMatchObject({ code, message: expect.stringContaining(words), details: { deleted: 9 } });
});
