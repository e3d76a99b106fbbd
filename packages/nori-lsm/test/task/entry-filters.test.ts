import { expect, test } from 'vitest';
import { DECISION, KeyRanges, SnapshotStripeFilter } from '../../src/task/entry-filters.js';
import { utf8 } from '../support.js';

const { keep, drop, makeTombstone } = DECISION;

test('keeps the newest version, and the one that each snapshot sees', () => {
  const filter = new SnapshotStripeFilter([10, 20]);
  filter.nextKey();
  const seqs = [30, 25, 20, 15, 10, 5];
  expect(seqs.map((seq) => filter.decide(seq, false, false, false))).toEqual([keep, drop, keep, drop, keep, drop]);
});

test('drops a tombstone and older versions only at the bottom', () => {
  const filter = new SnapshotStripeFilter([]);
  filter.nextKey();
  expect(filter.decide(9, true, false, false)).toBe(keep);
  expect(filter.decide(8, false, false, false)).toBe(drop);
  filter.nextKey();
  expect(filter.decide(9, true, false, true)).toBe(drop);
  expect(filter.decide(8, false, false, true)).toBe(drop);
});

test('a tombstone above a version that a snapshot sees stays, even at the bottom', () => {
  const filter = new SnapshotStripeFilter([5]);
  filter.nextKey();
  expect(filter.decide(9, true, false, true)).toBe(keep);
  expect(filter.decide(4, false, false, true)).toBe(keep);
});

test('an expired put that may hide older versions becomes a tombstone', () => {
  const filter = new SnapshotStripeFilter([]);
  filter.nextKey();
  expect(filter.decide(9, false, true, false)).toBe(makeTombstone);
  filter.nextKey();
  expect(filter.decide(9, false, true, true)).toBe(drop);
});

test('KeyRanges finds keys that arrive in ascending order', () => {
  const range = (from: string, to: string): readonly [Uint8Array, Uint8Array] => [utf8(from), utf8(to)];
  const ranges = new KeyRanges([range('m', 'p'), range('b', 'd'), range('c', 'f'), range('x', 'x')]);
  const asked = ['a', 'b', 'e', 'f', 'fa', 'm', 'q', 'x', 'y'];
  expect(asked.filter((key) => ranges.mayHold(utf8(key)))).toEqual(['b', 'e', 'f', 'm', 'x']);
});
