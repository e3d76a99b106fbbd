import type { Clock } from 'nori-io';
import { invalid } from './errors.js';

const YEAR_MS = 31_536_000_000;

/** Refuses a TTL that equals a Unix time from 2025 to 2037. Whole years are durations. */
export const refuseTimestamp = (ttlMs: number | undefined = 0): void => {
  if (!(ttlMs > 55 * YEAR_MS && ttlMs < 68 * YEAR_MS) || ttlMs % YEAR_MS === 0) return;
  throw invalid(
    `ttlMs is ${ttlMs}, which looks like a Unix time; pass a duration. ` +
      'One between 55 and 68 years must be a multiple of 365 days',
  );
};

/** Refuses an expiry before 1975 on a clock after 2020. Such a number is a duration, or a Unix time in seconds. */
export const refuseDurations = (expiriesMs: readonly number[], count: number, clock: Pick<Clock, 'now'>): void => {
  const early = expiriesMs.find((expiresAtMs, row) => row < count && expiresAtMs > 0 && expiresAtMs < 5 * YEAR_MS);
  if (early === undefined || clock.now() < 50 * YEAR_MS) return;
  throw invalid(`Nothing was written: expiresAtMs is ${early}, which is no Unix time in milliseconds. Add Date.now()`);
};
