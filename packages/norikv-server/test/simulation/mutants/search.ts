// The runs in which a mutant is searched for.
import { planOf, type Run } from '../runner/plan.js';

/** At least one in so many seeds has the values that a search asks for. */
const SEEDS_PER_RUN = 300;

/** The first `count` runs from a seed on. @param search as in `WorldMutant` */
export const runsOf = (search: string, firstSeed: number, count: number): Run[] => {
  const [features, wanted = ''] = search.split(':');
  const values = wanted.split(' ').flatMap((value) => (value ? `"${value}"` : []));
  const runs: Run[] = [];
  for (let seed = firstSeed; runs.length < count && seed < firstSeed + count * SEEDS_PER_RUN; seed++) {
    const plan = JSON.stringify(planOf({ seed, features }));
    if (values.every((value) => plan.includes(value))) runs.push({ seed, features });
  }
  return runs;
};
