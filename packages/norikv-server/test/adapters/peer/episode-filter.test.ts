import { systemClock } from 'nori-io';
import { expect, test } from 'vitest';
import { EpisodeFilter } from '../../../src/adapters/peer/episode-filter.js';

const MINUTE_MS = 60_000;

const filterAt = () => {
  let nowMs = 0;
  const filter = new EpisodeFilter({ ...systemClock, monotonic: () => nowMs });
  return (minute: number, condition: string): boolean => {
    nowMs = minute * MINUTE_MS;
    return filter.begins(condition);
  };
};

test('passes a condition once, and again after ten quiet minutes', () => {
  const begins = filterAt();
  expect([0, 9, 18, 28, 29].map((minute) => begins(minute, 'a'))).toEqual([true, false, false, true, false]);
  expect(begins(29, 'b')).toBe(true);
});

test('passes a bounded number of conditions until some have ended', () => {
  const begins = filterAt();
  expect(Array.from({ length: 1000 }, (_, i) => begins(0, `host ${i}`)).filter(Boolean)).toHaveLength(256);
  expect(begins(10, 'host 999')).toBe(true);
});
