// The definition of a mutant.
import type { Patch } from './build.js';

/** A deliberate bug that a simulation must catch. */
export interface Mutant {
  readonly id: string;
  /** Item numbers in README.md. `general` stands for the rules of the Raft paper itself. */
  readonly items: readonly (number | 'general')[];
  /** The bug, as a sentence. */
  readonly what: string;
  readonly patches: readonly Patch[];
}

export const mutant = (id: string, items: Mutant['items'], what: string, ...patches: readonly Patch[]): Mutant => ({
  id,
  items,
  what,
  patches,
});
