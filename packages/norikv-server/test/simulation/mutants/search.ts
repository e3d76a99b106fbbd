// The runs in which a mutant is searched for.
import { planOf, type Run } from '../runner/plan.js';

/** At least one in so many seeds has the values that a search asks for. */
const SEEDS_PER_RUN = 300;

/** Matches the JSON of a plan that has this string, or this `name=number`. */
const patternOf = (value: string): RegExp => {
  const [name, number] = value.split('=');
  return new RegExp(number === undefined ? `"${name}"` : `"${name}":${number}\\b`);
};

/** The first `count` runs from a seed on. @param search as in `WorldMutant` */
export const runsOf = (search: string, firstSeed: number, count: number): Run[] => {
  const [features, wanted = ''] = search.split(':');
  const values = wanted.split(' ').filter(Boolean).map(patternOf);
  const runs: Run[] = [];
  for (let seed = firstSeed; runs.length < count && seed < firstSeed + count * SEEDS_PER_RUN; seed++) {
    const plan = JSON.stringify(planOf({ seed, features }));
    if (values.every((value) => value.test(plan))) runs.push({ seed, features });
  }
  return runs;
};
