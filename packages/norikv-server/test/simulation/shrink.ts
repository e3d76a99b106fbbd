// Makes a plan that fails smaller, as long as it fails: fewer misfortunes, fewer callers, less time. What is left can be read.
import type { Blow, Plan } from './plan.js';

/** Runs that are spent on it at most. */
const TRIES_MAX = 80;

const withoutBlows = (blows: readonly Blow[], from: number, count: number): Blow[] => {
  const skippedMs = blows.slice(from, from + count).reduce((sum, { afterMs }) => sum + afterMs, 0);
  // The others happen when they did before.
  const [next, ...rest] = blows.slice(from + count);
  const later = next === undefined ? [] : [{ ...next, afterMs: next.afterMs + skippedMs }, ...rest];
  return [...blows.slice(0, from), ...later];
};

/** All plans that are smaller by one step, the smallest first. */
const smaller = function* (plan: Plan): Generator<Plan> {
  for (const [queue, blows] of plan.blows.entries()) {
    for (let count = blows.length; count >= 1; count = Math.floor(count / 2)) {
      for (let from = 0; from < blows.length; from += count) {
        const left = withoutBlows(blows, from, count);
        yield { ...plan, blows: plan.blows.map((other, i) => (i === queue ? left : other)) };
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

/** @param fails whether a plan still does */
export const shrink = async (plan: Plan, fails: (plan: Plan) => Promise<boolean>): Promise<Plan> => {
  let tries = 0;
  let least = plan;
  for (let isSmaller = true; isSmaller; ) {
    isSmaller = false;
    for (const candidate of smaller(least)) {
      if (++tries > TRIES_MAX) return least;
      if (!(await fails(candidate))) continue;
      least = candidate;
      isSmaller = true;
      break;
    }
  }
  return least;
};
