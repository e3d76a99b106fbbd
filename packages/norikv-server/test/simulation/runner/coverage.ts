// The rare events that features exist to reach. A run counts them, so that a feature which no longer reaches one fails
// instead of passing without testing anything.
import { FEATURES } from '../features/features.js';

/** From this many runs with a feature on, its rare events must have occurred too. */
const MANY_RUNS = 300;

export type Coverage = Record<string, number>;

interface CoveredRun {
  readonly features: readonly string[];
  readonly coverage: Coverage;
}

export const totalCoverage = (runs: readonly CoveredRun[]): Coverage => {
  const total: Coverage = {};
  for (const [event, count] of runs.flatMap(({ coverage }) => Object.entries(coverage)).sort()) {
    total[event] = (total[event] ?? 0) + count;
  }
  return total;
};

/** The events that the runs with a feature should have reached, and have not. */
export const missingCoverage = (runs: readonly CoveredRun[]): string[] =>
  Object.entries(FEATURES).flatMap(([name, { events: { common = [], rare = [] } = {} }]) => {
    const own = runs.filter(({ features }) => features.includes(name));
    const total = totalCoverage(own);
    const required = [...(own.length > 0 ? common : []), ...(own.length >= MANY_RUNS ? rare : [])];
    return required.filter((event) => total[event] === undefined).map((event) => `${name}: ${event}`);
  });
