// Removals of the parts of rule 26 whose tests need no real process. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

export const UNDO_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'undo-guesses-silently',
    testsOf('backup/history/history.integration')('a gap in the period hides'),
    'The plan does not report the writes that a gap hides.',
    patch('backup/undo/selection', 'if (isHidden) this.hiddenKeys++;', ''),
  ),
  directed(
    'undo-revives-across-gap',
    testsOf('backup/history/history.integration')('a gap after the period'),
    'The plan does not report that a gap may hide a later delete.',
    patch('backup/undo/selection', 'damage.wasAbsentInGap = true;', ';'),
  ),
  directed(
    'undo-hidden-in-gap',
    testsOf('backup/history/history.integration')('a gap may hide the beginning of an undo'),
    'The plan does not report that a gap may hide a part of an undo.',
    patch('backup/undo/selection', 'this.#changedInGaps.push(damage.txn);', ';'),
  ),
  directed(
    'undo-ignores-range-records',
    testsOf('backup/history/history.integration')('a range record deletes'),
    'The plan restores a key whose range was deleted later.',
    patch('backup/history/history', 'if (this.#deletesAbsentKey(event)) this.add(event, range);', ''),
  ),
];
