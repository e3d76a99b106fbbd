import { expect, test, vi } from 'vitest';
import { EntryPacker, type PendingWrites } from '../../../src/core/proposals/entry-packer.js';
import { txnProposal } from '../../../src/core/proposals/proposal.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import type { WriteRequest } from '../../../src/ports/kv.js';
import { utf8 } from '../fixture.js';
import { check, deleteOf, requestOf, type TxnParts, touchOf } from '../txns.js';

const put = (key: string, value = 'v'): WriteRequest => ({
  operations: [
    {
      kind: 'put',
      key: utf8(key),
      value: utf8(value),
      ttlMs: 0,
      ifAbsent: false,
      ifVersion: undefined,
      tag: 0,
    },
  ],
  identity: undefined,
  deadlineMs: Number.POSITIVE_INFINITY,
  sink: { value: () => {}, absent: () => {}, written: () => {}, failed: () => {} },
  cancelled: false,
});

const txn = (parts: TxnParts): WriteRequest =>
  txnProposal(
    requestOf(parts),
    () => {},
    () => {},
  );

/** The requests of each entry. */
const pack = (requests: WriteRequest[]): WriteRequest[][] => {
  const pending: PendingWrites = new Map([[asGroupId(1), requests]]);
  const entries = new EntryPacker().pack(pending, {
    monotonicMs: 0,
    entryTimeMs: () => 0,
    allowance: () => Number.POSITIVE_INFINITY,
    taken: () => {},
  });
  return entries.map(({ context }) => context as WriteRequest[]);
};

test('thousands of writes to one group are split into small batches, in order (rule 24)', () => {
  const requests = Array.from({ length: 2000 }, (_, i) => put(`k${i}`));
  const packed: WriteRequest[] = [];
  while (packed.length < requests.length) {
    const batch = pack(requests.slice(packed.length)).flat();
    expect(batch.length).toBeGreaterThan(0);
    expect(batch.length).toBeLessThan(requests.length);
    packed.push(...batch);
  }
  expect(packed).toEqual(requests);
});

test('transactions that check or read a key share an entry with each other, but not with its writes', () => {
  const checks = (own: string) => txn({ checks: [check('k', 'present')], writes: [deleteOf(own)] });
  const reads = (own: string) => txn({ reads: ['k'], writes: [deleteOf(own)] });
  const entries = [[checks('a'), reads('b'), put('c')], [put('k')], [reads('a')], [checks('k')], [checks('a')]];
  expect(pack(entries.flat())).toEqual(entries);
});

test('an entry is limited by the stored values that its transactions may read or touch', () => {
  const lengths = (parts: (key: string) => TxnParts): number[] =>
    pack(Array.from({ length: 20 }, (_, i) => txn(parts(`k${i}`)))).map(({ length }) => length);
  expect(lengths((key) => ({ reads: [key], writes: [deleteOf(key)] }))).toEqual([16, 4]);
  expect(lengths((key) => ({ writes: [touchOf(key)] }))).toEqual(new Array(20).fill(1));
});

test('a few puts share an entry, unless they repeat a key or exceed its size', () => {
  const repeated = [[put('a'), put('b'), put('c')], [put('a')]];
  expect(pack(repeated[0])).toEqual([repeated[0]]);
  expect(pack(repeated.flat())).toEqual(repeated);
  expect(pack([...'abc'].map((key) => put(key, 'v'.repeat(600_000)))).map(({ length }) => length)).toEqual([2, 1]);
});

test('a reissued put among other puts directly follows its marker', () => {
  const marker = { kind: 'marker', operations: [], identity: undefined };
  const [first, reissued] = [put('a'), { ...put('b'), marker }];
  expect(pack([first, reissued])).toEqual([[first, marker, reissued]]);
});

test('a proposal whose precondition is false fails, and the others are packed', () => {
  const [fail, failed] = [vi.fn(), vi.fn()];
  const kept = { ...put('a'), precondition: () => true };
  const write = { ...put('b'), precondition: () => false, sink: { failed } };
  const transaction = { ...txn({ writes: [deleteOf('c')] }), precondition: () => false, fail };
  expect(pack([write, kept, transaction])).toEqual([[kept]]);
  expect(failed.mock.calls).toMatchObject([[0, { code: 'CANCELLED' }]]);
  expect(fail.mock.calls).toMatchObject([[{ code: 'CANCELLED' }]]);
});

test('the stored values that its writes will load fill a batch, also across groups (rule 24)', () => {
  const pending: PendingWrites = new Map(Array.from({ length: 24 }, (_, i) => [asGroupId(i + 1), [put('k')]]));
  const entries = new EntryPacker().pack(pending, {
    monotonicMs: 0,
    entryTimeMs: () => 0,
    allowance: () => Number.POSITIVE_INFINITY,
    loadedBytes: () => 2 ** 20,
    taken: () => {},
  });
  expect(entries.map(({ group }) => group)).toEqual([1, 2, 3, 4]);
  expect(pending.size).toBe(20);
});
