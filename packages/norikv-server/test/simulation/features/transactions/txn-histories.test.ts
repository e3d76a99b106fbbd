// The model of histories must accept right ones and reject wrong ones.
import { readFileSync } from 'node:fs';
import { checkLinearizability, UNKNOWN } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ViewReader } from '../views/view-reader.js';
import { checkHistory, TXN_MODEL, TxnHistories } from './txn-histories.js';

/** Recorded by the simulation: after a stall, about twenty operations on three keys return at once. */
const RECORDED = readFileSync(new URL('stalled-history.jsonl', import.meta.url), 'utf8');

const revive = (_: string, value: unknown): unknown => (value === 'unknown' ? UNKNOWN : (value ?? undefined));
const parse = (text: string) =>
  text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line, revive));

test('a history with twenty concurrent operations is decided in few steps', () => {
  expect(checkLinearizability(TXN_MODEL, parse(RECORDED), { stepsMax: 1000 }).result).toBe('linearizable');
});

test('a snapshot is placed among the stalled writes of one group and the later writes of another', () => {
  const version = (index) => ({ term: 1, index });
  const put = (key, index, callAt, returnAt) => ({
    process: index,
    input: { tag: 't', id: index, request: 'put', txn: { writes: [{ kind: 'put', key, value: `${index}` }] } },
    output: { kind: 'written', version: version(index) },
    callAt,
    returnAt,
  });
  const sees = Object.entries({ a: 1, b: 123 }).map(([key, at]) => ({ key, value: `${at}`, version: version(at) }));
  const history = [
    put('a', 1, 0, 1),
    { process: 0, input: { tag: 't', id: 0, request: 'snapshot', sees, txn: {} }, callAt: 2, returnAt: 200 },
    ...Array.from({ length: 24 }, (_, at) => [put('a', 2 + at, 3 + at, 100), put('b', 100 + at, 3 + at, 3.5 + at)]),
  ];
  expect(checkHistory(history.flat()).result).toBe('linearizable');
});

test('a read of a value that was never written is a violation', () => {
  const wrong = RECORDED.replace('"reads":[{"value":"17000"', '"reads":[{"value":"16000"');
  expect(checkLinearizability(TXN_MODEL, parse(wrong)).result).toBe('not-linearizable');
});

test('a read reveals the version of a write whose outcome is unknown', () => {
  const put = { tag: 'h', id: 1, request: 'put', txn: { writes: [{ kind: 'put', key: 'a', value: '1' }] } } as const;
  const get = (at: number, index: number) =>
    ({
      process: 1,
      input: { tag: 'h', id: at, request: 'get', txn: { reads: ['a'] } },
      output: { kind: 'value', value: '1', version: { term: 1, index } },
      callAt: at,
      returnAt: at,
    }) as const;
  const verdictOn = (secondIndex: number): string =>
    checkLinearizability(TXN_MODEL, [
      { process: 0, input: put, output: UNKNOWN, callAt: 0 },
      get(2, 5),
      get(3, secondIndex),
    ]).result;
  expect([verdictOn(5), verdictOn(6)]).toEqual(['linearizable', 'not-linearizable']);
});

const version = (value) => ({ term: 1, index: Number(value) });
const has = (key, value) => ({ key, value, version: version(value) });
const lacks = (...keys) => ({ keys, count: 0 });
const put = (key, value, ttlMs = 0) => ({ kind: 'put', key, value, ttlMs });
const remove = (key) => ({ kind: 'delete', key });
/** A snapshot or a run of a callback. Without a return, its outcome is unknown. */
const view = ([callAt, returnAt], sees, ...writes) => ({
  ...{ process: 1, callAt, returnAt, output: returnAt === undefined ? UNKNOWN : undefined },
  input: { tag: 'h', id: callAt, request: 'transact', sees, txn: { writes } },
});
const write = (at, ...writes) => view([at, at], [], ...writes);
const expiry = (at, key, id) => ({ process: 0, input: { tag: 'h', id, expires: key }, callAt: at, returnAt: at });
const plainGet = (at, key, output) => ({ ...write(at), input: { tag: 'h', txn: { reads: [key] } }, output });
const [A, B] = [put('a', '1'), put('b', '2')];
const [HAS_A, HAS_B] = [has('a', '1'), has('b', '2')];
const ADD = { kind: 'increment', key: 'a', by: 1 };

