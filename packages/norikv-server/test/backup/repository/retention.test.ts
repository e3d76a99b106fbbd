import { expect, test } from 'vitest';
import { keepFor } from '../../../src/backup/repository/retention.js';
import { findBackup } from '../../../src/backup/select-backup.js';

const DAY_MS = 86_400_000;
const range = (count, at = (n) => n) => Array.from({ length: count }, (_, n) => at(n));

/** Takes a backup on each of these days, by all clocks, and prunes after each. Returns the kept backups' places. */
const keptAfter = (days, keepDays) => {
  const backups = [];
  for (const [place, day] of days.entries()) {
    backups.push({ place, timeMs: day * DAY_MS });
    backups.splice(0, Math.min(backups.length - 1, keepFor(keepDays * DAY_MS, day * DAY_MS)(backups)));
  }
  return backups.map(({ place }) => place);
};

test.each([
  ['nightly', 1, 14, 15],
  ['hourly', 1 / 24, 2.01, 49],
  ['weekly', 7, 30, 5],
  ['nightly', 1, 0, 1],
])('a %s schedule keeps exactly its history', (_, interval, keepDays, count) => {
  expect(
    keptAfter(
      range(100, (n) => n * interval),
      keepDays,
    ),
  ).toEqual(range(count, (n) => 100 - count + n));
});

test.each([
  ['is a year ahead once', (n) => (n === 30 ? 365 : 0)],
  ['stays a year ahead', (n) => (n >= 30 ? 365 : 0)],
  ['is ten days ahead for three nights', (n) => (n >= 30 && n < 33 ? 10 : 0)],
  ['is decades behind once', (n) => (n === 30 ? -20_000 : 0)],
  ['jumps ahead on three nights', (n) => 30 * Math.min(3, Math.max(0, n - 29))],
  ['flaps', (n) => (n >= 30 && n < 40 && n % 2 === 0 ? 365 : 0)],
  ['sticks at a time in the future', (n) => (n >= 30 && n < 40 ? 365 - n : 0)],
])('a clock that %s costs at most one nightly backup, and pruning goes on', (_, errorAt) => {
  const days = range(70, (n) => 20_000 + n + errorAt(n));
  for (let count = 30; count < 70; count++) expect(keptAfter(days.slice(0, count), 14).length).toBeGreaterThan(13);
  expect(keptAfter(days, 14)).toHaveLength(15);
});

test('a flapping clock takes about a day from a week of continuous backups', () => {
  const days = range(400, (n) => n / 24 + (n > 300 && n % 6 < 3 ? 365 : 0));
  expect(keptAfter(days, 7).length).toBeGreaterThan(6 * 24 - 2);
});

test("a prune whose own clock is wrong removes nothing that the backups' times keep", () => {
  const backups = range(14, (n) => ({ timeMs: n * DAY_MS }));
  for (const day of [-365, 13, 365]) expect(keepFor(14 * DAY_MS, day * DAY_MS)(backups)).toBe(0);
});

test('a time selects the closest earlier backup, also among misdated ones', () => {
  const backups = [100, 200, 9000, 400, 1, 600, 600].map((timeMs, at) => ({ id: `b${at + 1}`, timeMs }));
  expect([250, 450, 650].map((timeMs) => findBackup(backups, { timeMs }).id)).toEqual(['b2', 'b4', 'b7']);
});

test('a weekly pair of backups is a schedule too', () => {
  expect(
    keptAfter(
      range(60, (n) => 7 * (n >> 1) + (n % 2) / 100),
      30,
    ),
  ).toHaveLength(10);
});
