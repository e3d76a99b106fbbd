import { expect, test } from 'vitest';
import { trendsOf } from './trends.js';

const MIB = 2 ** 20;
const FLAT = { heap: 20 * MIB, code: MIB, buffers: 10 * MIB, rss: 100 * MIB, descriptors: 30, tables: 0, log: MIB };

const leaksOf = (hours: number, change: (hours: number, at: number) => object) => {
  const samples = Array.from({ length: 41 }, (_, at) => {
    const now = (hours * at) / 40;
    return { hours: now, ...FLAT, ...change(now, at) };
  });
  return trendsOf(samples).flatMap(({ name, isLeak }) => (isLeak ? name : []));
};

test('steady growth is a leak of that resource alone', () => {
  expect(leaksOf(1, (hours) => ({ heap: 12 * MIB * hours }))).toEqual(['heap']);
  expect(leaksOf(0.05, (hours) => ({ descriptors: 600 * hours }))).toEqual(['descriptors']);
});

test('outliers at the end of a run are no leak', () => {
  expect(leaksOf(0.05, (_, at) => (at > 36 ? { rss: 900 * MIB, descriptors: 500 } : {}))).toEqual([]);
});

test('the log may grow for hours, but not beyond its history', () => {
  const growth = (hours: number) => ({ log: 10 * MIB * hours });
  expect([leaksOf(8, growth), leaksOf(100, growth)]).toEqual([[], ['log']]);
});
