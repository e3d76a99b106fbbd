import { Keyring } from 'nori-io';
import { test } from 'vitest';
import { KEY_A } from '../../encryption-keys.js';
import { DAY_MS, runSeries } from './long-series.js';

const FOLLOW = { mode: 'follow', groups: 24, intervalMs: 10_000, keepMs: 7 * DAY_MS };

test.each([
  ['a week of --follow', { ...FOLLOW, durationMs: 7 * DAY_MS }],
  ['a month of --follow', { ...FOLLOW, groups: 3, durationMs: 30 * DAY_MS }],
  ['an encrypted day of --follow', { ...FOLLOW, durationMs: DAY_MS, key: Keyring.from(KEY_A).current }],
  ['a month of backups from a timer', { ...FOLLOW, mode: 'once', intervalMs: 900_000, durationMs: 30 * DAY_MS }],
])('%s keeps one copy of the data, in few objects', { timeout: 1_800_000 }, async (_, series) => {
  const costs = await runSeries(series);
  if (process.env.NORI_VERBOSE) console.log(costs);
});
