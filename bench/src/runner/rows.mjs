// How suites define workloads and rows, and how a row is judged.
import { rate } from '../figures.mjs';
import { geometricMean, mean, pairedRatio, sum } from './compare.mjs';
import { SHARDED } from './peers.mjs';

/**
 * @typedef {import('./compare.mjs').Runs} Runs
 * @typedef {Record<string, any>} Plan A suite's sizes with the options applied, and the `variants` to measure.
 * @typedef {number | { times: number, of: string, and?: number }} Target A figure, or a multiple of another variant's.
 *
 * @typedef {object} Row
 * @property {string} what
 * @property {string} [quickWhat]
 * @property {string | ((result: any) => number)} figure
 * @property {(figure: number) => string} format
 * @property {boolean} [smallerIsBetter]
 * @property {boolean} [isCount] the rounds add up
 * @property {(samples: number[]) => number} [summarize] replaces the mean of the rounds, and has no standard error
 * @property {Target} [floor]
 * @property {Target} [goal]
 *
 * @typedef {object} Workload
 * @property {string} id
 * @property {string[]} [variants] The rows judge the first. `other` is what `--against` describes. Default: `nori`.
 * @property {(variant: string, plan: Plan) => Promise<object>} [measure] one round of one variant
 * @property {(plan: Plan) => Promise<Runs>} [run] replaces `measure` if the rounds share a preparation
 * @property {Row[]} rows
 * @property {(runs: Runs) => string[]} [notesOf]
 * @property {() => void} [after]
 * @property {boolean} [sharesServers] keeps the servers of the preceding workload; see ../cluster/variants.mjs
 * @property {boolean} [takesSettings] supports `--node`, `--own` and `--root`, which the variant `other` implies
 * @property {boolean} [isRanked] its rows are listed again at the end, by their ratio to the second variant
 * @property {boolean} [isOptIn] runs only if it is named
 *
 * @typedef {{ about: string, full: Plan, quick: Plan, workloads: Workload[] }} Suite `quick` overrides parts of `full`.
 */

/** @type {(of: string, floor: number, goal: number) => { floor: Target, goal: Target }} */
export const versus = (of, floor, goal) => ({ floor: { times: floor, of }, goal: { times: goal, of } });

/** @type {(workload: Workload) => Workload} Also measures two clusters with 24 Raft groups, in the same rounds. */
export const withManyGroups = (workload) => ({ ...workload, variants: [...workload.variants, ...SHARDED] });

/** @type {(what: string, targets?: Partial<Row>, figure?: Row['figure']) => Row} */
export const rateRow = (what, targets, figure = 'perSecond') => ({ what, figure, format: rate, ...targets });

/** @type {(what: string, figure: Row['figure'], format: Row['format'], targets?: Partial<Row>) => Row} */
export const costRow = (what, figure, format, targets) => ({ what, figure, format, smallerIsBetter: true, ...targets });

/** @type {(result: { failed?: number, errors?: Record<string, number> }) => number} */
export const failedOf = ({ failed, errors }) => failed ?? sum(Object.values(errors));

/** @type {(what: string, figure?: Row['figure']) => Row} Counts something that must not happen. */
export const zeroRow = (what, figure = failedOf) => costRow(what, figure, String, { floor: 0, goal: 0, isCount: true });

/** @type {(row: Pick<Row, 'figure'>, results: any[]) => number[]} */
export const samplesOf = ({ figure }, results) =>
  results.map((result) => (typeof figure === 'string' ? result[figure] : figure(result)));

/** @type {(row: Pick<Row, 'summarize'>, a: number[], b: number[]) => ReturnType<typeof pairedRatio>} `b` over `a`. */
const ratioOf = ({ summarize }, a, b) => (summarize ? { ratio: summarize(b) / summarize(a) } : pairedRatio(a, b));

/** @type {(row: Row, runs: Runs, plan: Plan) => { floor?: Target, goal?: Target }} */
const targetsOf = (row, runs, { floor, goal }) => {
  if (!('other' in runs) || row.isCount || row.summarize) return row;
  const usual =
    row.floor?.of === 'other' ? [row.floor.times, row.goal.times] : row.smallerIsBetter ? [1.03, 0.95] : [0.97, 1.05];
  return versus('other', floor ?? usual[0], goal ?? usual[1]);
};

/**
 * Computes each variant's figure, the ratios of the first variant to the others, and the target that it reached.
 * @type {(row: Row, runs: Runs, plan: Plan) => { figures: Record<string, number>, floor?: Target, goal?: Target,
 *   ratios: Record<string, ReturnType<typeof pairedRatio>>, verdict: string }}
 */
export const judge = (row, runs, plan) => {
  const [subject] = Object.keys(runs);
  const own = samplesOf(row, runs[subject]);
  const figures = {};
  const ratios = {};
  for (const [variant, results] of Object.entries(runs)) {
    const samples = samplesOf(row, results);
    const hasRatio = !row.isCount && [...own, ...samples].every((sample) => sample > 0);
    const summarize = row.summarize ?? (row.isCount ? sum : hasRatio && samples.length > 1 ? geometricMean : mean);
    figures[variant] = summarize(samples);
    if (hasRatio && variant !== subject) ratios[variant] = ratioOf(row, samples, own);
  }
  const { floor, goal } = targetsOf(row, runs, plan);
  const reaches = (target) => {
    if (typeof target === 'number')
      return row.smallerIsBetter ? figures[subject] <= target : figures[subject] >= target;
    return reaches(target.times * figures[target.of]) && (target.and === undefined || reaches(target.and));
  };
  const verdictOf = () => {
    if (Number.isNaN(figures[subject])) return '**not measured**';
    if (floor === undefined) return '–';
    if (typeof floor === 'object' && !(floor.of in runs)) return `${floor.of} was not measured`;
    if (!reaches(floor)) return '**below the floor**';
    return reaches(goal) ? 'goal' : 'floor';
  };
  return { figures, ratios, floor, goal, verdict: verdictOf() };
};
