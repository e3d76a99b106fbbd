// Decides which backups have expired. Any of their times may be wrong, and so may the clock of the command.
import { CLOCK_TOLERANCE_MS, type Retention } from './backup.js';

const HOUR_MS = 3_600_000;
/** A night, with room for a change to winter time. */
const UNUSUAL_STEP_MAX_MS = 25 * HOUR_MS;
/** This many intervals of a length are a schedule. */
const SCHEDULE_INTERVALS = 3;
const SCHEDULE_JITTER = 1.1;

/**
 * Keeps `keepMs` of history. A backup expires only if two measures agree:
 *
 * - Its time, or that of a later expired backup, is more than `keepMs` before `nowMs`.
 * - The intervals between the later backups add up to more than `keepMs`.
 *
 * The second measure holds when all clocks jump together. A jump looks like a pause in the schedule, so an unusual
 * interval counts only up to a limit. A step back counts against it, so that a flapping clock adds up to nothing. A
 * minimum number of backups would not do: it protects only seconds of a continuous backup.
 */
export const keepFor =
  (keepMs: number, nowMs: number): Retention =>
  (backups) => {
    if (keepMs === 0 || backups.length === 0) return backups.length;
    const limitMs = clamp(keepMs / 4, CLOCK_TOLERANCE_MS, UNUSUAL_STEP_MAX_MS);
    const intervals = backups.slice(1).map(({ timeMs }, at) => timeMs - backups[at]!.timeMs);
    const longestMs = Math.max(limitMs, longestUsualInterval(intervals, keepMs));
    const counted = intervals.map((ms) => (Math.abs(ms) <= longestMs ? ms : Math.sign(ms) * limitMs));
    const sinceLatestMs = clamp(nowMs - backups.at(-1)!.timeMs, 0, Math.min(limitMs, HOUR_MS));
    let ageMs = counted.reduce((sum, ms) => sum + ms, sinceLatestMs);
    let expired = 0;
    for (let at = 0; at < counted.length && ageMs > keepMs; ageMs -= counted[at++]!) {
      if (backups[at]!.timeMs < nowMs - keepMs) expired = at + 1;
    }
    return expired;
  };

/** That is the median, or a longer one that recurs, such as a weekend, and is too short to empty the history. */
const longestUsualInterval = (intervals: readonly number[], keepMs: number): number => {
  const sorted = intervals.toSorted((a, b) => b - a);
  // Each step back shows that one long interval was a jump.
  const rank = intervals.filter((ms) => ms < -CLOCK_TOLERANCE_MS).length + SCHEDULE_INTERVALS - 1;
  const medianMs = sorted[Math.max(rank, sorted.length >> 1)] ?? 0;
  const recurringMs = sorted.filter((ms) => ms <= keepMs / 4)[rank] ?? 0;
  return SCHEDULE_JITTER * Math.max(medianMs, recurringMs);
};

const clamp = (value: number, min: number, max: number): number => Math.min(max, Math.max(min, value));
