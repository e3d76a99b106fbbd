// Removals of the parts of rule 26 whose tests need no real process. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

export const UNDO_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'undo-guesses-silently',
    testsOf('backup/history/history.integration')('a change in a gap is a guess'),
    'The plan does not report what it assumes about a gap.',
    patch('backup/undo/plan', 'this.guessedKeys++;', ';'),
  ),
];