// Each row has a history, the span and writes of one more operation, and what that may and may not see.
test.each([
  ['a missed write', [write(1, A)], [2, 3], [], [HAS_A], [lacks('a')]],
  ['a write from after the opening', [write(3, A)], [1, 2], [], [lacks('a')], [HAS_A]],
  ['half of a transaction', [write(2, A, B)], [1, 3], [], [HAS_A, HAS_B], [HAS_A, lacks('b')]],
  ['a count of half of it', [write(2, A, B)], [1, 3], [], [lacks('a', 'b')], [{ keys: ['a', 'b'], count: 1 }]],
  ['a write without its predecessor', [write(2, A), write(3, B)], [1, 4], [], [HAS_B], [lacks('a'), HAS_B]],
  ['a read that is not repeatable', [write(2, A)], [1, 3], [], [HAS_A, HAS_A], [lacks('a'), HAS_A]],
  ['two versions of a value', [write(1, A)], [2, 3], [], [HAS_A], [HAS_A, { ...HAS_A, version: version(7) }]],
  [
    'an order that a plain get contradicts',
    [view([1, 9], [], A), write(3, B), plainGet(4, 'a', { kind: 'absent' })],
    ...[[2, 9], [], [HAS_A, HAS_B], [HAS_A, lacks('b')]],
  ],
  ['a lost update', [view([1, 3], [lacks('a')], A)], [2, 4], [put('a', '3')], [HAS_A], [lacks('a')]],
  ['write skew', [view([1, 3], [lacks('b')], A)], [2, 4], [B], [HAS_A], [lacks('a')]],
  ['a phantom', [view([1, 3], [lacks('a', 'b')], A)], [2, 4], [B], [{ keys: ['a', 'b'], count: 1 }], [lacks('a', 'b')]],
  ['the read-only anomaly', [view([1, 9], [lacks('a')], B), write(2, A)], [3, 4], [], [HAS_B], [HAS_A, lacks('b')]],
  [
    'a missed key that came and went',
    [write(2, A, B), write(3, remove('a'), remove('b'))],
    ...[[1, 4], [], [HAS_A, HAS_B], [lacks('a'), HAS_B]],
  ],
  [
    'an expiry inside a view',
    [write(1, put('a', '1', 2)), expiry(3, 'a', 1)],
    [2, 4],
    [],
    [HAS_A],
    [HAS_A, lacks('a')],
  ],
  ['an expired key', [write(1, put('a', '1', 2)), expiry(3, 'a', 1)], [4, 5], [], [lacks('a')], [HAS_A]],
  ['a second commit', [view([1], [], ADD)], [2, 3], [], [HAS_A], [has('a', '2')]],
  [
    'a late commit on outdated reads',
    [view([1], [lacks('a')], B), write(2, A), view([3, 3], [lacks('b')])],
    ...[[4, 5], [], [lacks('b')], [HAS_B]],
  ],
])('the checker rejects %s', (_, history, span, writes, right, wrong) => {
  const verdictOn = (sees) => checkLinearizability(TXN_MODEL, [...history, view(span, sees, ...writes)]).result;
  expect([verdictOn(right), verdictOn(wrong)]).toEqual(['linearizable', 'not-linearizable']);
});

test('a call follows an earlier return at the same virtual time', async () => {
  const histories = new TxnHistories({
    profile: { has: {} },
    clock: { monotonic: () => 1 },
    shared: { installed: new Map(), clocks: { ms: 0 } },
  });
  const send = (request, result) => histories.send({ send: async () => result }, histories.current, request);
  await send(A, { kind: 'written', version: version(1) });
  await send({ kind: 'get', key: 'a' }, { kind: 'absent' });
  expect(() => histories.check()).toThrow('Not strictly serializable');
});

test('only a transaction that may have committed lets a key outlive its TTL', async () => {
  const checkAfter = async (kind) => {
    let nowMs = 0;
    const sim = {
      profile: { has: { crossGroup: true } },
      clock: { monotonic: () => nowMs },
      shared: { installed: new Map(), clocks: { ms: 0 } },
    };
    const histories = new TxnHistories(sim);
    const send = (request, result) => histories.send({ send: async () => result }, histories.current, request);
    await send(put('a', '1', 10), { kind: 'written', version: version(1) });
    await send({ kind: 'txn', txn: { reads: ['a'], writes: [B] } }, { kind });
    nowMs = 100;
    await send({ kind: 'get', key: 'a' }, { kind: 'value', ...HAS_A });
    histories.check();
  };
  await checkAfter('unknown');
  await expect(checkAfter('failed')).rejects.toThrow('Not strictly serializable');
});

const scanned = async (returned, options) => {
  const scan = () => returned.map((key) => ({ key: Buffer.from(key) }));
  const reader = new ViewReader({ scan }, { tag: 'h', prefix: '', keys: ['a', 'b', 'c', 'd'] }, () => 0);
  await reader.scan({ prefix: '', ...options });
  return reader.sees;
};

test('a scan records the gaps that it has covered, and nothing beyond its limit', async () => {
  const found = { keys: ['b'], count: 1 };
  expect(await scanned(['b'], { lt: 'd' })).toEqual([lacks('a'), found, lacks('c')]);
  expect(await scanned(['b'], { reverse: true, limit: 1 })).toEqual([lacks('d', 'c'), found]);
});

test('a scan that repeats a key, goes back or leaves its range is a violation', async () => {
  for (const keys of ['aa', 'ba', 'ad'])
    await expect(scanned([...keys], { lt: 'd' })).rejects.toThrow('order or range');
});
