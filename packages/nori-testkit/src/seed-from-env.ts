// The settings of randomized tests. Without variables a test repeats the same run, so that it fails only after a
// change.

const integerFromEnv = (name: string): number | undefined => {
  const text = process.env[name];
  if (text === undefined || text === '') return undefined;
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`${name} must be an integer from 0 to 2^53 - 1, not ${JSON.stringify(text)}.`);
  }
  return value;
};

/**
 * The seed of a randomized test. Print it when the test fails. The variable `name` repeats a failure, and some tests
 * then run one round only. Otherwise it is `NORI_FIRST_SEED`, which the soak draws at random, or else 1.
 * @throws RangeError when a variable is not an integer from 0 to 2^53 - 1
 */
export function seedFromEnv(name = 'NORI_SEED'): number {
  return integerFromEnv(name) ?? integerFromEnv('NORI_FIRST_SEED') ?? 1;
}

/** Whether tests run for as long as in `npm run soak`: more rounds of the same cases. */
export const IS_SOAK: boolean = process.env.NORI_SOAK === '1';

/** Whether tests also run their costly cases, as in `npm run test:release` and the soak. */
export const IS_LONG: boolean = IS_SOAK || process.env.NORI_LONG === '1';

/**
 * How many rounds a costly randomized test runs: the variable `name` if it is set, otherwise `short`, or `long` in a
 * soak.
 * @throws RangeError when the variable is not an integer from 0 to 2^53 - 1
 */
export function roundsFromEnv(short: number, long: number, name = 'NORI_ROUNDS'): number {
  return integerFromEnv(name) ?? (IS_SOAK ? long : short);
}
