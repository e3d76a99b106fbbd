// Removals of the parts of rule 26 whose tests need no real process. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

export const UNDO_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'undo-guesses-silently',
    testsOf('backup/history/history.integration')('a change in a gap is a guess'),
    'The plan does not report what it assumes about a gap.',
    patch('backup/undo/selection', 'this.guessedKeys++;', ';'),
  ),
  directed(
    'shared-ids-unreported',
    testsOf('backup/history/history.integration')('a client ID may be shared'),
    'The plan does not report that an older node may have assigned a client ID.',
    patch('backup/undo/selection', 'this.mayShareIds ||= mayShareId;', ';'),
  ),
  directed(
    'undo-hidden-in-gap',
    testsOf('backup/history/history.integration')('a gap may hide the beginning of an undo'),
    'The plan does not report that a gap may hide a part of an undo.',
    patch('backup/undo/selection', 'this.#changedInGaps.push(damage.txn);', ';'),
  ),
];
