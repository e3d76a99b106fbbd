import { test } from 'vitest';
import { runSeries } from './long-series.js';

const HOUR_MS = 3_600_000;

test('seven hours of --follow keep one copy of the data, in few objects', { timeout: 120_000 }, async () => {
  await runSeries({ mode: 'follow', groups: 6, intervalMs: 10_000, durationMs: 7 * HOUR_MS, keepMs: 2 * HOUR_MS });
});
