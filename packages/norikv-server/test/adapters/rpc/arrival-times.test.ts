import { expect, test } from 'vitest';
import { ArrivalTimes } from '../../../src/adapters/rpc/arrival-times.js';

test('a message has arrived at the first pause that found its start in the buffer (rule 24)', () => {
  const times = new ArrivalTimes();
  expect(times.next(100)).toBeUndefined();
  times.mark(150, 1);
  times.mark(150, 2);
  times.mark(300, 3);
  expect(Array.from({ length: 4 }, () => times.next(100))).toEqual([1, 1, 3, undefined]);
});

test('what a full window has held back counts as arrived, until the stream catches up (rule 24)', () => {
  const times = new ArrivalTimes();
  times.mark(65_535, 1);
  expect([times.next(65_535), times.next(100)]).toEqual([1, 1]);
  times.clear();
  expect(times.next(100)).toBeUndefined();
});
