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
