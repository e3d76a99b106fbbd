// Compares variants in alternating rounds. The machine's speed varies, so only ratios within a round are meaningful.

/** @typedef {Record<string, any[]>} Runs By variant, the result of each round. */

/** @type {(values: number[]) => number} */
export const sum = (values) => values.reduce((total, value) => total + value, 0);

/** @type {(values: number[]) => number} */
export const mean = (values) => sum(values) / values.length;

/** @type {(values: number[]) => number} */
export const geometricMean = (values) => Math.exp(mean(values.map(Math.log)));

/**
 * The geometric mean of `b[i] / a[i]`, and from two pairs on its standard error.
 * @type {(a: number[], b: number[]) => { ratio: number, error?: number }}
 */
export const pairedRatio = (a, b) => {
  const ratios = b.map((value, at) => value / a[at]);
  if (ratios.length === 1) return { ratio: ratios[0] };
  const ratio = geometricMean(ratios);
  return {
    ratio,
    error: ratio * Math.sqrt(mean(ratios.map((each) => Math.log(each / ratio) ** 2)) / (ratios.length - 1)),
  };
};

/**
 * Measures each variant once per round. Every other round runs backwards, so that a drift affects all equally.
 * @type {(plan: { variants: string[], rounds: number }, measure: (variant: string, round: number) => any) =>
 *   Promise<Runs>}
 */
export const inRounds = async ({ variants, rounds }, measure) => {
  const runs = Object.fromEntries(variants.map((variant) => [variant, []]));
  for (let round = 0; round < rounds; round++) {
    for (const variant of round % 2 === 0 ? variants : variants.toReversed()) {
      runs[variant].push(await measure(variant, round));
    }
  }
  return runs;
};
