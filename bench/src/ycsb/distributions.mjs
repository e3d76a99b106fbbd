// YCSB's request distributions. Each returns a function that draws a record number. go/generator/records.go matches it.
import { scramble } from './records.mjs';

/** YCSB's zipfian constant. */
const THETA = 0.99;
/** YCSB's scrambled zipfian draws from this many items, whatever the record count, and hashes the result. */
const SCRAMBLED_ITEMS = 1e10;
const EXACT_TERMS = 1000;

/** The sum of 1 / i^THETA for i from 1 to `count`. The tail is approximated by its integral. */
export const zeta = (count) => {
  const exact = Math.min(count, EXACT_TERMS);
  let sum = 0;
  for (let i = 1; i <= exact; i++) sum += i ** -THETA;
  return sum + ((count + 0.5) ** (1 - THETA) - (exact + 0.5) ** (1 - THETA)) / (1 - THETA);
};

/** Draws ranks below `count`; 0 is the most popular. The method of Gray et al. (SIGMOD 1994), which YCSB uses. */
const zipfianRanks = (count, random) => {
  const total = zeta(count);
  const firstTwo = zeta(2);
  const eta = (1 - (2 / count) ** (1 - THETA)) / (1 - firstTwo / total);
  return () => {
    const share = random();
    if (share * total < firstTwo) return share * total < 1 ? 0 : 1;
    return Math.floor(count * (1 - eta * (1 - share)) ** (1 / (1 - THETA)));
  };
};

/** Each takes `{ loaded, acknowledged }`: the record count of the load, and the current one including inserts. */
export const DISTRIBUTIONS = {
  uniform:
    ({ loaded }, random) =>
    () =>
      Math.floor(random() * loaded),
  zipfian: ({ loaded }, random) => {
    const rank = zipfianRanks(SCRAMBLED_ITEMS, random);
    return () => scramble(rank()) % loaded;
  },
  latest: (counts, random) => {
    const rank = zipfianRanks(counts.loaded, random);
    return () => counts.acknowledged - 1 - rank();
  },
};
