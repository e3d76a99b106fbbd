import { expect, test } from 'vitest';
import { SlicedWork } from '../../../src/multi/ready/sliced-work.js';

/** Each item takes `itemMs`. */
const slicedWork = (itemMs: number) => {
  let nowMs = 0;
  const done: number[] = [];
  const work = new SlicedWork<number>(
    () => nowMs,
    (item) => {
      nowMs += itemMs;
      done.push(item);
    },
    0.25,
  );
  return { work, done };
};

test('instant work finishes in one slice', () => {
  const { work, done } = slicedWork(0);
  for (let i = 0; i < 1000; i++) work.add(i);
  work.run();
  expect(done.length).toBe(1000);
  expect(work.isEmpty).toBe(true);
});

test('slow work continues in later slices, in order, until it is done', () => {
  const { work, done } = slicedWork(0.03);
  for (let i = 0; i < 12; i++) work.add(i);
  work.run();
  expect(done).toEqual([0, 1, 2, 3]);
  work.add(12);
  for (let slices = 1; !work.isEmpty; slices++) {
    expect(slices).toBeLessThan(5);
    work.run();
  }
  expect(done).toEqual(Array.from({ length: 13 }, (_, i) => i));
});

test('each slice does at least the minimum share', () => {
  const { work, done } = slicedWork(50);
  for (let i = 0; i < 100; i++) work.add(i);
  work.run();
  expect(done.length).toBe(25);
});

test('items added during a slice run in the next one', () => {
  const done: number[] = [];
  const work = new SlicedWork<number>(
    () => 0,
    (item) => {
      done.push(item);
      if (item < 3) work.add(item + 1);
    },
    0.25,
  );
  work.add(1);
  work.run();
  expect(done).toEqual([1]);
  work.run();
  work.run();
  expect(done).toEqual([1, 2, 3]);
  expect(work.isEmpty).toBe(true);
});
