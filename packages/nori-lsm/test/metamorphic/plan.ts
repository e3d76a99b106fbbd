// Chooses the steps of a run. Runs that omit some kinds of step find bugs that runs with all of them miss.
import { Rng } from 'nori-testkit';
import { STEPS } from './steps.js';

/** A step's name and random seed. */
export interface PlannedStep {
  readonly name: string;
  readonly seed: number;
}

/** Draws the steps of a run, `stepsMax` at most, from those named (default: all). */
export const plan = (seed: number, stepsMax: number, names = Object.keys(STEPS)): PlannedStep[] => {
  const rng = new Rng(seed).fork();
  const weighted = names.filter(() => rng.chance(0.8)).map((name) => ({ name, weight: STEPS[name]!.weight }));
  const total = weighted.reduce((sum, { weight }) => sum + weight, 0);
  const pick = (): string => {
    let at = rng.next() * total;
    for (const { name, weight } of weighted) {
      at -= weight;
      if (at < 0) return name;
    }
    return 'put';
  };
  return Array.from({ length: rng.range(stepsMax >> 2, stepsMax) }, () => ({ name: pick(), seed: rng.uint32() }));
};
