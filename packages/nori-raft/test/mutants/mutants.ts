// The bugs that the simulation must catch: known or plausible mistakes for each item in README.md.
import { CORE_MUTANTS } from './core-mutants.js';
import { DRIVER_MUTANTS } from './driver-mutants.js';
import type { Mutant } from './mutant.js';

export const MUTANTS: readonly Mutant[] = [...CORE_MUTANTS, ...DRIVER_MUTANTS];
