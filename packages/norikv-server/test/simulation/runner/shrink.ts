// Reduces a failing plan to fewer faults, fewer callers and less time, for as long as it still fails.
import type { Plan, PlannedFault } from './plan.js';

/** The maximum number of runs. */
const TRIES_MAX = 80;

const withoutFaults = (sequence: readonly PlannedFault[], from: number, count: number): PlannedFault[] => {
  const skippedMs = sequence.slice(from, from + count).reduce((sum, { afterMs }) => sum + afterMs, 0);
  // Later faults keep their start times.
  const [next, ...rest] = sequence.slice(from + count);
  const later = next === undefined ? [] : [{ ...next, afterMs: next.afterMs + skippedMs }, ...rest];
  return [...sequence.slice(0, from), ...later];
};

/** Yields the plans that are one reduction smaller, the largest reduction of each kind first. */
const smaller = function* (plan: Plan): Generator<Plan> {
  for (const [queue, sequence] of plan.sequences.entries()) {
    for (let count = sequence.length; count >= 1; count = Math.floor(count / 2)) {
      for (let from = 0; from < sequence.length; from += count) {
        const left = withoutFaults(sequence, from, count);
        yield { ...plan, sequences: plan.sequences.map((other, i) => (i === queue ? left : other)) };
      }
    }
  }
  for (let count = plan.callers.length >> 1; count >= 1; count >>= 1) {
    for (let from = 0; from < plan.callers.length; from += count) {
      const callers = plan.callers.filter((_, i) => i < from || i >= from + count);
      if (callers.length > 0) yield { ...plan, callers };
    }
  }
  if (plan.forMs > 2000) yield { ...plan, forMs: plan.forMs / 2 };
};

/**
 * @param fails runs a plan and returns whether it fails
 * @param limitMs no run starts after this time
 */
export const shrink = async (
  plan: Plan,
  fails: (plan: Plan) => Promise<boolean>,
  limitMs = Number.POSITIVE_INFINITY,
): Promise<Plan> => {
  const untilMs = performance.now() + limitMs;
  let tries = 0;
  let least = plan;
  for (let isSmaller = true; isSmaller;) {
    isSmaller = false;
    for (const candidate of smaller(least)) {
      if (++tries > TRIES_MAX || performance.now() >= untilMs) return least;
      if (!(await fails(candidate))) continue;
      least = candidate;
      isSmaller = true;
      break;
    }
  }
  return least;
};
