// Runs a seed again: to check that it repeats exactly, or with less of its plan.
import type { SeedJob, SeedResult } from './seeds-worker.js';
import { shrink } from './shrink.js';
import type { Runner } from './thread-pool.js';
import { differenceOf } from './trace.js';

/** `sample`: every failure, and the seeds that {@link isSampled} selects. */
export type Repeats = 'sample' | 'all';

type Seeds = Runner<SeedJob, SeedResult>;

const NOT_REPEATED = 'The run does not repeat';

export const isUnrepeatable = (violation: string): boolean => violation.startsWith(NOT_REPEATED);

/** One seed in 50. One of `CI_RUNS` is among them. */
export const isSampled = (seed: number): boolean => seed % 50 === 7;

/** Runs a job, and perhaps a second time in another thread. It fails if the two traces differ. */
export const runChecked = async (runner: Seeds, job: SeedJob, repeats: Repeats): Promise<SeedResult> => {
  const first = await runner.run(job);
  if (repeats === 'sample' && first.violation === undefined && !isSampled(job.seed)) return first;
  const second = await runner.run(job, first);
  const difference = differenceOf(first, second);
  if (difference === undefined) return { ...first, isRepeated: true };
  const failed = first.violation === undefined ? second : first;
  const also = failed.violation === undefined ? '' : ` One run failed: ${failed.violation}`;
  return { ...failed, isRepeated: true, violation: `${NOT_REPEATED}: it differs in its ${difference}.${also}` };
};

/** The start of a violation, without the numbers of its nodes, keys and times. */
const kindOf = (violation: string | undefined): string | undefined => violation?.replaceAll(/[\d.]+/g, '').slice(0, 24);

/** The run of the smallest plan found within `limitMs` that fails in the same way. Undefined: none was. */
export const reduce = async (runner: Seeds, failed: SeedResult, limitMs: number): Promise<SeedResult | undefined> => {
  if (isUnrepeatable(failed.violation!)) return undefined;
  let least: SeedResult | undefined;
  const fails = async (plan: SeedResult['plan']): Promise<boolean> => {
    // A crash of the thread is another failure than this one.
    const result = await runner.run({ seed: plan.seed, plan }).catch(() => undefined);
    if (kindOf(result?.violation) !== kindOf(failed.violation)) return false;
    least = result;
    return true;
  };
  await shrink(failed.plan, fails, limitMs);
  return least;
};
